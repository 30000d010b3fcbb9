package pair

import (
	"time"

	"systole/crm/lease"
)

// This file decides what people hear of a parting: one event for a hiccup, and alerts for anything more. No other decision depends on it.

// Hiccup is a loss of contact that has ended within the ride-out.
type Hiccup struct {
	Length, RideOut time.Duration
	// Mutual says that the peer has noticed it too. One that has stood still has not.
	Mutual bool
}

// parting is what a machine remembers from when it was last together.
type parting struct {
	lasted, silence time.Duration
	mutual          bool
	// quiet says that this machine has alerted nobody, peerAlerted that the peer has.
	quiet, peerAlerted bool
}

// update fills in Facts.RidingOut, Facts.Unnoticed and Decision.Hiccup. moved says that a quick resource has.
func (p *parting) update(elapsed time.Duration, was State, moved bool, o Observation, d *Decision, t lease.Timing) {
	span := o.Order.RideOut
	if !was.Secluded() {
		*p = parting{quiet: was == Together && d.State.Secluded() && !d.Facts.Stuck}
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
		d.Facts.Unnoticed = p.quiet && !p.peerAlerted
		reports := o.lower() || !p.mutual
		if inTime && reports {
			d.Hiccup = Hiccup{Length: p.silence, RideOut: span, Mutual: p.mutual}
		}
	}
	p.quiet = p.quiet && inTime && mayMeet && !moved && !d.Actions.Fence && !d.Facts.Withdrawn
	d.Facts.RidingOut = p.quiet
}
