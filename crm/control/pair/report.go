package pair

import "time"

// This file sums up the state of a two-node cluster for "crm status" and alerts, and decides which changes are worth an
// alert. sentence.go words it. A tie-breaker is a third host that a machine pings to test its own network.

// Report is one machine's view of the pair.
type Report struct {
	Node, Peer  string
	State       State
	Facts       Facts
	TakesIn     time.Duration // the time until data is taken over, in [WholeSeconds]
	FenceError  string        // why the last attempt to fence the peer failed; "" if none has
	PeerAnswers bool          // the peer's daemon runs although the pair is apart, so a confirmation would be refused

	// What matters for the next failure.
	TieBreakers       string   // the configured ones, as one text
	TieBreakersSilent bool     // none of them answered when the two were last together
	OwnTieBreaker     string   // one that is an address of this machine; "" if none is
	Proxied           string   // the virtual IPs that an ARP proxy answers for, as one text
	Exposure          Exposure // what one cable would cut off
	Means             Means    // whether fencing would work
	Maintenance       bool     // the cluster is in maintenance mode
	Uncovered         bool     // two-node-takeover does not cover all resources
}

// Means is what a pair that has fencing enabled can fence with.
type Means uint8

// The means, the best first.
const (
	PowerDevices Means = iota // each machine has a device that cuts its power
	FailedDevice              // those of a machine have failed, and are not running
	NoProof                   // a machine has none: a watchdog or a device that blocks storage proves nothing in a pair
	NoDevice                  // there is no device at all, so the scheduler starts nothing
)

// The states that people see.
const (
	ShownTogether    = "together"
	ShownJoining     = "joining"
	ShownWaiting     = "waiting"
	ShownAlone       = "alone"
	ShownProvisional = "alone without proof"
	ShownLeaving     = "leaving"
)

// Shown is the state that people see.
func (r Report) Shown() string {
	switch s := r.State; {
	case s == Together:
		return ShownTogether
	case s == Newcomer && r.Facts.Contact == InTouch, s == Listening && !r.Facts.PeerMissing():
		return ShownJoining
	case s.Sole(): // it has had proof that the peer is off
		return ShownAlone
	case s == Provisional && !r.Facts.RidingOut:
		return ShownProvisional
	case s == Resigning || s == Resigned:
		return ShownLeaving
	}
	return ShownWaiting
}

// Describe is a shown state for screens that have no room for [Report.Sentence].
func Describe(shown, peer string) string {
	switch shown {
	case ShownWaiting:
		return "waiting for " + peer
	case ShownProvisional:
		return "alone; " + peer + " is unreachable, and not known to be off"
	}
	return shown
}

// Waits reports whether a machine that shows this state goes on only with its peer, or with proof that the peer is off.
func Waits(shown string) bool { return shown == ShownWaiting || shown == ShownProvisional }

// ShouldAlert reports whether the change since an earlier decision is worth an event and an alert. A loss of contact is
// not, as long as it is being ridden out: the peer may still return within its grace period.
func (r Report) ShouldAlert(before Decision) bool {
	was := before.State
	switch {
	case r.Facts.RidingOut, r.Facts.RejoinedQuietly:
		return false
	case before.Facts.RidingOut && r.State.Apart(): // the grace period is over: alert unless the two are rejoining
		return r.Facts.Contact != InTouch || r.Facts.MeetResult == Unreached
	case r.State == was: // alert only when a machine that has booted begins to miss its peer
		hasBooted := was == Newcomer || was == Listening
		return hasBooted && r.Facts.PeerMissing() && !before.Facts.PeerMissing()
	}
	switch r.State { // it has just entered this state
	case Waiting: // it has lost the peer; a relapse from an attempt to rejoin has been reported before
		return was == Together
	case Isolated, Yielded, Provisional, Overruled, Removed: // it stops resources, or takes some over without proof
		return true
	case Alone: // it has just got proof that the peer is off, or has stopped waiting for it after a boot
		return was == Proven || before.Facts.PeerMissing()
	case Together: // the peer is back
		reportsRejoin := was == Meeting && r.Node < r.Peer // both come from Meeting, but only one reports it
		return was == Alone || reportsRejoin
	}
	return false
}

// NeedsAttention reports whether an administrator should be warned of this state.
func (r Report) NeedsAttention() bool {
	switch r.Shown() {
	case ShownTogether, ShownLeaving:
		return false
	case ShownJoining:
		return r.Facts.LogStuck
	}
	return !r.Facts.peerIs(Resigned) && !r.Facts.RidingOut
}

// Replaced reports whether the peer is known to run without this machine, so that nobody must confirm that it is off.
func (r Report) Replaced() bool {
	switch r.State {
	case Removed:
		return true
	case Overruled: // the peer's log has won, and the peer is still heard
		return r.Facts.Contact != Silent
	case Listening: // this machine has booted, and finds the peer serving in another cluster
		return r.Facts.peerServesElsewhere()
	}
	return false
}

// PeerKeepsServices reports whether the peer's heartbeats report active services, and a state in which it gives none of
// them up.
func (r Report) PeerKeepsServices() bool {
	f := r.Facts
	givesUpNothing := f.peerIs(Together) || f.peerIs(Waiting) || f.peerIs(Provisional)
	return f.PeerRunsServices && f.PeerStops != Stopping && givesUpNothing
}

// ResolvesByItself reports whether a machine that waits will go on without a person.
func (r Report) ResolvesByItself() bool {
	f := r.Facts
	if f.Stops == StopFailed && !f.Fencing { // only a fencing would get past a failed stop
		return false
	}
	takesMoreAfterRideOut := r.State == Provisional && f.Limit.OnlyQuick && f.MayTake()
	takesMore := r.TakesIn > 0 || takesMoreAfterRideOut
	joinsFromScratch := r.State == Overruled && f.Contact != Silent
	rejoins := r.State == Meeting || joinsFromScratch
	return f.RidingOut || f.Withdrawn || takesMore || rejoins || r.State.mayFence(f)
}

// WholeSeconds rounds a wait up.
func WholeSeconds(d time.Duration) time.Duration { return (d + time.Second - 1).Truncate(time.Second) }
