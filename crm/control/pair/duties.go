package pair

// This file says what must be so, or under way, in each state.

// Actions are the orders for crm/node/pairloop.
type Actions struct {
	// Arm is the mark that must be on the disk, Ignore that the beats must promise the policy ignore.
	Arm, Ignore bool
	// Hold is what stops unless the daemon keeps renewing its own lease.
	Hold Reach
	// Withhold says that the peer must not get the log yet (rule P12).
	Withhold bool
	// Survey asks for surveys of the network to decide by, Precheck for those that prepare for a failure.
	Survey, Precheck bool
	// Ping asks for [Ping].
	Ping bool
	// Beacon asks for broadcasting [Decision.Beacon].
	Beacon bool
	// Fence asks for one attempt to fence the peer, and for calling it off when it is no longer set.
	Fence bool
	// AskPower asks for [Power].
	AskPower bool
	// Meet asks for talks with the peer, CheckRevoked for finding out whether it still accepts this machine.
	Meet, CheckRevoked bool
	// Forget asks for the end of being dirty (rule P9).
	Forget bool
	// Force asks for killing what is given up and still runs (rule P20).
	Force bool
	// StopAll asks for stopping everything here, Discard for giving up the log.
	StopAll, Discard bool
}

// Actions returns the duties of a state that [State.After] does not change for these facts.
func (s State) Actions(f Facts) Actions {
	outsideTheLog := s.Secluded() || (s == Newcomer && (f.Dirty || f.JustClean))
	aboutToArm := s == Newcomer && f.VoteRole == Voter
	bootsAlone := s == Newcomer && f.PeerMissing() && f.Takeover > Nothing
	d := Actions{
		Arm:          s.arms(f),
		Ignore:       f.Armed || outsideTheLog || aboutToArm || s.leads(),
		Withhold:     s == Listening || (s.leads() && !f.Compared),
		Survey:       s.Apart() || s == Listening || bootsAlone || f.PeerMayCount,
		Ping:         s.needsSoloRideOut(f),
		Beacon:       f.Survey.done() && (bootsAlone || (s.Apart() && s != Isolated)),
		Precheck:     s == Together,
		Fence:        s.mayFence(f) && f.Due,
		Meet:         (s.Apart() || s == Meeting) && f.Contact == InTouch,
		CheckRevoked: s != Unpaired && !s.evicted() && f.peerIsAbsent(),
		Forget:       f.Dirty && !s.Secluded(),
		StopAll:      s.evicted(),
		Discard:      s == Overruled && !f.Busy && f.peerLeads(),
	}
	if s == Together || outsideTheLog {
		d.Hold = f.Takeover
	}
	return d
}

// mayFence says whether the machine fences when it is its turn.
func (s State) mayFence(f Facts) bool {
	armed := f.Armed || f.DisabledRule == ArmedFences
	return s.Apart() && f.Fencing && armed && !f.cutOff()
}

// arms is rules P2 and P5.
func (s State) arms(f Facts) bool {
	switch s {
	case Unpaired, Resigning, Resigned, Overruled, Removed:
		return f.Armed && f.DisabledRule == DisarmFirst
	case Alone:
		return f.Armed || f.Covered
	case Newcomer:
		peerStays := (f.Current && !f.Peer.Sole()) || f.DisabledRule == ArmOnEcho
		return f.VoteRole == Voter && f.Covered && f.Contact == InTouch && peerStays
	case Meeting:
		return f.Armed && !f.peerLeads()
	}
	return f.Armed
}

// Settlement is what a machine does after a talk with its peer (rule P8).
type Settlement uint8

// The settlements.
const (
	AskAgain Settlement = iota
	StopDuplicates
	StopEverything // and then share the log
	ShareTheLog
	StayApart // on a branch, from which it can fence (rule P19)
)

// Settle decides from the pulses that the two have exchanged. duplicates says that something runs on both.
func (n Names) Settle(mine, theirs Heartbeat, duplicates bool) Settlement {
	peer := theirs.stateFor(mine.History)
	peerIsUndecided := peer.Secluded() && peer != Meeting
	switch {
	case theirs.Stops != NoStops && mine.Stops == NoStops && !peer.leads():
		return StayApart
	case mine.State.Apart() && peer == Together && duplicates: // it has stood still, and meets as soon as it hears of this branch
		return StayApart
	case mine.State != Meeting, peerIsUndecided:
		return AskAgain
	case peer == Alone:
		return StopEverything
	case mine.Stops != NoStops:
		return AskAgain
	case !duplicates:
		return ShareTheLog
	case peer == Meeting && n.keepsItsCopy(mine, theirs):
		return AskAgain
	}
	return StopDuplicates
}
