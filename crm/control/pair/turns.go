package pair

import (
	"iter"
	"time"

	"systole/crm/consensus/lease"
)

// This file is the timetable by which two machines take turns to fence (switch off) each other (rule P13). Both compute
// the same one, and it never gives a moment to both. With a delay of 6 s:
//
//	time in s       0       2       4       6       8       10      12
//	first machine   |opening|       |killed |
//	second machine                          |opening|       |killed |
//
// An attempt may begin only in the opening. Its agent is killed before the turn ends, so that a command which it has
// sent takes effect in time. Two turns are a round, and the rounds form a cycle. A phase is a time within that cycle.

// turns are the times of the first round, in which each machine has one turn. The turns of later rounds are longer,
// until a device has its whole timeout. Then the cycle begins again.
type turns struct {
	ownLength, peerLength time.Duration // the length of this machine's turn, and of the peer's
	opening               time.Duration // the length of a turn's opening, and of its last part
	timeout               time.Duration // the longest that a fence device may need
}

func (s Settings) turns(t lease.Timing) turns {
	delay := max(s.Delay, time.Second, t.Heartbeat) // long enough that a step of the machine falls into each opening
	return turns{
		ownLength:  delay + s.DeviceDelay,
		peerLength: delay + s.PeerDeviceDelay,
		opening:    delay / 3,
		timeout:    s.DeviceTimeout,
	}
}

func (t turns) round() time.Duration { return t.ownLength + t.peerLength }

// extensions yields the extra length of both turns in each round: 0, 1, 3, 7… times the first round. Both machines must
// use the same. Example: with turns of 6 s, an agent gets 4 s, 16 s, 40 s and 88 s. If the device's timeout is 60 s,
// the cycle ends there.
func (t turns) extensions() iter.Seq[time.Duration] {
	agentTime := min(t.ownLength, t.peerLength) - t.opening
	return func(yield func(time.Duration) bool) {
		extra := time.Duration(0)
		for yield(extra) {
			if fitsDevice := agentTime+extra >= min(t.timeout, horizon); fitsDevice { // horizon is a day
				return
			}
			extra = 2*extra + t.round()
		}
	}
}

// cycle returns the length of all rounds together.
func (t turns) cycle() (sum time.Duration) {
	for extra := range t.extensions() {
		sum += t.round() + 2*extra
	}
	return sum
}

// shifted returns the phase in a timetable that begins later, by the given time. That is phase - by, wrapped around so
// that it is never negative.
func (t turns) shifted(phase, by time.Duration) time.Duration {
	return (phase + t.cycle() - by%t.cycle()) % t.cycle()
}

// mayBegin reports whether a phase is in this machine's opening, counting as if all rounds were like the first. A
// longer turn thus has several openings. The caller must also check remainingInTurn.
func (t turns) mayBegin(phase time.Duration, o Order) bool {
	phase %= t.round()
	if !o.GoesFirst {
		phase -= t.peerLength // now relative to the beginning of this machine's turn
	}
	return 0 <= phase && phase < t.opening
}

// remainingInTurn returns how much longer this machine's fence agents may run at a phase; 0 outside its turns.
func (t turns) remainingInTurn(phase time.Duration, o Order) time.Duration {
	for extra := range t.extensions() {
		begins := t.peerLength + extra
		if o.GoesFirst {
			begins = 0
		}
		ends := begins + t.ownLength + extra - t.opening
		if begins <= phase && phase < ends {
			return ends - phase
		}
		phase -= t.round() + 2*extra // now relative to the next round
	}
	return 0
}

// remainingBeforeFirstTurn returns for how long an attempt may run that begins untilFirst before the first turn.
// The first machine's early attempt may run on into its turn; the second's must have ended by then (rule P16).
func (t turns) remainingBeforeFirstTurn(untilFirst time.Duration, o Order) time.Duration {
	if o.GoesFirst {
		return untilFirst + t.remainingInTurn(0, o)
	}
	return max(0, untilFirst-t.opening)
}

// withoutExtensions returns the timetable in which all rounds are like the first.
func (t turns) withoutExtensions() turns {
	t.timeout = 0 // every device then fits the first round
	return t
}
