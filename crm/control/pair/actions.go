package pair

// This file maps the state of one machine in a two-node cluster to the actions that crm/node/pairloop must carry out.
// The states that matter here, grouped by the raft log that the machine works on (state.go has the full table):
//
//	the shared log   Together   normal operation
//	                 Newcomer   is joining, and not armed yet
//	                 Resigning  is shutting down, and lets the peer go on alone; it is then Resigned
//	                 Unpaired   the cluster does not have two machines
//	its own log      Alone      has had proof that the peer is off, so it isOnlyVoter()
//	Disconnected()   Apart()    has lost the peer, and schedules by itself; Isolated if it has lost its network too
//	                 Meeting    has found the peer again, and negotiates the rejoin
//	                 Listening  has booted as the only voter, and checks whether the peer has taken over meanwhile
//	                 Overruled  the two logs have diverged, and the peer's wins
//	                 Removed    the peer has removed it from the cluster
//
// A machine is armed once it knows that it has every committed change, so that it could go on alone without losing
// one. It is dirty while it has started or stopped resources that the shared log does not know of.

// Actions says what must be in effect now. crm/node/pairloop keeps a job running for as long as its field is set.
type Actions struct {
	Arm          bool // record on disk that the machine is armed
	IgnoreQuorum bool // announce no-quorum-policy=ignore: resources keep running without the peer
	// HeldLease is the range of resources that run under a lease which the daemon grants itself. If the daemon dies,
	// they are stopped before the peer takes them over.
	HeldLease   Reach
	WithholdLog bool // send the peer no log entries yet

	Survey       bool // probe the network, to decide on a takeover
	Precheck     bool // probe the network in advance, while the peer is in contact
	Ping         bool // keep pinging the tie-breakers, third hosts whose answers show that the network works
	Beacon       bool // broadcast which networks this machine still has; see [Decision.Beacon]
	CheckRevoked bool // test whether the peer has revoked this node's certificate

	Fence    bool // make one attempt to switch the peer off; clearing the field cancels it
	AskPower bool // ask the fence devices which machine has power
	Meet     bool // negotiate the rejoin with the peer

	ForgetHistory bool // delete this machine's resource history, so that its resources are probed again
	KillGivenUp   bool // kill the resources that the peer is about to take over, if they still run
	StopAll       bool // stop all resources here
	DiscardLog    bool // delete this machine's log
}

// Actions returns the actions of a state, which must be stable: [State.After] does not change it for these facts.
// AskPower and KillGivenUp depend on timers, so [Machine.Step] adds them.
func (s State) Actions(f Facts) Actions {
	return Actions{
		Arm:          s.shouldBeArmed(f),
		IgnoreQuorum: s.ignoresQuorum(f),
		HeldLease:    s.heldLease(f),
		WithholdLog:  s.withholdsLog(f),

		Survey:       s.needsSurvey(f),
		Precheck:     s == Together,
		Ping:         s.needsSoloRideOut(f),
		Beacon:       s.sendsBeacons(f),
		CheckRevoked: s.mayHaveBeenRemoved(f),

		Fence: s.mayFence(f) && f.FenceNow,
		Meet:  s.wantsToMeet() && f.Contact == InTouch,

		ForgetHistory: f.Dirty && !s.Disconnected(),
		StopAll:       s.mustStopAll(),
		DiscardLog:    s.mayDiscardLog(f),
	}
}

// shouldBeArmed reports whether the machine is armed in this state. It arms once its vote is committed, because every
// later commit then needs its disk too (rule P2). It disarms before it lets the peer go on alone (rule P5).
func (s State) shouldBeArmed(f Facts) bool {
	switch s {
	case Unpaired, Resigning, Resigned, Overruled, Removed:
		return false
	case Alone: // nothing is committed without it, so it arms as soon as its own log works
		return f.Armed || f.LogAllowsArming
	case Newcomer: // it may have resigned a moment ago, and the peer may be acting on that
		voteIsCommitted := f.VoteRole == Voter && f.LogAllowsArming
		peerGoesOnAlone := f.PeerState.Sole() // it is the only voter, or about to be
		peerCountsOnUs := f.PeerKnowsWeStay && !peerGoesOnAlone
		return voteIsCommitted && f.Contact == InTouch && peerCountsOnUs
	case Meeting: // a peer that is the only voter has commits which this machine lacks
		return f.Armed && !f.peerIsOnlyVoter()
	}
	return f.Armed
}

