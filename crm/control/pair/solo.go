package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file lets a machine that serves without its peer survive a short network outage (rule P22). With
// two-node-takeover=everything it would stop its data resources as soon as no tie-breaker (a third host) answers its pings.
// Instead it gets a grace period, the ride-out, which counts from the last answered ping.

// Ping is the newest ping that a tie-breaker has answered. The zero value is none.
type Ping struct {
	Answered bool
	Age      time.Duration // since it was sent
}

// PingEvery is the interval of those pings. The ride-out is shorter by up to twice as much.
func PingEvery(t lease.Timing) time.Duration { return min(t.DetectWithin, time.Second) / 2 }

// soloRideOut is the ride-out of a machine whose peer is out. Call update at each step, and then read active.
type soloRideOut struct {
	steady time.Duration // for how long the pings have been answered without a gap
	left   countdown     // the remaining ride-out
	active bool          // the machine may keep its data
}

// update advances by one step. The ride-out is renewed only after the pings have been answered for long enough that a living peer
// has seen our addresses in use. If the network returns in time, the ride-out stays active until that renewal.
func (r *soloRideOut) update(elapsed time.Duration, was State, o Observation, f Facts, t lease.Timing) {
	span := min(o.Promise.RideOut.Span, o.PeerPromise.RideOut.Span)
	if span == 0 || !was.needsSoloRideOut(f) {
		*r = soloRideOut{}
		return
	}
	surveyed := t.DetectWithin + 2*PingEvery(t)
	connected := o.Ping.Answered && o.Ping.Age <= 2*PingEvery(t) && f.peerIsOut()
	r.steady = min(r.steady+elapsed, surveyed)
	if !connected {
		r.steady = 0
	}
	r.left.run(elapsed, r.steady == surveyed, t.DetectWithin+span-o.Ping.Age)
	r.active = !r.left.over() || (r.active && connected)
}

// needsSoloRideOut reports whether the machine would give its data up for want of a tie-breaker.
func (s State) needsSoloRideOut(f Facts) bool {
	return f.Takeover == Everything && s.Apart() && !s.givesUp()
}
