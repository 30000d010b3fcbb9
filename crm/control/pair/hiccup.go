package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file decides how a loss of contact is reported. If it ends within the ride-out (the grace period for the peer's
// return) and no resource has moved, it is a single event. Otherwise it raises alerts. No other decision depends on
// this.

// Hiccup is a loss of contact that has ended within the ride-out.
type Hiccup struct {
	Length, RideOut time.Duration
	Mutual          bool // the peer has noticed it too; one that was paused has not
}

// outage tracks one interruption of normal operation, from the loss of contact until the machines have rejoined.
type outage struct {
	lasted      time.Duration // its whole length
	silence     time.Duration // the part of it without contact
	mutual      bool          // the peer has reported that it lost contact too
	quiet       bool          // this machine has raised no alert
	peerAlerted bool          // the peer has raised one
}

// update advances by one step from the state was to d.State. It sets d.Hiccup, and the facts RidingOut and
// RejoinedQuietly. moved is true if a resource has changed machines.
func (out *outage) update(elapsed time.Duration, was State, moved bool, o Observation, d *Decision, t lease.Timing) {
	// The two are Together in normal operation. In an outage they are Disconnected: first Apart, and then in a Meeting.
	if !was.Disconnected() { // no outage was under way, so begin again; one due to a stuck log is never quiet
		hasJustParted := was == Together && d.State.Disconnected()
		*out = outage{quiet: hasJustParted && !d.Facts.LogStuck}
		elapsed = 0
	}
	out.lasted += elapsed
	if d.State.Apart() && o.Contact != InTouch {
		out.silence = out.lasted + t.DetectWithin // the peer had been silent for that long when it was missed
	}
	if o.Contact != Silent && o.PeerHeartbeat.State.Apart() {
		out.mutual = true
		out.peerAlerted = out.peerAlerted || !o.PeerHeartbeat.RidingOut
	}

	rideOut := o.Order.RideOut
	withinRideOut := rideOut > 0 && out.silence < rideOut+t.DetectWithin
	if hasRejoined := was == Meeting && d.State == Together; hasRejoined {
		d.Facts.RejoinedQuietly = out.quiet && !out.peerAlerted
		isReporter := o.hasLowerName() || !out.mutual // if both have noticed it, only one reports it
		if withinRideOut && isReporter {
			d.Hiccup = Hiccup{Length: out.silence, RideOut: rideOut, Mutual: out.mutual}
		}
	}

	// Once an outage has raised an alert, it never becomes quiet again. The rejoin itself gets NoProgressTimeout.
	mayRejoinInTime := d.State.wantsToMeet() && out.lasted < rideOut+t.NoProgressTimeout
	hasConsequences := moved || d.Actions.Fence || d.Facts.Withdrawn // withdrawn: it stays away on purpose
	out.quiet = out.quiet && withinRideOut && mayRejoinInTime && !hasConsequences
	d.Facts.RidingOut = out.quiet
}
