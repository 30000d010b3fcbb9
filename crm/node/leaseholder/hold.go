package leaseholder

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file lets the daemon of a two-node cluster hold the permit, its right to run resources: the daemon extends the
// permit by itself, without a lease from a leader.
//
// Such a machine promises the policy (no-quorum-policy) "ignore", so the end of its lease stops nothing. But if its
// peer may take over without fencing, a daemon that hangs or dies must not leave services behind. So the daemon keeps
// extending the hold, and when that runs out, everything stops except for the spared resources: those that the peer may
// not take.

// Hold extends the permit until span from now. A span of 0 ends the hold.
func (p *Permit) Hold(span time.Duration) {
	p.changeUnlessSettling(func() {
		p.heldUntil = 0
		if span > 0 {
			p.heldUntil = p.cfg.Clock() + span
		}
	})
}

// Held reports whether [Permit.Hold] is in effect, perhaps from an earlier run of the daemon.
func (p *Permit) Held() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heldUntil > 0
}

// Spare sets the resources that keep running when the hold runs out. It has no effect once that has happened.
func (p *Permit) Spare(spared lease.Spared) {
	p.changeUnlessSettling(func() {
		if !p.expired() {
			p.spared = spared
		}
	})
}

// Spared returns what the end of the permit would leave running now.
func (p *Permit) Spared() lease.Spared { return p.snapshot().spared }

// CapRideOut makes the ride-out, the grace period after the hold, end by the given time. It does not shorten the hold
// itself. A time of 0 removes the cap.
func (p *Permit) CapRideOut(at time.Duration) { p.changeUnlessSettling(func() { p.rideOutCap = at }) }

// withHold returns the state of a held permit, given that of its lease. The caller holds p.mu.
func (p *Permit) withHold(s permitState) permitState {
	// The hold turns "ignore" into "stop when the hold runs out". Any other policy stays as it is: a leader may rely on
	// it, so the hold must neither put it off nor spare anything from it.
	if s.policy == lease.PolicyIgnore {
		s.end = max(s.end, p.heldUntil)
		s.policy = lease.PolicyStop
		s.spared = p.spared
	}
	if p.rideOutCap > 0 {
		longest := max(p.rideOutCap-s.end, lease.Grain) // a few ms at least; 0 would mean no ride-out at all
		s.rideOut.Span = min(s.rideOut.Span, longest)
	}
	return s
}
