package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file has the timers of a takeover without proof that the peer is off. A machine that is cut off must have
// stopped a resource before its peer starts it. The two cannot talk, so each goes by time (rule P17):
//
//	                 the machine that is cut off  the machine that takes over
//	at once          stops the quick resources    starts them
//	after ride-out   stops the others             starts those that hold no data
//	after the stops  runs none of them            starts the data resources
//
// Quick resources, such as a lone virtual IP, are cheap to move. The ride-out is a grace period in which contact may
// return. A machine concludes that it is cut off when no tie-breaker, a configured third host, answers its pings.
// Timing.DetectWithin is the time in which a silent peer is noticed. Timing.NoProgressTimeout is some seconds longer.
//
// o.Promise and o.PeerPromise are what each machine has recorded in the shared log: its ride-out, and GiveUp, the
// longest that it needs to stop its resources. A machine that takes over is in the state Provisional.

// takeover has those timers. [Machine.Step] calls its methods once in each step, in the order of this file.
type takeover struct {
	// Each runs while that part of the network is down, and for a while afterwards.
	tieBreakerDown, neighbourDown, carrierDown countdown
	answeredSincePeerLeft                      bool // a tie-breaker has answered since the peer fell silent

	untilRelease   countdown     // runs until it releases an address that another host answers for too
	wasInConflict  bool          // another host did so at the last step
	unannouncedFor time.Duration // the time since it last announced its addresses; only the lower name counts it

	mayTakeFor    time.Duration // for how long [Facts.MayTake] has been true
	extraStopTime time.Duration // the extra time that the peer needs to stop what this machine had given up to it
	dataWaitOver  bool          // it may take data

	peerOutFor         time.Duration // for how long the peer has been silent or isolated
	takesBeyondQuick   bool          // the ride-out is over, so it takes more than the quick resources
	givesUpBeyondQuick bool          // the ride-out is over, so it gives up more than the quick resources

	killIsScheduled bool      // untilKill has been started
	untilKill       countdown // runs until it kills what has not stopped
}

// debounceSurvey sets [Facts.Survey] from the newest probes. A network that has returned still counts as down for
// Timing.NoProgressTimeout, so that a machine whose cable is back hears its peer before it takes anything (rule P7).
func (k *takeover) debounceSurvey(elapsed time.Duration, o Observation, f *Facts, t lease.Timing) {
	survey := o.Survey
	if !survey.done() { // the probes are not running, so all that was concluded from them is forgotten
		*k = takeover{extraStopTime: k.extraStopTime, peerOutFor: k.peerOutFor} // these two do not rest on probes
	}
	tieBreakerIsDown := survey.TieBreaker == Unanswered || f.Withdrawn // a withdrawn machine acts as if it were
	k.tieBreakerDown.advanceOrRestart(elapsed, tieBreakerIsDown, t.NoProgressTimeout)
	k.neighbourDown.advanceOrRestart(elapsed, survey.Neighbour == Unanswered, t.NoProgressTimeout)
	k.carrierDown.advanceOrRestart(elapsed, survey.NoCarrier, t.NoProgressTimeout)
	switch {
	case k.tieBreakerDown.running():
		survey.TieBreaker = Unanswered
	case len(o.Settings.TieBreakers) == 0: // without a tie-breaker, a machine assumes that its network works
		survey.TieBreaker = Answered
	}
	if k.neighbourDown.running() {
		survey.Neighbour = Unanswered
	}
	survey.NoCarrier = k.carrierDown.running()
	f.Survey = survey

	switch {
	case o.Contact != Silent:
		k.answeredSincePeerLeft = false
	case survey.done() && survey.TieBreaker == Answered:
		k.answeredSincePeerLeft = true
	}
}

// mayKeepServices reports whether a machine that reaches no tie-breaker may go on serving. It may unless the
// tie-breaker fell silent together with the peer, as it would if this machine's own cable were cut (rule P14).
func (k *takeover) mayKeepServices(o Observation) bool {
	// The tie-breaker itself has failed if it outlasted the peer, or if the peer could not reach it either.
	faultIsElsewhere := k.answeredSincePeerLeft || o.PeerHeartbeat.NoTieBreaker
	switch o.Settings.Takeover {
	case Addresses:
		return faultIsElsewhere
	case Everything: // a living peer takes the data unless this machine's addresses answer its probes
		peerWouldFindUs := o.Runs.HasAddress && !o.Survey.Unrecognizable && o.Survey.Neighbour == Answered
		return faultIsElsewhere && peerWouldFindUs
	}
	return false
}

// claimWait is the time for another host to notice that both answer for an address, and to release it.
func claimWait(t lease.Timing) time.Duration { return 5 * t.DetectWithin }

// updateAddressConflict advances by one step, and reports whether this machine must release an address that another
// host answers for too. The machine with the higher name does so at once, and the other only if that has not helped.
// One that has taken data, and that clients could reach, waits longest.
func (k *takeover) updateAddressConflict(elapsed time.Duration, r Reachability, o Observation, t lease.Timing) bool {
	var wait time.Duration
	if o.hasLowerName() {
		wait += claimWait(t)
	}
	tookData := k.dataWaitOver && o.Settings.Takeover == Everything
	if tookData && r == Reachable {
		wait += 2 * claimWait(t)
	}
	noConflict := !o.Survey.OwnAddressClaimed // the wait stays whole until a conflict begins
	k.untilRelease.advanceOrRestart(elapsed, noConflict, wait)
	return o.Survey.OwnAddressClaimed && k.untilRelease.over()
}

