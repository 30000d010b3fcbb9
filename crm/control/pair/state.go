// Package pair decides what a machine does in a cluster of two: when it waits for its peer, fences it, goes on alone, and how
// the two meet again. crm/node/pairloop hands each [Observation] to [Machine.Step] and carries out the [Decision]. Nothing here has a side effect
// or reads a clock. DESIGN.md has the rules P1 to P25 and A1 to A7.
package pair

// This file has the states, and the ways from one to the next. No time passes here.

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
	Listening
	Inviting
	Removed
	states
)

func (s State) String() string {
	return [states]string{"unpaired", "newcomer", "together", "waiting", "isolated", "yielded", "provisional", "meeting", "proven", "alone",
		"resigning", "resigned", "overruled", "listening", "inviting", "removed"}[s]
}

// Apart says whether the machine is the DC of a branch.
func (s State) Apart() bool { return s == Waiting || s == Isolated || s == Yielded || s == Provisional }

// givesUp says whether it must stop what the peer may take.
func (s State) givesUp() bool { return s == Isolated || s == Yielded }

// Secluded says whether its raft must be cut off from the peer.
func (s State) Secluded() bool {
	return s.Apart() || s == Meeting || s == Proven || s == Listening || s.evicted()
}

// Sole says whether it goes on, or is about to go on, as the only voter.
func (s State) Sole() bool { return s == Proven || s.leads() }

// leads says whether its log is the one that the peer must follow.
func (s State) leads() bool { return s == Alone || s == Inviting }

// evicted says whether it must run nothing.
func (s State) evicted() bool { return s == Overruled || s == Removed }

// initial is the state in which a daemon starts. The only voter is armed if its proof is of this boot (rule P11).
func initial(role VoteRole, armed bool) State {
	switch {
	case role != OnlyVoter:
		return Unpaired
	case armed:
		return Alone
	}
	return Listening
}

// After returns the state that follows.
func (s State) After(f Facts) State {
	switch {
	case s == Removed, s == Overruled && !f.Confirmed:
		return s
	case f.VoteRole == NoPair:
		return Unpaired
	case f.Revoked:
		return Removed
	case f.Superseded && f.DisabledRule != NewerProof:
		return Overruled
	case f.VoteRole == OnlyVoter:
		return s.onlyVoter(f)
	case s == Proven, s == Resigned && f.Leaving:
		return s
	case f.proven():
		return Proven
	case f.PeerTooOld:
		return Unpaired
	case s.Apart():
		return s.apart(f)
	case s == Meeting:
		return meeting(f)
	}
	return s.sharing(f)
}

// sharing is After for a machine on the shared log.
func (s State) sharing(f Facts) State {
	inTouch := f.Contact == InTouch
	peerHasMovedOn := f.Peer.Apart() || f.Peer.leads()
	eitherStops := f.Stops != NoStops || f.PeerStops != NoStops
	runsUnrecorded := f.Dirty && f.Busy
	switch {
	case s == Unpaired && f.Dirty: // the last run of the daemon ended on a branch
		return Meeting
	case f.resigns() && f.Armed && f.DisabledRule != DisarmFirst:
		return Resigning
	case f.resigns():
		return Resigned
	case f.Armed && (!inTouch || f.Stuck):
		return Waiting
	case f.Armed && (peerHasMovedOn || eitherStops):
		return Meeting
	case runsUnrecorded && (!inTouch || f.Peer == Alone): // the invitation is over
		return Meeting
	case !f.Armed && f.Idle && f.MayTake():
		return Provisional
	case !f.Armed && f.Idle && f.Vacancy.Vacant != "":
		return Waiting
	}
	return f.sharedLogState()
}

// apart is After on a branch.
func (s State) apart(f Facts) State {
	switch {
	case f.Contact == InTouch && f.MeetResult > Unreached:
		return Meeting
	case f.cutOff() && !f.Spared:
		return Isolated
	case s == Isolated, f.GivesWay, f.LostAddressConflict && f.Takeover > Nothing:
		return Yielded
	case f.MayTake():
		return Provisional
	}
	return s
}

// meeting is After while the two find out what runs twice.
func meeting(f Facts) State {
	switch {
	case f.Contact != InTouch || f.MeetResult == Unreached:
		return Waiting
	case f.MeetResult != Settled, f.Armed && f.Peer.leads():
		return Meeting
	}
	return f.sharedLogState()
}

// onlyVoter is After for a machine whose log needs no peer.
func (s State) onlyVoter(f Facts) State {
	switch {
	case f.Confirmed:
		return Alone
	case s == Listening && !f.mayResume():
		return Listening
	case (s == Listening || s == Inviting) && f.PeerReturns:
		return Inviting
	}
	return Alone
}
