package pair

import (
	"cmp"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/control/risk"
	"systole/resources"
)

// This file decides when a machine fences its peer. After a cut link both want to, so they take alternating time slots, or turns
// (turns.go), and never switch each other off (rules P13, P15 and P16). The heavier machine, which runs more, normally goes
// first. The turns begin after the ride-out, the grace period for the peer's return.

// Names are those of a machine and its peer.
type Names struct{ Self, Peer string }

func (n Names) hasLowerName() bool { return n.Self < n.Peer }

// Weight is how much a machine runs.
type Weight struct{ Promoted, Active uint32 }

// runsMore reports whether this machine is the one to survive a partition.
func (n Names) runsMore(own, theirs Weight) bool {
	return cmp.Or(cmp.Compare(own.Promoted, theirs.Promoted), cmp.Compare(own.Active, theirs.Active), cmp.Compare(n.Peer, n.Self)) > 0
}

// Rank is everything about a machine that the order of the turns depends on. It is frozen when contact is lost.
type Rank struct {
	Weight
	HasAddress, HasThirdHost bool          // it holds a virtual IP; it has a tie-breaker or router to test its network with
	RideOut                  time.Duration // the ride-out that it has promised
}

// Add counts an active resource. Fence devices do not count, because any node can use them.
func (s *Rank) Add(agent resources.AgentID, promoted bool) {
	if promoted {
		s.Promoted++
	}
	if agent.Class != resources.ClassStonith {
		s.Active++
	}
	if risk.Of(agent) == risk.Address {
		s.HasAddress = true
	}
}

// Order is a machine's place in the turns.
type Order struct {
	Heavier   bool          // this machine should survive a partition
	GoesFirst bool          // this machine has the first turn
	Unsure    bool          // the peer may count otherwise, because it has not confirmed this machine's last rank
	RideOut   time.Duration // the delay before the first turn; if Unsure, the longest that the peer may go by
}

// order returns this machine's place. The lighter one gets the first turn only if it could detect that the other is dead.
func (n Names) order(own, theirs Rank) Order {
	rideOut := max(own.RideOut, theirs.RideOut)
	if n.runsMore(own.Weight, theirs.Weight) {
		return Order{Heavier: true, GoesFirst: !own.HasAddress || !theirs.HasThirdHost, RideOut: rideOut}
	}
	return Order{GoesFirst: theirs.HasAddress && own.HasThirdHost, RideOut: rideOut}
}

// hasThirdHost returns [Rank.HasThirdHost]. byLinks is true if there are several links and a router answers. With sbd and a
// tie-breaker it is false: an extra turn would save little time, and could reset the active machine after a cut.
func (s Settings) hasThirdHost(byLinks bool) bool {
	if len(s.TieBreakers) > 0 {
		return !s.UsesSBD
	}
	return byLinks
}

// peerSeemsDead reports whether the peer and its addresses are silent while a third host answers.
func (o Observation) peerSeemsDead() bool {
	byLinks := o.AllLinksSilent && o.Survey.Neighbour == Answered && o.Survey.PeerAddressesVacant
	byTieBreaker := o.Survey.TieBreaker == Answered && o.Survey.PeerAddressesVacant
	return o.Contact == Silent && (byLinks || byTieBreaker)
}

// Power is what the fence devices have reported since the peer fell silent. It is no proof.
type Power struct{ PeerOff, SelfOn bool }

// mayFenceEarly reports whether the peer may be fenced before the ride-out ends, in the time left (rule P16). The peer must be
// silent, and either a device reports it as off, or its fencing had been ordered before contact was lost.
func (t turns) mayFenceEarly(left time.Duration, ordered bool, o Observation) bool {
	peerSilent := o.Contact == Silent && o.Survey.PeerAddresses == Unanswered && !o.Survey.NoCarrier
	credible := o.Power.PeerOff && (o.Order.GoesFirst || o.Power.SelfOn)
	endsInTime := o.Order.GoesFirst || left > t.ownLength-t.opening
	return peerSilent && !o.Order.Unsure && endsInTime && (credible || ordered)
}

// unsureRounds is how many rounds a machine sits out if it is unsure of the order: more than any other wait.
const unsureRounds = 3

// peersHeadStart is how long this machine leaves the fencing to its peer.
func (t turns) peersHeadStart(o Observation) (wait time.Duration) {
	if o.Order.Unsure {
		return unsureRounds * t.round()
	}
	if !o.Order.Heavier && !o.peerSeemsDead() {
		wait += t.peerLength
	}
	if o.Survey.NoCarrier {
		wait += t.round()
	}
	return wait
}

// The pause after an attempt doubles. The attempts never end, because nothing can be changed without the peer.
const (
	shortestPause = time.Second
	longestPause  = 16 * time.Second
)

