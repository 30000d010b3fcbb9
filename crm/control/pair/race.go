package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file decides when a machine begins an attempt to fence (switch off) its peer. After a cut link both want to. So
// that they never switch each other off, they take alternating time slots, or turns (rule P13). Both follow the same
// timetable (turns.go) in the same order (order.go), and count from the loss of contact:
//
//	contact is lost | ride-out | first machine's turn | second machine's turn | first machine's turn | ...
//
// The ride-out is a grace period in which the peer may return (rule P15). A round is one turn of each machine.
// An attempt may begin only in the opening, the first part of a turn.
//
// All this is safe only if both count from the same moment, and agree on the order. A machine that cannot be sure of
// that (Order.PeerMayDisagree) leaves the first rounds to its peer.

// race is a machine's progress through the turns, from the loss of contact until the two share a log again.
type race struct {
	// [Machine] sets these before a step.
	fencingWasOrdered bool // the DC or a person was having the peer fenced when contact was lost
	peerFencesNobody  bool // so this machine's agent need not end with its turn
	justRejoined      bool // the peer was in touch a moment ago, however old its newest heartbeat is

	lastContact  Contact // at the last step
	hadNoCarrier bool    // at the last step

	// The position in the timetable.
	contactWasLost bool          // false if the log failed although heartbeats pass; then there is no ride-out
	rideOutUsed    time.Duration // how much of the ride-out has passed
	ridingOut      bool          // the ride-out is not over
	phase          time.Duration // the time since the loss of contact, modulo the length of the timetable
	turnLeft       time.Duration // see [Decision.TurnLeft]

	// Signs that the peer may count from another moment.
	heardBriefly bool          // a silent peer was heard again, but has not confirmed that it hears this machine
	noticedLate  bool          // this machine has noticed the loss of contact much later than its peer
	longestStep  time.Duration // the longest time between two steps since the two have been in touch again

	// The attempts.
	attemptRuns bool
	allowedFor  time.Duration // for how long, after the ride-out, nothing but the timetable has forbidden an attempt
	holdOff     countdown     // forbids attempts after contact or the carrier returns, so that the two can rejoin
	pause       countdown     // between two attempts
	lastPause   time.Duration // its length
}

// newRace returns a race that has not begun. lastContact starts in the middle of Silent < OneWay < InTouch: a peer that
// is still heard just after the parting is then no improvement, and only full contact starts the hold-off.
func newRace() race { return race{lastContact: OneWay} }

// step reports whether an attempt to fence should be running. allowed is true if only the timetable could forbid it.
func (r *race) step(elapsed time.Duration, allowed bool, o Observation, timing lease.Timing) bool {
	t := o.Settings.turns(timing)
	rideOutLeft, phase := r.advance(elapsed, o, timing)
	r.ridingOut = rideOutLeft > 0
	r.followNetwork(elapsed, o, timing)
	r.pauseAfterAttempt(elapsed, o)

	// A peer that was heard briefly may or may not have been in touch, and restarted its count.
	peerMayHaveRestartedCount := r.heardBriefly && o.Contact == Silent
	if r.noticedLate || peerMayHaveRestartedCount {
		o.Order.PeerMayDisagree = true
	}
	r.turnLeft = r.remainingInTurn(t, rideOutLeft, phase, o)

	// The probes of the network must be in, because they decide who may use the first turn. Fencings never overlap.
	ready := o.Survey.done() && r.pause.over() && !o.DeviceBusy
	isOwnTurn := r.turnLeft > 0 && t.mayBegin(phase, o.Order)
	switch { // the first case that applies wins
	case !allowed, r.holdOff.running():
		r.attemptRuns, r.allowedFor = false, 0
	case r.attemptRuns, !ready: // an attempt that runs goes on, and no new one begins
	case r.ridingOut:
		r.attemptRuns = t.mayFenceEarly(rideOutLeft, r.fencingWasOrdered, o)
	default:
		r.attemptRuns = isOwnTurn && r.allowedFor >= t.peersHeadStart(o)
	}
	return r.attemptRuns
}

// advance adds elapsed to the timers. It returns what is left of the ride-out, and the position in the timetable.
func (r *race) advance(elapsed time.Duration, o Observation, timing lease.Timing) (rideOutLeft, phase time.Duration) {
	r.longestStep = max(r.longestStep, elapsed)
	if r.lastContact != InTouch {
		r.longestStep = 0
	}
	lossIsNew := r.lastContact == InTouch || !r.contactWasLost
	if o.Contact != InTouch && lossIsNew { // the peer notices it at the same time, so both count from now
		r.restartCount(o, timing)
		elapsed = 0
	}

	t := o.Settings.turns(timing)
	rideOut := o.Order.RideOut
	if !r.contactWasLost {
		rideOut = 0
	}
	inRideOut := min(elapsed, max(0, rideOut-r.rideOutUsed)) // the part of elapsed that the ride-out takes
	r.rideOutUsed += inRideOut
	r.allowedFor = min(r.allowedFor+elapsed-inRideOut, unsureRounds*t.round()) // no head start is longer
	r.phase = (r.phase + elapsed) % t.cycle()
	// The peer may be unsure of the order too, and go by another ride-out. So neither delays its timetable then.
	if o.Order.PeerMayDisagree {
		return rideOut - r.rideOutUsed, r.phase
	}
	return rideOut - r.rideOutUsed, t.shifted(r.phase, rideOut) // the first turn begins after the ride-out
}

