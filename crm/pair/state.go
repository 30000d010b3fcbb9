// Package pair decides what a machine does in a cluster of two: when it waits for its peer, fences it, goes on alone, and how
// the two meet again. crm/node gathers the [Facts], calls [State.After] and does what [State.Duties] says. Nothing here has a side effect,
// and no safety rule depends on time. DESIGN.md has the rules P1 to P10.
package pair

// State is where a machine stands towards its peer. The numbers travel in pulses.
type State uint8

// The states; DESIGN.md says what each may do.
const (
	Unpaired State = iota
	Newcomer
	Together
	Waiting
	Isolated
	Yielded
	Provisional
	Meeting
	Proven
	Alone
	Resigning
	Resigned
	Overruled
	states
)

func (s State) String() string {
	return [states]string{"unpaired", "newcomer", "together", "waiting", "isolated", "yielded", "provisional", "meeting", "proven", "alone",
		"resigning", "resigned", "overruled"}[s]
}

// Apart says whether the machine is the DC of a branch.
func (s State) Apart() bool { return s == Waiting || s == Isolated || s == Yielded || s == Provisional }

// Secluded says whether its raft must be cut off from the peer.
func (s State) Secluded() bool { return s.Apart() || s == Meeting || s == Proven || s == Overruled }

// Sole says whether it is, or is about to be, the only voter.
func (s State) Sole() bool { return s == Proven || s == Alone }

// Seat is a machine's place in the newest configuration of its own log.
type Seat uint8

// The seats.
const (
	NoPair    Seat = iota // there are not exactly two servers
	Nonvoter              // only the peer votes
	Voter                 // both vote
	OnlyVoter             // the peer does not vote
)

// Contact is how the two hear each other.
type Contact uint8

// The kinds of contact.
const (
	Silent  Contact = iota
	OneWay          // the peer is heard, but does not hear this machine
	InTouch         // each hears the other
)

// Answer is the outcome of a question to the network.
type Answer uint8

// The answers.
const (
	Unasked Answer = iota
	Answered
	Unanswered
)

// Talk is the outcome of the newest attempt to meet the peer, made in the present state.
type Talk uint8

// The outcomes.
const (
	Untried   Talk = iota
	Unreached      // the peer does not answer by TCP, or one of the two cannot write to its disk
	Unsettled      // the peer is still on its branch, or something runs twice
	Settled
)

// Facts is all that a decision depends on.
type Facts struct {
	Seat Seat
	// Armed is the mark of rule P2 as it is on the disk.
	Armed bool
	// Dirty is the mark of rule P9.
	Dirty bool
	// Covered says that this machine has a lease from the DC, that its seat is committed, and that the policy ignore is in force.
	Covered bool
	// Stuck says that the shared log has not worked for too long.
	Stuck bool
	// Idle says that nothing is left of a lease from the shared log, and that the peer has had its time to boot.
	Idle    bool
	Leaving bool

	Contact Contact
	// Peer is the state in the newest pulse; it counts only while the peer is heard.
	Peer State
	// Current says that the peer sent that pulse after it had heard that this machine does not resign (rule P5).
	Current bool
	// Older says that the peer sends no pulses: it runs an earlier release.
	Older bool
	// Superseded says that the peer's proof is newer than this machine's.
	Superseded bool
	// Fenced says that a device has ended the peer's newest known boot, Confirmed that an administrator says so.
	Fenced, Confirmed bool
	Talk              Talk

	// Fencing and Takeover are the cluster's options. Both are off in maintenance.
	Fencing  bool
	Takeover Reach
	// Due says that it is this machine's turn to fence.
	Due bool
	// TieBreaker is Answered if none is configured. Addresses is about those that this machine does not have.
	TieBreaker, Addresses Answer
	// Outclaimed says that somebody else answers for an address of this machine, which has the higher name or has waited for [ClaimWait].
	Outclaimed bool

	Without Rule // for tests
}

// peerIs says whether the peer is heard to be in a state.
func (f Facts) peerIs(s State) bool { return f.Contact != Silent && f.Peer == s }

// Forsaken says that the peer has had its time to boot, and is not heard.
func (f Facts) Forsaken() bool { return f.Idle && f.Contact == Silent }

// resigns says that the vote is to be given up. A dirty machine keeps it, because a peer that is alone plans from the log as it is (rule P9).
func (f Facts) resigns() bool { return f.Leaving && !f.Dirty }

