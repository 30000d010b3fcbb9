package pair

// This file has what the next state depends on, and names the conditions of the rules.

// VoteRole is a machine's place in the newest configuration of its own log.
type VoteRole uint8

// The seats.
const (
	NoPair    VoteRole = iota // there are not exactly two servers
	Nonvoter                  // only the peer votes
	Voter                     // both vote
	OnlyVoter                 // the peer does not vote
)

// Contact is how the two hear each other.
type Contact uint8

// The kinds of contact, the worst first.
const (
	Silent  Contact = iota
	OneWay          // the peer is heard, but does not hear this machine
	InTouch         // each hears the other
)

// MeetResult is the outcome of the newest attempt to meet the peer, made in the present state.
type MeetResult uint8

// The outcomes.
const (
	Untried   MeetResult = iota
	Unreached            // the peer does not answer by TCP or is still stopping (rule P19), or one of the two cannot write to its disk
	Unsettled            // the peer is still on its branch, or something runs twice
	Settled
)

// Facts is what a [Machine] concludes from its observations so far.
type Facts struct {
	VoteRole VoteRole
	// Armed is the mark of rule P2 as it is on the disk, Dirty that of rule P9.
	Armed, Dirty bool
	// JustClean says that it was dirty until a moment ago, so that no DC may have granted it a lease yet.
	JustClean bool
	// Covered says that this machine has a lease from the DC, that its seat is committed, and that the policy ignore is in force.
	Covered bool
	// Stuck says that the shared log has not worked for too long.
	Stuck bool
	// Idle says that nothing is left of a lease from the shared log, and that the peer has had its time to boot.
	Idle bool
	// Busy says that a service is active here.
	Busy    bool
	Leaving bool

	Contact Contact
	// Peer is the state in the newest pulse; it counts only while the peer is heard.
	Peer     State
	PeerBusy bool
	// PeerReturns says that the peer may run something that the log lacks, and still has time to say what.
	PeerReturns bool
	// PeerMayCount says that a peer that is restarting may be waiting for its takeover already, unheard (rule P17).
	PeerMayCount bool
	// Current says that the peer sent that pulse after it had heard that this machine does not resign (rule P5).
	Current bool
	// PeerTooOld says that the peer sends no pulses: it runs a release before 1.0.0.
	PeerTooOld bool
	// Revoked says that the peer has removed this machine from the cluster.
	Revoked bool
	// Compared says that the two histories have been compared, Superseded that this machine's has lost (rules P10 and P12).
	Compared, Superseded bool
	// Fenced says that a device has ended the peer's newest known boot, Confirmed that an administrator has, or says so.
	Fenced, Confirmed bool
	MeetResult        MeetResult

	// Fencing and Takeover are the cluster's options, as far as maintenance leaves them in force.
	Fencing  bool
	Takeover Reach
	// Due says that an attempt to fence is to run now (rule P13).
	Due bool
	// Survey is the newest one, but a network that has been away counts only after a while. Without a tie-breaker, TieBreaker is Answered.
	// Its Vacancy is the one that has lasted for long enough (rule P25).
	Survey
	// Spared says that this machine keeps its services although no tie-breaker answers (rules P14 and P22).
	Spared bool
	// Withdrawn says that this machine neither sends nor hears pulses, so that its peer takes over (rule P23).
	Withdrawn bool
	// LostAddressConflict says that somebody else answers for an address of this machine, which must give way.
	LostAddressConflict bool
	// PeerBetterConnected says that the peer has the better networks, GivesWay that it is to have the addresses (rule P24).
	PeerBetterConnected, GivesWay bool
	// Limit says how far the ride-out holds back what it takes or gives up (rule P17).
	Limit Limit
	// Stops and PeerStops keep the two from sharing a log (rule P19). The peer's count only while it is heard.
	Stops, PeerStops Stops
	// DiskStalls says that a write that hangs is being waited for (rule P18).
	DiskStalls bool
	// RidingOut says that the parting may still turn out to be a hiccup, so that nobody is alerted. Unnoticed says that it has just ended so.
	RidingOut, Unnoticed bool

	DisabledRule Rule // for tests
}

// peerIs says whether the peer is heard to be in a state.
func (f Facts) peerIs(s State) bool { return f.Contact != Silent && f.Peer == s }

// peerLeads says whether the peer is heard to be the only voter.
func (f Facts) peerLeads() bool { return f.Contact != Silent && f.Peer.leads() }

// peerIsAbsent says that the peer is silent, or in no pair: it has an empty store, or other company.
func (f Facts) peerIsAbsent() bool { return f.Contact == Silent || f.Peer == Unpaired }

// peerServesElsewhere says that the peer runs services in a cluster that is not this pair.
func (f Facts) peerServesElsewhere() bool { return f.peerIs(Unpaired) && f.PeerBusy }

// PeerMissing says that the peer has had its time to boot, and is absent.
func (f Facts) PeerMissing() bool { return f.Idle && f.peerIsAbsent() }

// cutOff says that this machine reaches neither its peer nor a tie-breaker.
func (f Facts) cutOff() bool { return f.Contact != InTouch && f.TieBreaker == Unanswered }

// resigns says that the vote is to be given up. A dirty machine keeps it, because a peer that is alone plans from the log as it is (rule P9).
func (f Facts) resigns() bool { return f.Leaving && !f.Dirty }

// PeerHasWithdrawn says that the peer has stopped everything, and will give up its log.
func (f Facts) PeerHasWithdrawn() bool { return f.peerIs(Overruled) && f.Current && !f.PeerBusy }

// proven is rules P2 and P3.
func (f Facts) proven() bool {
	if f.Confirmed || f.PeerHasWithdrawn() {
		return true
	}
	accepts := f.Armed || f.DisabledRule == ArmedAccepts
	return accepts && (f.Fenced || f.peerIs(Resigned))
}

// peerIsOut says that the peer is silent, or is heard to give up.
func (f Facts) peerIsOut() bool {
	return f.Contact == Silent || (f.Contact == OneWay && f.Peer == Isolated)
}

// connected says that this machine could serve clients.
func (f Facts) connected() bool { return f.TieBreaker == Answered && !f.NoCarrier }

// MayTake is rule P7.
func (f Facts) MayTake() bool {
	vacant := f.Addresses == Unanswered || f.DisabledRule == AskTheWire
	return f.Takeover > Nothing && f.peerIsOut() && f.connected() && vacant
}

// mayResume is rule P11. Of two only voters that hear each other, one is overruled first.
func (f Facts) mayResume() bool {
	switch {
	case f.peerServesElsewhere():
		return false
	case !f.peerIsAbsent():
		return f.Compared && f.Peer != Listening && !f.Peer.Sole()
	}
	return f.nobodyServes()
}

// nobodyServes says that this machine has listened on a network that works, and has found the addresses free.
func (f Facts) nobodyServes() bool {
	connected := (f.TieBreaker == Answered || f.Neighbour == Answered) && !f.NoCarrier
	return f.Idle && connected && f.Addresses == Unanswered
}

// PeerHasNotTakenOver says that there is no sign of a peer that an administrator has let take over while this machine's daemon was stopped.
func (f Facts) PeerHasNotTakenOver() bool {
	if f.Contact == Silent {
		return f.nobodyServes()
	}
	return f.Peer.Apart()
}

// sharedLogState is the state of a machine that shares the log with its peer.
func (f Facts) sharedLogState() State {
	if f.Armed {
		return Together
	}
	return Newcomer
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
