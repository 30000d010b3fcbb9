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
	peerIsExcused := o.InTouchByGrant // it is silent, and counts as in touch only because of its announcement
	// Without a third host to ping, this machine could not find out that it is cut off.
	tieBreakerWorks := len(o.Settings.TieBreakers) > 0 && !o.PeerHeartbeat.NoTieBreaker
	return peerIsExcused && o.Settings.Takeover == Everything && tieBreakerWorks
}

// ownRideOutLeft returns how much longer a machine that must give up its resources may keep the costly ones. It must be
// done before the peer's wait ends. So it uses the shorter of the two ride-outs, because the peer may not have learned
// this machine's yet, and it counts from the last heartbeat that the peer has echoed (confirmed):
//
//	this machine  sends it | DetectWithin | shorter ride-out | gives up
//	the peer        hears it | DetectWithin | longer ride-out, stretched | takes over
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
	peerMayMissUs := o.EchoAge > o.contactTimeout(t) || o.peerMayBeCountingDown() // it may have begun its wait
	mayBeCutOff := peerMayMissUs && !o.Survey.done()                              // the network has not been probed yet
	switch {
	case o.Settings.Takeover != Everything: // the peer takes no data
		return RideOutCap{}
	case s.givesUp(), mayBeCutOff: // it has lost its network or has yielded to the peer, or may be about to
		return RideOutCap{Set: true, In: o.ownRideOutLeft(t)}
	case solo.active: // it serves without its peer, and has a ride-out that counts from its last answered ping
		return RideOutCap{Set: true, In: max(o.ownRideOutLeft(t), time.Duration(solo.left))}
	}
	return RideOutCap{}
}

// diskStall tracks a period in which writes hang on either machine.
type diskStall struct {
	recovery countdown     // runs while a write hangs, and while the log may need to work again
	lasted   time.Duration // the time since the first write hung
}

// update advances by one step, and reports whether the two should keep waiting for a hanging disk, instead of parting
// because the log is stuck. Without a ride-out they never wait.
func (s *diskStall) update(elapsed time.Duration, logWorks bool, o Observation, t lease.Timing) bool {
	hangs := o.eitherDiskHangs(t)
	s.recovery.advanceOrRestart(elapsed, hangs, t.NoProgressTimeout)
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
