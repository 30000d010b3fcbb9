package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file has a pair's timers for the option ride-out: the grace period in which a silent peer or a hanging disk may
// recover before costly resources move (rules P17 and P18). Quick resources, such as a lone virtual IP, do not wait.

// contactTimeout returns how long the peer may be silent before contact counts as lost.
func (o Observation) contactTimeout(t lease.Timing) time.Duration {
	return max(t.DetectWithin, lease.Stretch(o.PeerPromise.Restart))
}

// peerMayBeCountingDown reports whether a peer that has announced a daemon restart may already be counting down to a takeover of
// data. This machine excuses the peer's silence for a while, but the peer's new daemon cannot know for how long.
func (o Observation) peerMayBeCountingDown() bool {
	tieBreakerWorks := len(o.Settings.TieBreakers) > 0 && !o.PeerHeartbeat.NoTieBreaker
	return o.InTouchByGrant && o.Settings.Takeover == Everything && tieBreakerWorks
}

// ownRideOutLeft returns how much longer a machine that must give up its resources may keep the costly ones. It uses the shorter
// of the two machines' ride-outs, because the peer may not have learned this machine's yet.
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

// RideOutCap, if Set, ends the ride-out of the daemon's own lease after In, because the peer's timer may be running.
type RideOutCap struct {
	Set bool
	In  time.Duration
}

// rideOutCap returns the cap of a machine that gives up its data, or has yet to find out whether it must.
func (s State) rideOutCap(solo soloRideOut, o Observation, t lease.Timing) RideOutCap {
	missed := o.EchoAge > o.contactTimeout(t) || o.peerMayBeCountingDown()
	undecided := missed && !o.Survey.done()
	in := o.ownRideOutLeft(t)
	switch {
	case o.Settings.Takeover != Everything:
		return RideOutCap{}
	case s.givesUp(), undecided:
	case solo.active:
		in = max(in, time.Duration(solo.left))
	default:
		return RideOutCap{}
	}
	return RideOutCap{Set: true, In: in}
}

// diskStall tracks a period in which writes hang on either machine.
type diskStall struct {
	recovery countdown // the log may need this long to work again
	lasted   time.Duration
}

// tolerated advances by one step, and reports whether the log is stuck because of a hanging disk that may still recover.
func (s *diskStall) tolerated(elapsed time.Duration, logWorks bool, o Observation, t lease.Timing) bool {
	hangs := o.eitherDiskHangs(t)
	s.recovery.run(elapsed, hangs, t.Patience)
	s.lasted += elapsed
	if s.recovery.over() || (logWorks && !hangs) {
		*s = diskStall{}
		return false
	}
	return o.Contact == InTouch && o.Order.RideOut > 0 && s.lasted < lease.StallPatience
}

func (o Observation) diskHangs(t lease.Timing) bool { return o.WriteAge > t.Stall }

func (o Observation) eitherDiskHangs(t lease.Timing) bool {
	return o.Contact == InTouch && (o.diskHangs(t) || o.PeerHeartbeat.DiskHangs)
}
