package pair

import (
	"time"

	"systole/crm/lease"
)

// This file has the waits of the option ride-out, except for that before the turns (rules P17 and P18).

// missedAfter is the silence that ends the contact.
func (o Observation) missedAfter(t lease.Timing) time.Duration {
	return max(t.DetectWithin, lease.Stretch(o.PeerPromise.Restart))
}

// peerMayCount is [Facts.PeerMayCount]. The peer's new daemon cannot know for how long this machine honours the grant.
func (o Observation) peerMayCount() bool {
	tieBreakerWorks := len(o.Settings.TieBreakers) > 0 && !o.PeerHeartbeat.NoTieBreaker
	return o.Excused && o.Settings.Takeover == Everything && tieBreakerWorks
}

// ownRideOutLeft is how much longer a machine that gives up may keep what is not quick. Its own record may not have reached the peer.
func (o Observation) ownRideOutLeft(t lease.Timing) time.Duration {
	span := min(o.Promise.RideOut.Span, o.PeerHeartbeat.RideOut)
	if span == 0 {
		return 0
	}
	return max(0, t.DetectWithin+span-o.EchoAge)
}

// peerRideOut is how long a machine that takes leaves the peer what is not quick.
func (o Observation) peerRideOut() time.Duration {
	return lease.Stretch(max(o.PeerPromise.RideOut.Span, o.Promise.RideOut.Span))
}

// RideOutCap ends the ride-out of the held lease early, because the peer may be counting already.
type RideOutCap struct {
	Set bool
	In  time.Duration
}

// rideOutCap applies to a machine that gives up its data, or has yet to find out whether it must.
func (s State) rideOutCap(solo soloRideOut, o Observation, t lease.Timing) RideOutCap {
	missed := o.EchoAge > o.missedAfter(t) || o.peerMayCount()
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

// diskStall is a time in which writes hang on either machine.
type diskStall struct {
	recovery countdown // the log may need this long to work again
	lasted   time.Duration
}

// tolerated says whether a stall explains why the two cannot share a log.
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
