package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file lets a machine that serves without its peer survive a short network outage (rule P22). With
// two-node-takeover=everything it would stop its data resources as soon as no tie-breaker (a third host) answers its
// pings. Instead it gets a grace period, the ride-out, which counts from the last answered ping:
//
//	pings are answered | outage, shorter than the ride-out | answered again for a while | the ride-out is whole again
//	pings are answered | outage, as long as the ride-out   | the machine stops its data

// Ping is the newest ping that a tie-breaker has answered. The zero value is none.
type Ping struct {
	Answered bool
	Age      time.Duration // since it was sent
}

// PingEvery is the interval of those pings. The last answered one may be two intervals old when an outage begins, and
// that much of the ride-out is then already used.
func PingEvery(t lease.Timing) time.Duration { return min(t.DetectWithin, time.Second) / 2 }

// soloRideOut is the ride-out of a machine that serves without its peer. Call update at each step, and then read
// active.
type soloRideOut struct {
	answeredFor time.Duration // for how long the pings have been answered without a gap
	left        countdown     // the remaining ride-out
	active      bool          // the machine may keep its data
}

// update advances by one step. was is the machine's state before the step.
func (r *soloRideOut) update(elapsed time.Duration, was State, o Observation, f Facts, t lease.Timing) {
	rideOut := min(o.Promise.RideOut.Span, o.PeerPromise.RideOut.Span) // the shorter of the two machines' settings
	if rideOut == 0 || !was.needsSoloRideOut(f) {
		*r = soloRideOut{}
		return
	}
	hasNetwork := o.Ping.Answered && o.Ping.Age <= 2*PingEvery(t)
	// A peer that is heard to work may be about to take over, so the answers count only while it is out of action.
	answersCount := hasNetwork && f.peerIsSilentOrIsolated()

	// A silent peer may be alive. It takes the data once this machine's virtual IPs have not answered its probes for a
	// whole ride-out, and begins that wait again at each answer. It could miss a brief return of the network, so the
	// ride-out here is renewed only when the network has worked for a whole round of its probes.
	timeToBeNoticed := t.DetectWithin + 2*PingEvery(t)
	r.answeredFor = min(r.answeredFor+elapsed, timeToBeNoticed)
	if !answersCount {
		r.answeredFor = 0
	}
	renews := r.answeredFor == timeToBeNoticed
	leftSincePing := t.DetectWithin + rideOut - o.Ping.Age // the peer needs DetectWithin to notice an outage
	r.left.advanceOrRestart(elapsed, renews, leftSincePing)

	// If the network returns at the last moment, the time may run out before it is renewed. The machine then keeps its
	// data for as long as the answers go on. A ride-out that has ended comes back only by a renewal.
	awaitsRenewal := r.active && answersCount
	r.active = r.left.running() || awaitsRenewal
}

// needsSoloRideOut reports whether the machine would give its data up for want of a tie-breaker: the peer may take
// data, the two are apart, and this one has not given it up yet.
func (s State) needsSoloRideOut(f Facts) bool {
	return f.Takeover == Everything && s.Apart() && !s.givesUp()
}
