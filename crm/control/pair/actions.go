package pair

// This file maps each state of a two-node cluster's machine to the actions that crm/node/pairloop must carry out. It also decides
// how a meeting ends: the negotiation in which two machines that were cut off resume sharing one raft log.
//
// A machine is armed once it knows that it has every committed change. Only an armed machine may fence its peer. A dirty one has
// started or stopped resources on a branch, a private copy of the CIB, so that the shared log does not know it.

// Actions says what must be in effect now. crm/node/pairloop keeps a job running for as long as its field is set.
type Actions struct {
	Arm           bool  // record on disk that the machine is armed
	IgnoreQuorum  bool  // announce no-quorum-policy=ignore: resources keep running without the peer
	HeldLease     Reach // which resources stop if the daemon dies, and so no longer renews its own lease
	WithholdLog   bool  // send the peer no log entries yet (rule P12)
	Survey        bool  // probe the network, to decide on a takeover
	Precheck      bool  // probe the network in advance, while the peer is in contact
	Ping          bool  // ping the tie-breakers; see [Ping]
	Beacon        bool  // broadcast [Decision.Beacon]
	Fence         bool  // make one attempt to fence the peer; clearing the field cancels it
	AskPower      bool  // ask the fence devices for the [Power] state
	Meet          bool  // negotiate the rejoin with the peer
	CheckRevoked  bool  // test whether the peer has revoked this node's certificate
	ForgetHistory bool  // delete this machine's resource history from the CIB, so that it is probed and no longer dirty
	KillGivenUp   bool  // kill the resources that the peer is about to take over, if they still run
	StopAll       bool  // stop all resources here
	DiscardLog    bool  // delete this machine's log
}

// Actions returns the actions of a state. The state must be stable: [State.After] does not change it for these facts.
func (s State) Actions(f Facts) Actions {
	outsideTheLog := s.Disconnected() || (s == Newcomer && (f.Dirty || f.RecentlyDirty))
	aboutToArm := s == Newcomer && f.VoteRole == Voter
	bootsAlone := s == Newcomer && f.PeerMissing() && f.Takeover > Nothing
	d := Actions{
		Arm:           s.shouldBeArmed(f),
		IgnoreQuorum:  f.Armed || outsideTheLog || aboutToArm || s.isOnlyVoter(),
		WithholdLog:   s == Listening || (s.isOnlyVoter() && !f.HistoriesCompared),
		Survey:        s.Apart() || s == Listening || bootsAlone || f.PeerMayBeCountingDown,
		Ping:          s.needsSoloRideOut(f),
		Beacon:        f.Survey.done() && (bootsAlone || (s.Apart() && s != Isolated)),
		Precheck:      s == Together,
		Fence:         s.mayFence(f) && f.FenceNow,
		Meet:          (s.Apart() || s == Meeting) && f.Contact == InTouch,
		CheckRevoked:  s != Unpaired && !s.mustStopAll() && f.peerIsAbsent(),
		ForgetHistory: f.Dirty && !s.Disconnected(),
		StopAll:       s.mustStopAll(),
		DiscardLog:    s == Overruled && !f.RunsServices && f.peerIsOnlyVoter(),
	}
	if s == Together || outsideTheLog {
		d.HeldLease = f.Takeover
	}
	return d
}

// mayFence reports whether the machine fences when it is its turn.
func (s State) mayFence(f Facts) bool {
	return s.Apart() && f.Fencing && f.Armed && !f.cutOff()
}

// shouldBeArmed reports whether the machine should be armed in this state (rules P2 and P5).
func (s State) shouldBeArmed(f Facts) bool {
	switch s {
	case Unpaired, Resigning, Resigned, Overruled, Removed:
		return false
	case Alone:
		return f.Armed || f.LogAllowsArming
	case Newcomer:
		peerStays := f.PeerKnowsWeStay && !f.PeerState.Sole()
		return f.VoteRole == Voter && f.LogAllowsArming && f.Contact == InTouch && peerStays
	case Meeting:
		return f.Armed && !f.peerIsOnlyVoter()
	}
	return f.Armed
}

// Settlement is what a machine does after one exchange with its returning peer (rule P8).
type Settlement uint8

const (
	AskAgain Settlement = iota
	StopDuplicates
	StopEverything // and then share the log
	ShareTheLog
	StayApart // on a branch, from which it can fence (rule P19)
)

// Settle decides the next step of a meeting from the exchanged heartbeats. duplicates is true if a resource runs on both.
func (n Names) Settle(mine, theirs Heartbeat, duplicates bool) Settlement {
	peer := theirs.stateFor(mine.History)
	peerIsUndecided := peer.Disconnected() && peer != Meeting
	switch {
	case theirs.Stops != NoStops && mine.Stops == NoStops && !peer.isOnlyVoter():
		return StayApart
	case mine.State.Apart() && peer == Together && duplicates: // the peer was paused, and has yet to notice that we were cut off
		return StayApart
	case mine.State != Meeting, peerIsUndecided:
		return AskAgain
	case peer == Alone: // the peer has planned as if this machine were off
		return StopEverything
	case mine.Stops != NoStops:
		return AskAgain
	case !duplicates:
		return ShareTheLog
	case peer == Meeting && n.keepsItsCopy(mine, theirs): // wait until the peer has stopped its copies
		return AskAgain
	}
	return StopDuplicates
}
