package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file decides how a loss of contact is reported. If it ends within the ride-out (the grace period for the peer's return)
// and no resource has moved, it is a single event. Otherwise it raises alerts. No other decision depends on this.

// Hiccup is a loss of contact that has ended within the ride-out.
type Hiccup struct {
	Length, RideOut time.Duration
	Mutual          bool // the peer has noticed it too; one that was paused has not
}

// outage tracks one interruption of normal operation, from the loss of contact until the machines have rejoined.
type outage struct {
	lasted, silence    time.Duration // its whole length, and the part without contact
	mutual             bool          // the peer has reported that it lost contact too
	quiet, peerAlerted bool          // this machine has raised no alert; the peer has raised one
}

// update sets Facts.RidingOut, Facts.RejoinedQuietly and Decision.Hiccup. moved is true if a resource has changed machines.
func (p *outage) update(elapsed time.Duration, was State, moved bool, o Observation, d *Decision, t lease.Timing) {
	span := o.Order.RideOut
	if !was.Disconnected() {
		*p = outage{quiet: was == Together && d.State.Disconnected() && !d.Facts.LogStuck}
		elapsed = 0
	}
	p.lasted += elapsed
	if d.State.Apart() && o.Contact != InTouch {
		p.silence = p.lasted + t.DetectWithin
	}
	if o.Contact != Silent && o.PeerHeartbeat.State.Apart() {
		p.mutual = true
		p.peerAlerted = p.peerAlerted || !o.PeerHeartbeat.RidingOut
	}
	inTime := span > 0 && p.silence < span+t.DetectWithin
	mayMeet := (d.State.Apart() || d.State == Meeting) && p.lasted < span+t.Patience
	if was == Meeting && d.State == Together {
		d.Facts.RejoinedQuietly = p.quiet && !p.peerAlerted
		reports := o.hasLowerName() || !p.mutual // if both have noticed, only the machine with the lower name reports it
		if inTime && reports {
			d.Hiccup = Hiccup{Length: p.silence, RideOut: span, Mutual: p.mutual}
		}
	}
	p.quiet = p.quiet && inTime && mayMeet && !moved && !d.Actions.Fence && !d.Facts.Withdrawn
	d.Facts.RidingOut = p.quiet
}
