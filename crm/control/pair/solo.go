package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file lets a machine that serves without its peer survive a short network outage (rule P22). With
// two-node-takeover=everything it would stop its data resources as soon as no tie-breaker (a third host) answers its
// pings. Instead it gets a grace period, the ride-out, which counts from the last answered ping.

// Ping is the newest ping that a tie-breaker has answered. The zero value is none.
type Ping struct {
	Answered bool
	Age      time.Duration // since it was sent
}

// PingEvery is the interval of those pings. The ride-out is shorter by up to twice as much.
func PingEvery(t lease.Timing) time.Duration { return min(t.DetectWithin, time.Second) / 2 }

// soloRideOut is the ride-out of a machine whose peer is out. Call update at each step, and then read active.
type soloRideOut struct {
	answeredFor time.Duration // for how long the pings have been answered without a gap
	left        countdown     // the remaining ride-out
	active      bool          // the machine may keep its data
}

// update advances by one step.
func (r *soloRideOut) update(elapsed time.Duration, was State, o Observation, f Facts, t lease.Timing) {
	rideOut := min(o.Promise.RideOut.Span, o.PeerPromise.RideOut.Span)
	if rideOut == 0 || !was.needsSoloRideOut(f) {
		*r = soloRideOut{}
		return
	}
	// Answers renew the ride-out only after they have lasted so long that a living peer has probed the network, has
	// found this machine's addresses in use, and so has restarted its wait for the data.
	timeToBeNoticed := t.DetectWithin + 2*PingEvery(t)
	connected := o.Ping.Answered && o.Ping.Age <= 2*PingEvery(t) && f.peerIsOut()
	r.answeredFor = min(r.answeredFor+elapsed, timeToBeNoticed)
	if !connected {
		r.answeredFor = 0
	}
	renews := r.answeredFor == timeToBeNoticed
	r.left.run(elapsed, renews, t.DetectWithin+rideOut-o.Ping.Age)
	awaitsRenewal := r.active && connected // the network has returned in time
	r.active = r.left.running() || awaitsRenewal
}

// needsSoloRideOut reports whether the machine would give its data up for want of a tie-breaker.
func (s State) needsSoloRideOut(f Facts) bool {
	return f.Takeover == Everything && s.Apart() && !s.givesUp()
}