// MayTake is rule P7.
func (f Facts) MayTake() bool {
	return f.Takeover > Nothing && f.Contact == Silent && f.TieBreaker == Answered && (f.Addresses == Unanswered || f.Without == AskTheWire)
}

// home is the state of a machine that shares the log with its peer.
func (f Facts) home() State {
	if f.Armed {
		return Together
	}
	return Newcomer
}

// After returns the state that follows.
func (s State) After(f Facts) State {
	switch {
	case s == Overruled:
		return s
	case f.Seat == NoPair:
		return Unpaired
	case f.Seat == OnlyVoter && f.peerIs(Alone) && f.Superseded && f.Without != NewerProof:
		return Overruled
	case f.Seat == OnlyVoter:
		return Alone
	case s == Proven:
		return s
	case s == Resigned && f.Leaving:
		return s
	case f.Confirmed, (f.Fenced || f.peerIs(Resigned)) && (f.Armed || f.Without == ArmedAccepts):
		return Proven
	case f.Older:
		return Unpaired
	case s.Apart():
		return s.apart(f)
	case s == Meeting:
		return meeting(f)
	case s == Unpaired && f.Dirty: // the last run of the daemon ended on a branch
		return Meeting
	case f.resigns() && f.Armed && f.Without != DisarmFirst:
		return Resigning
	case f.resigns():
		return Resigned
	case f.Armed && (f.Contact != InTouch || f.Stuck):
		return Waiting
	case f.Armed && (f.Peer.Apart() || f.Peer == Alone):
		return Meeting
	case !f.Armed && f.Idle && f.MayTake():
		return Provisional
	}
	return f.home()
}

// apart is After on a branch.
func (s State) apart(f Facts) State {
	switch {
	case f.Contact == InTouch && f.Talk > Unreached:
		return Meeting
	case f.Contact != InTouch && f.TieBreaker == Unanswered:
		return Isolated
	case s == Isolated, f.Outclaimed && f.Takeover > Nothing:
		return Yielded
	case f.MayTake():
		return Provisional
	}
	return s
}

// meeting is After while the two find out what runs twice.
func meeting(f Facts) State {
	switch {
	case f.Contact != InTouch || f.Talk == Unreached:
		return Waiting
	case f.Talk != Settled, f.Armed && f.Peer == Alone:
		return Meeting
	}
	return f.home()
}

// Duties is what must be so, or under way, in a state.
type Duties struct {
	// Arm is the mark that must be on the disk, Ignore that the beats must promise the policy ignore.
	Arm, Ignore bool
	// Hold says that the daemon renews its own lease, so that it ends only with the daemon.
	Hold bool
	// Look asks for the answers of the tie-breaker and of the addresses.
	Look bool
	// Fence asks for the fencing of the peer, Meet for talks with it.
	Fence, Meet bool
}

// Duties returns the duties of a state that [State.After] does not change for these facts.
func (s State) Duties(f Facts) Duties {
	d := Duties{Arm: s.arms(f), Meet: (s.Apart() || s == Meeting) && f.Contact == InTouch}
	d.Ignore = f.Armed || s.Secluded() || s == Alone || s == Newcomer && f.Seat == Voter
	d.Hold = f.Takeover > Nothing && (s == Together || s.Secluded())
	d.Look = s.Apart() || s == Newcomer && f.Forsaken() && f.Takeover > Nothing
	d.Fence = s.Apart() && s != Isolated && f.Fencing && f.Due && f.TieBreaker != Unasked && (f.Armed || f.Without == ArmedFences)
	return d
}

// arms is rules P2 and P5.
func (s State) arms(f Facts) bool {
	switch s {
	case Unpaired, Resigning, Resigned, Overruled:
		return f.Armed && f.Without == DisarmFirst
	case Alone:
		return f.Armed || f.Covered
	case Newcomer:
		return f.Seat == Voter && f.Covered && f.Contact == InTouch && (f.Current && !f.Peer.Sole() || f.Without == ArmOnEcho)
	case Meeting:
		return f.Armed && !f.peerIs(Alone)
	}
	return f.Armed
}

// Rule names a safety rule that a test takes away, to see that it is missed. Nothing else may use one.
type Rule uint8

// The rules.
const (
	AllRules     Rule = iota
	ArmedFences       // P2
	ArmedAccepts      // P2
	VoidProof         // P3
	DisarmFirst       // P5
	ArmOnEcho         // P5
	OwnOnly           // P6
	AskTheWire        // P7
	SettleFirst       // P8
	ProbeAgain        // P9
	NewerProof        // P10
)
