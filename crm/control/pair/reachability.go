package pair

import (
	"time"

	"systole/crm/lease"
)

// This file finds out whether clients could reach a machine while the two were apart. That decides which of two copies stays (rule P8).

// Reachability is a machine's own verdict on that. The numbers travel in pulses.
type Reachability uint8

// The verdicts.
const (
	Unrated Reachability = iota // by a release before 1.2.0
	Unreachable
	Reachable
)

// reachabilityMeter weighs the recent time on a working network against that without one, so the moment in which a network returns decides nothing.
type reachabilityMeter struct {
	balance  time.Duration
	received uint64
	traffic  countdown // the last packet counts as a sign of a network for this long
}

// update lets time pass. The verdict stands still once the two copies have noticed each other.
func (m *reachabilityMeter) update(elapsed time.Duration, s State, gaveUp bool, o Observation, t lease.Timing) Reachability {
	m.traffic.run(elapsed, m.received > 0 && o.Survey.Received > m.received, t.Patience)
	m.received = o.Survey.Received
	stoodStill := elapsed > t.DetectWithin
	switch {
	case !s.Secluded(), o.Settings.Takeover == Nothing:
		*m = reachabilityMeter{}
	case gaveUp:
		m.balance = -t.Patience
	case stoodStill:
		m.balance -= elapsed
	case o.Contact == InTouch, o.Survey.Claimed, !o.Survey.done():
	case m.connected(o.Survey):
		m.balance += elapsed
	default:
		m.balance -= elapsed
	}
	m.balance = max(-t.Patience, min(m.balance, t.Patience))
	if m.balance > 0 {
		return Reachable
	}
	return Unreachable
}

// connected goes by incoming packets only if there is no third host to ask.
func (m reachabilityMeter) connected(s Survey) bool {
	if s.TieBreaker == Unasked && s.Neighbour == Unasked {
		return !m.traffic.over()
	}
	return s.TieBreaker == Answered || s.Neighbour == Answered
}

// keepsItsCopy says whether this machine, and not its peer, keeps what runs on both.
func (n Names) keepsItsCopy(mine, theirs Heartbeat) bool {
	if theirs.Reachability == Unrated || theirs.Reachability == mine.Reachability {
		return n.heavier(mine.Weight, theirs.Weight)
	}
	return mine.Reachability == Reachable
}
