package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file has a pair's timers for the option ride-out: the grace period in which a silent peer or a hanging disk may
// recover before costly resources move (rules P17 and P18). Quick resources, such as a lone virtual IP, do not wait.
// Each machine's ride-out is part of its promise: a record in the shared log, by which the other machine times its
// wait.

// contactTimeout returns how long the peer may be silent before contact counts as lost. That is longer if it has
// announced a restart of its daemon. Here and below, lease.Stretch adds a margin for clock drift.
func (o Observation) contactTimeout(t lease.Timing) time.Duration {
	return max(t.DetectWithin, lease.Stretch(o.PeerPromise.Restart))
}

// peerMayBeCountingDown reports whether a peer that has announced a daemon restart may already be counting down to a
// takeover of data. This machine excuses the peer's silence for a while, but the peer's new daemon cannot know for how
// long.
func (o Observation) peerMayBeCountingDown() bool {
	// Without a third host to ping, this machine could not find out that it is cut off.
	tieBreakerWorks := len(o.Settings.TieBreakers) > 0 && !o.PeerHeartbeat.NoTieBreaker
	return o.InTouchByGrant && o.Settings.Takeover == Everything && tieBreakerWorks
}

// ownRideOutLeft returns how much longer a machine that must give up its resources may keep the costly ones. It uses
// the shorter of the two machines' ride-outs, because the peer may not have learned this machine's yet. It counts from
// the last heartbeat that the peer has echoed, because the peer's wait began after that.
func (o Observation) ownRideOutLeft(t lease.Timing) time.Duration {
	span := min(o.Promise.RideOut.Span, o.PeerHeartbeat.RideOut)
	if span == 0 {
		return 0
	}
	return max(0, t.DetectWithin+span-o.EchoAge)
}

// peerRideOut returns how long a machine waits before it takes the peer's resources that are not quick.
func (o Observation) peerRideOut() time.Duration {
	return lease.Stretch(max(o.PeerPromise.RideOut.Span, o.Promise.RideOut.Span))
}

// RideOutCap shortens the ride-out that applies if the daemon dies. The peer's timer may already be running, so the
// resources must not get a whole new grace period then.
type RideOutCap struct {
	Set bool          // false for no cap
	In  time.Duration // the ride-out ends this long from now
}

// rideOutCap returns the cap of a machine that gives up its data, or may have to.
func (s State) rideOutCap(solo soloRideOut, o Observation, t lease.Timing) RideOutCap {
	peerMayMissUs := o.EchoAge > o.contactTimeout(t) || o.peerMayBeCountingDown()
	mayBeCutOff := peerMayMissUs && !o.Survey.done() // the network has not been probed yet
	switch {
	case o.Settings.Takeover != Everything: // the peer takes no data
		return RideOutCap{}
	case s.givesUp(), mayBeCutOff:
		return RideOutCap{Set: true, In: o.ownRideOutLeft(t)}
	case solo.active: // it serves without its peer, and has a ride-out that counts from its last answered ping
		return RideOutCap{Set: true, In: max(o.ownRideOutLeft(t), time.Duration(solo.left))}
	}
	return RideOutCap{}
}

// diskStall tracks a period in which writes hang on either machine.
type diskStall struct {
	recovery countdown // runs while a write hangs, and while the log may need to work again
	lasted   time.Duration
}

// tolerated advances by one step, and reports whether the log is stuck because of a hanging disk that may still
// recover.
func (s *diskStall) tolerated(elapsed time.Duration, logWorks bool, o Observation, t lease.Timing) bool {
	hangs := o.eitherDiskHangs(t)
	s.recovery.run(elapsed, hangs, t.NoProgressTimeout)
	s.lasted += elapsed
	hasRecovered := logWorks && !hangs
	if hasRecovered || s.recovery.over() {
		*s = diskStall{}
		return false
	}
	hasRideOut := o.Order.RideOut > 0
	return o.Contact == InTouch && hasRideOut && s.lasted < lease.DiskStallTimeout
}

func (o Observation) diskHangs(t lease.Timing) bool { return o.WriteAge > t.Stall }

func (o Observation) eitherDiskHangs(t lease.Timing) bool {
	if o.Contact != InTouch {
		return false
	}
	return o.diskHangs(t) || o.PeerHeartbeat.DiskHangs
}
