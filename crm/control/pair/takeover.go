package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file has the timers of a takeover without proof that the peer is off. A machine that is cut off must have stopped a
// resource before its peer starts it. So the taker waits for the ride-out (a grace period, which cheap "quick" resources skip)
// and for the stops (rules P7, P14, P17 and P20).

// takeover has those timers. [Machine.Step] calls its methods once in each step.
type takeover struct {
	tieBreaker            countdown // delays trusting a third host's answers after an outage, so that the peer can be heard first
	neighbour             countdown // the same for a router's answers
	carrier               countdown // the same for the link's carrier
	answeredSincePeerLeft bool      // a tie-breaker has answered since the peer fell silent

	claim    countdown // runs until it releases an address that another host answers for too
	announce countdown // runs until it announces its addresses again meanwhile

	mayTakeFor    time.Duration // for how long Facts.MayTake has been true
	extraStopTime time.Duration // the extra time that the peer needs to stop resources which we had given up to it
	dataWaitOver  bool          // it may take data

	peerOutFor time.Duration // for how long the peer has been out
	takesAll   bool          // the ride-out is over, so it takes more than the quick resources
	cedesAll   bool          // the ride-out is over, so it gives up more than the quick resources

	stopping bool      // cedesAll was true at the last step, with a takeover-deadline
	force    countdown // runs until it kills what has not stopped
}

// claimWait is how long the machine with the lower name waits for another claimant of its addresses to give way.
func claimWait(t lease.Timing) time.Duration { return 5 * t.DetectWithin }

// updateNetwork sets Facts.Survey. A network that was down still counts as down for Timing.Patience.
func (k *takeover) updateNetwork(elapsed time.Duration, o Observation, f *Facts, t lease.Timing) {
	s := o.Survey
	if !s.done() {
		*k = takeover{extraStopTime: k.extraStopTime, peerOutFor: k.peerOutFor}
	}
	k.tieBreaker.run(elapsed, s.TieBreaker == Unanswered || f.Withdrawn, t.Patience)
	k.neighbour.run(elapsed, s.Neighbour == Unanswered, t.Patience)
	k.carrier.run(elapsed, s.NoCarrier, t.Patience)
	switch {
	case !k.tieBreaker.over():
		s.TieBreaker = Unanswered
	case len(o.Settings.TieBreakers) == 0:
		s.TieBreaker = Answered
	}
	if !k.neighbour.over() {
		s.Neighbour = Unanswered
	}
	s.NoCarrier = !k.carrier.over()
	f.Survey = s

	k.answeredSincePeerLeft = o.Contact == Silent && (k.answeredSincePeerLeft || (s.done() && s.TieBreaker == Answered))
}

// losesConflict reports whether this machine must release an address that another host answers for too. The machine with
// the higher name does so first. One that has taken data, and could serve it, waits longest.
func (k *takeover) losesConflict(elapsed time.Duration, r Reachability, o Observation, t lease.Timing) bool {
	var wait time.Duration
	if o.hasLowerName() {
		wait += claimWait(t)
	}
	tookData := k.dataWaitOver && o.Settings.Takeover == Everything
	if tookData && r == Reachable {
		wait += 2 * claimWait(t)
	}
	k.claim.run(elapsed, !o.Survey.OwnAddressClaimed, wait)
	return o.Survey.OwnAddressClaimed && k.claim.over()
}

// spared reports whether a machine that reaches no tie-breaker may keep its services, because the silence does not point to
// its own network (rule P14).
func (k *takeover) mayKeepServices(o Observation) bool {
	blameless := k.answeredSincePeerLeft || o.PeerHeartbeat.NoTieBreaker
	switch o.Settings.Takeover {
	case Addresses:
		return blameless
	case Everything: // a living peer takes the data unless this machine's addresses answer its probes
		return blameless && o.Runs.HasAddress && !o.Survey.Unrecognizable && o.Survey.Neighbour == Answered
	}
	return false
}

// shouldAnnounce reports whether it is time to announce addresses that the other claimant should give up.
func (k *takeover) shouldAnnounce(elapsed time.Duration, o Observation, t lease.Timing) bool {
	due := o.Survey.OwnAddressClaimed && o.hasLowerName() && k.announce.over()
	k.announce.run(elapsed, due, t.DetectWithin/2)
	return due
}

// waitForData reports whether data may be taken: Facts.MayTake has been true without a break for dataWait.
func (k *takeover) waitForData(elapsed time.Duration, s State, f Facts, o Observation, t lease.Timing) bool {
	switch {
	case f.LogAllowsArming:
		k.extraStopTime = 0
	case s.givesUp():
		k.extraStopTime = max(k.extraStopTime, o.Promise.GiveUp)
	}
	bound := k.dataWait(o, t)
	k.mayTakeFor = min(k.mayTakeFor+elapsed, bound)
	if !s.Apart() || !f.MayTake() {
		k.mayTakeFor = 0
	}
	k.dataWaitOver = s == Provisional && (k.dataWaitOver || k.mayTakeFor == bound)
	return k.dataWaitOver
}

func (k *takeover) dataWait(o Observation, t lease.Timing) time.Duration {
	return t.DetectWithin + o.peerRideOut() + o.PeerPromise.GiveUp + k.extraStopTime
}

// takesIn is [Decision.TakesIn].
func (k *takeover) takesIn(s State, f Facts, o Observation, t lease.Timing) time.Duration {
	counting := s == Provisional && f.Takeover == Everything && f.Armed && f.MayTake()
	if !counting || k.dataWaitOver {
		return 0
	}
	return k.dataWait(o, t) - k.mayTakeFor
}

// mustKill reports whether it is time to kill what has not stopped, so that takeover-deadline is kept (rule P20).
func (k *takeover) mustKill(elapsed time.Duration, o Observation, t lease.Timing) bool {
	if !k.cedesAll || o.ForceAfter == 0 || o.Settings.Takeover != Everything {
		k.stopping, k.force = false, 0
		return false
	}
	late := max(0, t.DetectWithin-o.Promise.RideOut.Span) // noticing the outage has already used up this much time
	k.force.run(elapsed, !k.stopping, max(0, o.ForceAfter-late))
	k.stopping = true
	return k.force.over() || o.EchoAge == noEcho // an earlier run of the daemon may have used up the time
}

// limit restricts what is taken or given up to the quick resources until the ride-out is over (rule P17). A machine that has
// booted without its peer is not restricted, because it has already waited at boot, and takes no data.
func (k *takeover) limit(elapsed time.Duration, s State, f Facts, o Observation, t lease.Timing) Limit {
	k.peerOutFor = min(k.peerOutFor+elapsed, o.peerRideOut())
	if !s.Apart() || !f.peerIsOut() || f.Takeover == Nothing {
		k.peerOutFor = 0
	}
	takes := s == Provisional || (s == Waiting && f.Vacancy.Vacant != "")
	k.takesAll = takes && (k.takesAll || k.peerOutFor == o.peerRideOut() || !f.Armed)
	k.cedesAll = s.givesUp() && (k.cedesAll || o.ownRideOutLeft(t) == 0)
	switch {
	case takes && !k.takesAll:
		return Limit{OnlyQuick: true, PeersQuick: o.PeerPromise.RideOut.Quick}
	case s.givesUp():
		return Limit{OnlyQuick: !k.cedesAll}
	}
	return Limit{}
}