// ignoresQuorum reports whether the machine keeps its resources running without the peer. It announces that before it
// arms, so that the peer never takes its silence for proof that they have stopped (rule P4).
func (s State) ignoresQuorum(f Facts) bool {
	aboutToArm := s == Newcomer && f.VoteRole == Voter
	return f.Armed || aboutToArm || s.isOnlyVoter() || s.runsOutsideSharedLog(f)
}

// runsOutsideSharedLog reports whether the machine may run resources for which the shared log has granted no lease.
func (s State) runsOutsideSharedLog(f Facts) bool {
	if s == Newcomer { // it may still run what it started while apart, and has no lease for that yet
		return f.Dirty || f.RecentlyDirty
	}
	return s.Disconnected()
}

// heldLease returns the resources that must stop if this daemon dies now: those that the peer would then take over
// without proof that this machine is off, as the option two-node-takeover allows.
func (s State) heldLease(f Facts) Reach {
	if s == Together || s.runsOutsideSharedLog(f) {
		return f.Takeover
	}
	return Nothing
}

// withholdsLog reports whether the peer must get no entries yet. An only voter may have been restored from a snapshot,
// so it compares the histories of the two logs before it overwrites the peer's (rule P12).
func (s State) withholdsLog(f Facts) bool {
	mayBeOutdated := s.isOnlyVoter() && !f.HistoriesCompared
	return s == Listening || mayBeOutdated
}

// needsSurvey reports whether a decision depends on who answers on the network.
func (s State) needsSurvey(f Facts) bool {
	return s.Apart() || // it must choose between taking over and giving up
		s == Listening || // an answer for a virtual IP would show that the peer has taken over
		s.bootsWithoutPeer(f) || // it may take over if nobody answers
		f.PeerMayBeCountingDown // the peer may be about to take over, so it must find out whether it is cut off
}

// bootsWithoutPeer reports whether the machine has booted, has waited for its peer in vain, and is allowed to take
// something over without proof.
func (s State) bootsWithoutPeer(f Facts) bool {
	return s == Newcomer && f.PeerMissing() && f.Takeover > Nothing
}

// mayHaveBeenRemoved reports whether the peer may have removed this machine from the cluster. It would then send no
// heartbeats, or say that it is in no pair. A machine that stops everything anyway need not find out.
func (s State) mayHaveBeenRemoved(f Facts) bool {
	return s != Unpaired && !s.mustStopAll() && f.peerIsSilentOrUnpaired()
}

// mayDiscardLog reports whether a machine whose log has lost may delete it, to join from scratch. It must have stopped
// its services, which nothing would record afterwards, and the peer must be heard to go on with the winning log.
func (s State) mayDiscardLog(f Facts) bool {
	return s == Overruled && !f.RunsServices && f.peerIsOnlyVoter()
}

// sendsBeacons reports whether the machine offers to take over from a peer that has lost a network (rule P24).
func (s State) sendsBeacons(f Facts) bool {
	apartWithNetwork := s.Apart() && s != Isolated
	couldTakeOver := apartWithNetwork || s.bootsWithoutPeer(f)
	return couldTakeOver && f.Survey.done() // a beacon carries the results of the probes
}

// mayFence reports whether the machine switches its peer off when it is its turn. Only an armed machine does (rule P2).
// One that reaches neither the peer nor a tie-breaker does not, because the fault is probably its own (rule P14).
func (s State) mayFence(f Facts) bool {
	return s.Apart() && f.Fencing && f.Armed && !f.reachesNobody()
}

// wantsToMeet reports whether the machine negotiates a rejoin as soon as it is in touch with the peer.
func (s State) wantsToMeet() bool { return s.Apart() || s == Meeting }
