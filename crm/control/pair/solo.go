package pair

import (
	"time"

	"systole/crm/lease"
)

// This file gives a ride-out to a machine that serves without its peer (rule P22). No pulse is echoed then, so it counts from the tie-breaker's answers.

// Ping is the newest one that a tie-breaker has answered. The zero value is none.
type Ping struct {
	Answered bool
	// Age counts from its sending.
	Age time.Duration
}

// PingEvery is the interval of those pings. The ride-out is shorter by up to twice as much.
func PingEvery(t lease.Timing) time.Duration { return min(t.DetectWithin, time.Second) / 2 }

// soloRideOut is the ride-out of a machine whose peer is out. Call follow at each step, and then read holds.
type soloRideOut struct {
	steady time.Duration // for how long the pings have been answered without a gap
	left   countdown     // of the ride-out
	active bool
}

// update lets time pass. Answers renew the ride-out only once they have lasted for so long that a living peer has found the addresses in use.
// A machine whose network has returned in time may wait for that.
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

// needsSoloRideOut says whether the machine would give its data up for want of a tie-breaker.
func (s State) needsSoloRideOut(f Facts) bool {
	return f.Takeover == Everything && s.Apart() && !s.givesUp()
}