// waitForData sets dataWaitOver once a takeover has been allowed, without a break, for dataWait.
func (k *takeover) waitForData(elapsed time.Duration, s State, f Facts, o Observation, t lease.Timing) {
	switch {
	case f.LogAllowsArming: // the shared log works again, and says what the peer runs
		k.extraStopTime = 0
	case s.givesUp(): // the peer may take this machine's resources now, and would have to stop those too
		k.extraStopTime = max(k.extraStopTime, o.Promise.GiveUp)
	}
	wait := k.dataWait(o, t)
	if s.Apart() && f.MayTake() {
		k.mayTakeFor = min(k.mayTakeFor+elapsed, wait)
	} else {
		k.mayTakeFor = 0
	}
	hasWaited := k.dataWaitOver || k.mayTakeFor == wait // it stays over, because the data may run here now
	k.dataWaitOver = s == Provisional && hasWaited
}

// dataWait returns how long the peer may need to notice that it is cut off, ride that out, and stop its resources.
func (k *takeover) dataWait(o Observation, t lease.Timing) time.Duration {
	return t.DetectWithin + o.peerRideOut() + o.PeerPromise.GiveUp + k.extraStopTime
}

// updateLimit advances by one step, and returns the Limit: until the ride-out is over, only the quick resources are
// taken or given up (rule P17).
func (k *takeover) updateLimit(elapsed time.Duration, s State, f Facts, o Observation, t lease.Timing) Limit {
	if s.Apart() && f.peerIsSilentOrIsolated() && f.Takeover != Nothing {
		k.peerOutFor = min(k.peerOutFor+elapsed, o.peerRideOut())
	} else {
		k.peerOutFor = 0
	}
	takesFreeAddresses := s == Waiting && f.Vacancy.any() // those that a living peer no longer answers for
	takes := s == Provisional || takesFreeAddresses
	bootedAlone := !f.Armed // it has already waited at boot, and takes no data

	// Once a ride-out is over, it stays over for as long as the machine takes or gives up.
	peersRideOutIsOver := k.takesBeyondQuick || k.peerOutFor == o.peerRideOut() || bootedAlone
	ownRideOutIsOver := k.givesUpBeyondQuick || o.ownRideOutLeft(t) == 0
	k.takesBeyondQuick = takes && peersRideOutIsOver
	k.givesUpBeyondQuick = s.givesUp() && ownRideOutIsOver
	switch {
	case takes && !k.takesBeyondQuick:
		return Limit{OnlyQuick: true, PeersQuick: o.PeerPromise.RideOut.Quick}
	case s.givesUp():
		return Limit{OnlyQuick: !k.givesUpBeyondQuick}
	}
	return Limit{}
}

// takesIn returns the time until this machine takes data; 0 unless it is waiting for that.
func (k *takeover) takesIn(s State, f Facts, o Observation, t lease.Timing) time.Duration {
	willTakeData := s == Provisional && f.Takeover == Everything && f.Armed && f.MayTake()
	if !willTakeData || k.dataWaitOver {
		return 0
	}
	return k.dataWait(o, t) - k.mayTakeFor
}

// updateKillTimer advances by one step, and reports whether it is time to kill what has not stopped, so that the
// option takeover-deadline is kept (rule P20). o.ForceAfter is the time for orderly stops, and 0 without that option.
func (k *takeover) updateKillTimer(elapsed time.Duration, o Observation, t lease.Timing) bool {
	stopsByDeadline := k.givesUpBeyondQuick && o.ForceAfter != 0 && o.Settings.Takeover == Everything
	if !stopsByDeadline {
		k.killIsScheduled, k.untilKill = false, 0
		return false
	}
	usedForNoticing := max(0, t.DetectWithin-o.Promise.RideOut.Span) // a ride-out covers that time if it is as long
	k.untilKill.advanceOrRestart(elapsed, !k.killIsScheduled, max(0, o.ForceAfter-usedForNoticing))
	k.killIsScheduled = true
	// If the peer has never answered this run of the daemon, an earlier run may have used up the time.
	startedWhileCutOff := o.EchoAge == noEcho
	return k.untilKill.over() || startedWhileCutOff
}

// updateAnnounceTimer advances by one step, and reports whether to send gratuitous ARP now. After an address conflict
// the clients must find the machine that keeps the address, which is usually the one with the lower name. That one also
// announces when it sees no conflict, but seldom: the other may have released the address between two surveys.
func (k *takeover) updateAnnounceTimer(elapsed time.Duration, o Observation, t lease.Timing) bool {
	inConflict := o.Survey.OwnAddressClaimed
	conflictHasEnded := k.wasInConflict && !inConflict
	k.wasInConflict = inConflict

	pause := t.NoProgressTimeout
	if inConflict {
		pause = t.DetectWithin / 2
	}
	if o.Survey.done() && o.hasLowerName() {
		k.unannouncedFor += elapsed
	}
	due := conflictHasEnded || k.unannouncedFor >= pause
	if due {
		k.unannouncedFor = 0
	}
	return due
}
