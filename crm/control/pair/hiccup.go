package pair

import (
	"time"

	"systole/crm/lease"
)

// This file decides how a loss of contact is reported: as one event if it ends within the ride-out and nothing has moved,
// and otherwise by alerts. No other decision depends on it.

// Hiccup is a loss of contact that has ended within the ride-out.
type Hiccup struct {
	Length, RideOut time.Duration
	Mutual          bool // the peer has noticed it too; one that was paused has not
}

// parting tracks the time since the two were last together.
type parting struct {
	lasted, silence    time.Duration // the time since then, and the part of it without contact
	mutual             bool          // the peer has been heard on a branch too
	quiet, peerAlerted bool          // this machine has raised no alert; the peer has raised one
}

// update sets Facts.RidingOut, Facts.Unnoticed and Decision.Hiccup. moved is true if a resource has changed machines.
func (p *parting) update(elapsed time.Duration, was State, moved bool, o Observation, d *Decision, t lease.Timing) {
	span := o.Order.RideOut
	if !was.Disconnected() {
		*p = parting{quiet: was == Together && d.State.Disconnected() && !d.Facts.Stuck}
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