// restartCount starts the timetable at a loss of contact, and finds out whether the peer has started it long before.
// That is so if this machine was paused, or has excused the silence of a peer whose daemon had already restarted.
func (r *race) restartCount(o Observation, timing lease.Timing) {
	// EchoAge is the age of the newest heartbeat that the peer has confirmed. A pause shows as an excessive age.
	lastHeardLongAgo := o.EchoAge != noEcho && o.EchoAge > o.noticeDeadline(timing)
	// A brief contact does not renew EchoAge. But if all steps since have been short, there was no pause.
	stepsWereShort := r.contactWasLost && r.longestStep <= o.Settings.turns(timing).opening
	wasAwake := r.justRejoined || stepsWereShort
	wasPaused := o.Order.RideOut > 0 && lastHeardLongAgo && !wasAwake
	r.noticedLate = wasPaused || o.LeftoverGrant // the latter: it has excused a peer that had already restarted
	r.contactWasLost = true
	r.phase, r.allowedFor, r.rideOutUsed = 0, 0, 0
}

// noticeDeadline returns how soon a machine must notice the loss of contact for both machines' timetables to agree.
func (o Observation) noticeDeadline(t lease.Timing) time.Duration {
	return o.contactTimeout(t) + t.Heartbeat + o.Settings.turns(t).opening
}

// followNetwork starts the hold-off when contact improves or the carrier returns.
func (r *race) followNetwork(elapsed time.Duration, o Observation, timing lease.Timing) {
	contactImproved := o.Contact > r.lastContact
	carrierReturned := r.hadNoCarrier && !o.Survey.NoCarrier
	if contactImproved {
		r.heardBriefly = o.Contact == OneWay
		r.fencingWasOrdered = false
	}
	r.holdOff.advanceOrRestart(elapsed, contactImproved || carrierReturned, timing.NoProgressTimeout)
	r.lastContact, r.hadNoCarrier = o.Contact, o.Survey.NoCarrier
}

// The pause after an attempt doubles. The attempts never end, because nothing can be changed without the peer.
const (
	shortestPause = time.Second
	longestPause  = 16 * time.Second
)

func (r *race) pauseAfterAttempt(elapsed time.Duration, o Observation) {
	if o.AttemptEnded {
		r.attemptRuns = false
		r.lastPause = min(max(2*r.lastPause, shortestPause), longestPause)
	}
	r.pause.advanceOrRestart(elapsed, o.AttemptEnded, r.lastPause)
}

// remainingInTurn returns for how much longer a fence agent may run here; 0 outside this machine's turns.
func (r *race) remainingInTurn(t turns, rideOutLeft, phase time.Duration, o Observation) time.Duration {
	switch {
	case r.peerFencesNobody:
		return horizon // a day, which stands for no limit
	case r.ridingOut:
		return t.remainingBeforeFirstTurn(rideOutLeft, o.Order)
	case o.Survey.NoCarrier: // it serves nobody, so it does not get the longer turns that a slow device needs
		shortTurn := t.withoutExtensions().remainingInTurn(phase%t.round(), o.Order)
		return min(t.remainingInTurn(phase, o.Order), shortTurn)
	}
	return t.remainingInTurn(phase, o.Order)
}

// Power is what the fence devices have reported since the peer fell silent. It is no proof.
type Power struct{ PeerOff, SelfOn bool }

// mayFenceEarly reports whether an attempt may begin during the ride-out. The peer must be silent, and either a device
// reports it as off, or its fencing had been ordered before contact was lost (rule P16).
func (t turns) mayFenceEarly(rideOutLeft time.Duration, wasOrdered bool, o Observation) bool {
	peerSilent := o.Contact == Silent && o.Survey.PeerAddresses == Unanswered && !o.Survey.NoCarrier
	// A faulty device may report both as off. So the second machine believes it only if it reports that machine as on.
	deviceIsCredible := o.Order.GoesFirst || o.Power.SelfOn
	reportedOff := o.Power.PeerOff && deviceIsCredible
	hasReason := reportedOff || wasOrdered
	// The second machine's agent must have its usual time, and still end before the first machine's turn.
	endsBeforePeersTurn := o.Order.GoesFirst || rideOutLeft > t.ownLength-t.opening
	return peerSilent && hasReason && endsBeforePeersTurn && !o.Order.PeerMayDisagree
}

// unsureRounds is how many rounds a machine sits out if it is unsure of the order: more than any other head start.
const unsureRounds = 3

// peersHeadStart is how long this machine leaves the fencing to its peer, so that the more useful one survives.
func (t turns) peersHeadStart(o Observation) (wait time.Duration) {
	if o.Order.PeerMayDisagree {
		return unsureRounds * t.round()
	}
	// The machine that runs more (Heavier) should survive a cut link, so the other goes first only on signs of death.
	mayUseFirstTurn := o.Order.Heavier || o.peerSeemsDead()
	if !mayUseFirstTurn {
		wait += t.peerLength
	}
	if o.Survey.NoCarrier { // it could serve nobody, so it sits out a round
		wait += t.round()
	}
	return wait
}

// peerSeemsDead reports whether the peer and its addresses are silent, while a third host shows that this machine's
// network works. A router shows that only if all of several cluster links are silent.
func (o Observation) peerSeemsDead() bool {
	routerConfirms := o.AllLinksSilent && o.Survey.Neighbour == Answered
	networkWorks := routerConfirms || o.Survey.TieBreaker == Answered
	return o.Contact == Silent && o.Survey.PeerAddressesVacant && networkWorks
}
