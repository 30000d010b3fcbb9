package pair

import (
	"time"

	"systole/crm/lease"
)

// This file is for a machine that is in touch again while it still stops its resources, because its held lease has ended (rule P19).

// Stops is how far a machine has got with that. The numbers travel in pulses.
type Stops uint8

// The stages.
const (
	NoStops Stops = iota
	Stopping
	StopFailed
)

// stops does not count the wait for the results to reach the log, which needs the peer. Release 1.0.0 does not know the rule.
func (o Observation) stops() Stops {
	switch {
	case !o.MustSettle, !o.Held, o.PeerHeartbeat.Legacy:
		return NoStops
	case o.StopFailed:
		return StopFailed
	case o.Unspared:
		return Stopping
	}
	return NoStops
}

// peerStops is a time in which the peer reports stops.
type peerStops struct {
	lasted  time.Duration
	meeting countdown // the two may need this long to meet afterwards
}

// tolerated says whether stops in good order explain why the two do not share a log. One that hangs usually fails by its own timeout.
// The give-up bound alone would be too short, because it leaves out harmless resources.
func (s *peerStops) tolerated(elapsed time.Duration, o Observation, t lease.Timing) bool {
	reported := o.Contact == InTouch && o.PeerHeartbeat.Stops != NoStops
	s.meeting.run(elapsed, reported, t.Patience)
	s.lasted += elapsed
	if !reported {
		s.lasted = 0
	}
	late := s.lasted > max(o.PeerPromise.GiveUp+t.Patience, lease.StallPatience)
	return o.Contact == InTouch && !s.meeting.over() && !late && o.PeerHeartbeat.Stops != StopFailed
}