// race is a machine's state in the fencing turns, from the loss of contact until the two machines share a log again.
type race struct {
	contact     Contact       // at the last step
	noCarrier   bool          // at the last step
	phase       time.Duration // the position in the cycle of turns
	unbarredFor time.Duration // for how long nothing has barred the fencing
	holdOff     countdown     // bars fencing after contact or the carrier returns, so that the two can meet
	pause       countdown     // between two attempts
	lastPause   time.Duration
	fencing     bool          // an attempt is running
	turnLeft    time.Duration // [Decision.TurnLeft]
	unopposed   bool          // the peer is known to fence nobody
	// heardBriefly says that a silent peer was heard again, but has not confirmed that it hears us. If it then falls silent, it
	// may or may not have restarted its turns, so their order is uncertain.
	heardBriefly bool
	noticedLate  bool          // this machine has noticed the loss of contact much later than its peer
	longestStep  time.Duration // the longest time between two steps since the two have been in touch again
	justMet      bool          // the peer was in touch a moment ago, even if the newest echo is older

	contactWasLost bool          // false if the log failed although heartbeats pass; then there is no ride-out
	rideOutUsed    time.Duration // how much of the ride-out has passed
	ridingOut      bool          // the ride-out is not over
	ordered        bool          // a requested fencing of the peer was running when contact was lost
}

// newRace returns a race that begins with a hold-off only if the two are in touch.
func newRace() race { return race{contact: OneWay} }

// noticeDeadline returns how soon a machine must notice the loss of contact for both machines' timetables to agree.
func (o Observation) noticeDeadline(t lease.Timing) time.Duration {
	return o.contactTimeout(t) + t.Heartbeat + o.Settings.turns(t).opening
}

// advance adds elapsed to the timers. It returns what is left of the ride-out, and the position in the cycle.
func (r *race) advance(elapsed time.Duration, o Observation, timing lease.Timing) (left, phase time.Duration) {
	t := o.Settings.turns(timing)
	span := o.Order.RideOut
	r.longestStep = max(r.longestStep, elapsed)
	if r.contact != InTouch {
		r.longestStep = 0
	}
	if o.Contact != InTouch && (r.contact == InTouch || !r.contactWasLost) { // the peer notices that at the same time
		r.phase, r.unbarredFor, r.rideOutUsed, elapsed = 0, 0, 0, 0
		oldEcho := o.EchoAge != noEcho && o.EchoAge > o.noticeDeadline(timing)
		wasAwake := r.justMet || (r.contactWasLost && r.longestStep <= t.opening) // a brief contact brings no fresh echo
		r.contactWasLost = true
		wasPaused := span > 0 && oldEcho && !wasAwake
		r.noticedLate = wasPaused || o.LeftoverGrant
	}
	if !r.contactWasLost {
		span = 0
	}
	waited := min(elapsed, max(0, span-r.rideOutUsed))
	r.rideOutUsed += waited
	r.unbarredFor = min(r.unbarredFor+elapsed-waited, unsureRounds*t.round())
	r.phase = (r.phase + elapsed) % t.cycle()
	if o.Order.Unsure { // the peer may be unsure too, and go by another ride-out
		return span - r.rideOutUsed, r.phase
	}
	return span - r.rideOutUsed, t.shifted(r.phase, span)
}

// step reports whether an attempt to fence should run now. may is true if only the timetable could forbid it.
func (r *race) step(elapsed time.Duration, may bool, o Observation, timing lease.Timing) bool {
	t := o.Settings.turns(timing)
	left, phase := r.advance(elapsed, o, timing)
	r.ridingOut = left > 0
	if o.Contact > r.contact {
		r.heardBriefly = o.Contact == OneWay
		r.ordered = false
	}
	if r.noticedLate || (r.heardBriefly && o.Contact == Silent) {
		o.Order.Unsure = true
	}
	networkIsBack := o.Contact > r.contact || (r.noCarrier && !o.Survey.NoCarrier)
	r.contact, r.noCarrier = o.Contact, o.Survey.NoCarrier
	r.holdOff.run(elapsed, networkIsBack, timing.Patience)

	if o.AttemptEnded {
		r.fencing = false
		r.lastPause = min(max(2*r.lastPause, shortestPause), longestPause)
	}
	r.pause.run(elapsed, o.AttemptEnded, r.lastPause)

	r.turnLeft = r.turnLasts(t, left, phase, o)
	ready := o.Survey.done() && r.pause.over() && !o.DeviceBusy
	switch {
	case !may, !r.holdOff.over():
		r.fencing, r.unbarredFor = false, 0
	case r.ridingOut:
		r.fencing = r.fencing || (ready && t.mayFenceEarly(left, r.ordered, o))
	case ready && r.turnLeft > 0 && r.unbarredFor >= t.peersHeadStart(o) && t.mayBegin(phase, o.Order):
		r.fencing = true
	}
	return r.fencing
}

// turnLasts returns for how much longer a fence agent may run here; 0 outside this machine's turns.
func (r *race) turnLasts(t turns, untilFirst, phase time.Duration, o Observation) time.Duration {
	switch {
	case r.unopposed:
		return horizon
	case r.ridingOut:
		return t.remainingBeforeFirstTurn(untilFirst, o.Order)
	case o.Survey.NoCarrier: // it serves nobody, so it must not be the first to have time for a slow device
		return min(t.remainingInTurn(phase, o.Order), t.withoutExtensions().remainingInTurn(phase%t.round(), o.Order))
	}
	return t.remainingInTurn(phase, o.Order)
}
