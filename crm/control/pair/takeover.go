package pair

import (
	"time"

	"systole/crm/lease"
)

// This file has the waits before a machine takes, or gives up, anything without proof (rules P7, P14, P17 and P20).

// takeover is what a machine remembers of the surveys.
type takeover struct {
	tieBreaker countdown // until its answers count again: the cable may be back, and the peer not heard yet
	neighbour  countdown // likewise
	carrier    countdown // likewise
	// answeredSince says that a tie-breaker has answered since the peer fell silent.
	answeredSince bool

	claim    countdown // until it gives way to another claimant
	announce countdown // until it tells the network again meanwhile

	allowed      time.Duration // for how long rule P7 has held
	ceded        time.Duration // the give-up bound of what it has left to the peer, until a DC knows of that
	dataWaitOver bool

	out      time.Duration // for how long the peer has been out
	takesAll bool          // and not only what is quick
	cedesAll bool          // likewise

	stopping bool      // cedesAll at the last step, with a deadline
	force    countdown // until it kills what has not stopped
}

// claimWait is how long the machine with the lower name waits for another claimant of its addresses to give way.
func claimWait(t lease.Timing) time.Duration { return 5 * t.DetectWithin }

// updateNetwork fills in the facts that come from surveys.
func (k *takeover) updateNetwork(elapsed time.Duration, o Observation, f *Facts, t lease.Timing) {
	s := o.Survey
	if !s.done() {
		*k = takeover{ceded: k.ceded, out: k.out}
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

	k.answeredSince = o.Contact == Silent && (k.answeredSince || (s.done() && s.TieBreaker == Answered))
}

// losesConflict is [Facts.Outclaimed]. A machine that has taken the data, and has served it, waits until the other has had its time to give way.
func (k *takeover) losesConflict(elapsed time.Duration, r Reachability, o Observation, t lease.Timing) bool {
	var wait time.Duration
	if o.lower() {
		wait += claimWait(t)
	}
	tookData := k.dataWaitOver && o.Settings.Takeover == Everything
	if tookData && r == Reachable {
		wait += 2 * claimWait(t)
	}
	k.claim.run(elapsed, !o.Survey.Claimed, wait)
	return o.Survey.Claimed && k.claim.over()
}

// spared is rule P14.
func (k *takeover) spared(o Observation) bool {
	blameless := k.answeredSince || o.PeerHeartbeat.NoTieBreaker
	switch o.Settings.Takeover {
	case Addresses:
		return blameless
	case Everything: // a living peer takes the data, unless this machine's addresses answer it
		return blameless && o.Runs.HasAddress && !o.Survey.Masked && o.Survey.Neighbour == Answered
	}
	return false
}

// reclaims says whether it is time to announce addresses that the other claimant should give up.
func (k *takeover) reclaims(elapsed time.Duration, o Observation, t lease.Timing) bool {
	due := o.Survey.Claimed && o.lower() && k.announce.over()
	k.announce.run(elapsed, due, t.DetectWithin/2)
	return due
}

// waitForData says whether a machine in a state may take data: rule P7 has held without a break for the ride-out and the give-up bound.
func (k *takeover) waitForData(elapsed time.Duration, s State, f Facts, o Observation, t lease.Timing) bool {
	switch {
	case f.Covered:
		k.ceded = 0
	case s.givesUp():
		k.ceded = max(k.ceded, o.Promise.GiveUp)
	}
	bound := k.dataWait(o, t)
	k.allowed = min(k.allowed+elapsed, bound)
	if !s.Apart() || !f.MayTake() {
		k.allowed = 0
	}
	k.dataWaitOver = s == Provisional && (k.dataWaitOver || k.allowed == bound)
	return k.dataWaitOver
}

func (k *takeover) dataWait(o Observation, t lease.Timing) time.Duration {
	return t.DetectWithin + o.peerRideOut() + o.PeerPromise.GiveUp + k.ceded
}

// takesIn is [Decision.TakesIn].
func (k *takeover) takesIn(s State, f Facts, o Observation, t lease.Timing) time.Duration {
	counting := s == Provisional && f.Takeover == Everything && f.Armed && f.MayTake()
	if !counting || k.dataWaitOver {
		return 0
	}
	return k.dataWait(o, t) - k.allowed
}

// forces is rule P20.
func (k *takeover) forces(elapsed time.Duration, o Observation, t lease.Timing) bool {
	if !k.cedesAll || o.ForceAfter == 0 || o.Settings.Takeover != Everything {
		k.stopping, k.force = false, 0
		return false
	}
	late := max(0, t.DetectWithin-o.Promise.RideOut.Span) // it has taken that long to find out
	k.force.run(elapsed, !k.stopping, max(0, o.ForceAfter-late))
	k.stopping = true
	return k.force.over() || o.EchoAge == noEcho // an earlier run of the daemon may have used up the time
}

// limit is rule P17. A machine that has booted alone has had a wait of its own, and takes no data.
func (k *takeover) limit(elapsed time.Duration, s State, f Facts, o Observation, t lease.Timing) Limit {
	k.out = min(k.out+elapsed, o.peerRideOut())
	if !s.Apart() || !f.peerIsOut() || f.Takeover == Nothing {
		k.out = 0
	}
	takes := s == Provisional || (s == Waiting && f.Vacancy.Vacant != "")
	k.takesAll = takes && (k.takesAll || k.out == o.peerRideOut() || !f.Armed)
	k.cedesAll = s.givesUp() && (k.cedesAll || o.ownRideOutLeft(t) == 0)
	switch {
	case takes && !k.takesAll:
		return Limit{OnlyQuick: true, PeersQuick: o.PeerPromise.RideOut.Quick}
	case s.givesUp():
		return Limit{OnlyQuick: !k.cedesAll}
	}
	return Limit{}
}
