package lease

import (
	"fmt"
	"time"
)

// Timing has all times of the protocol. [Derive] computes them from detect-within; [Check] says whether they are
// safe and suit this machine. The letters are those of the formulas in DESIGN.md.
type Timing struct {
	DetectWithin      time.Duration // D: a node is lost this long after its last beat was received
	Beat              time.Duration // h: time between two beats of a node, and between two renewals of the DC lease
	Heartbeat         time.Duration // HB: raft's heartbeat, election and leader-lease timeouts
	Promise           time.Duration // P: after answering a leader, a voter helps no other candidate for this time
	DCLease           time.Duration // L: length of the DC lease, from when the DC sent the requests that a majority answered
	NodeLease         time.Duration // N: length of a node's lease, from when the node sent the beat that the DC answered
	FormerDC          time.Duration // F: this long after the election of a DC, the services of the DC before it have lost their lease
	CommitTimeout     time.Duration // CT: raft's idle commit notice
	Slot              time.Duration // in an election each candidate waits this much longer than the one before it
	Stall             time.Duration // a write to the disk that takes longer is a stall (rule D2)
	GiveUp            time.Duration // G, the give-up bound: this long after the end of a node's lease everything there is surely silent
	NoProgressTimeout time.Duration // W: a node that answers but does no work for this long gets no more leases
}

// Grain is ε: how late a timer of the daemon may fire on an idle machine.
const Grain = 5 * time.Millisecond

// Limits of detect-within. Below 100 ms no time is left for the delays of an ordinary machine; nobody wants to
// wait for more than a minute.
const (
	MinDetectWithin     = 100 * time.Millisecond
	MaxDetectWithin     = time.Minute
	DefaultDetectWithin = 350 * time.Millisecond
)

// proportionalUpTo is the detect-within up to which all times grow in proportion; see derive.
const proportionalUpTo = 500 * time.Millisecond

// GuardGiveUp is the give-up bound of a node that runs only what the kernel guard silences at the end of the lease, such as
// virtual IPs. It allows for a late guard and one late wake-up.
const GuardGiveUp = 30 * time.Millisecond

// guardGrain is how late the kernel guard itself may act: one jiffy of the slowest usual kernel (100 Hz).
const guardGrain = 10 * time.Millisecond

// The smallest Slot is minSlot or D/slotShare, whichever is longer. Machines with a long
// detect-within may also have longer delays.
const (
	minSlot   = 10 * time.Millisecond
	slotShare = 25
)

// Derive computes all times from detect-within; Slot and GiveUp get their smallest values. A lost DC must be replaced before the
// leases that it granted end, or every healthy node stops its services. So Heartbeat must be well below NodeLease (rule I12). It
// must also exceed the usual delays of a machine (I4, I6). Those do not grow with detect-within, so Heartbeat grows more slowly
// above proportionalUpTo.
func Derive(d time.Duration) (Timing, error) {
	if d < MinDetectWithin || d > MaxDetectWithin {
		return Timing{}, fmt.Errorf("detect-within %v is not valid: choose a value from %v to %v; the default is %v",
			d, MinDetectWithin, MaxDetectWithin, DefaultDetectWithin)
	}
	return derive(d), nil
}

func derive(d time.Duration) Timing {
	start := min(d, proportionalUpTo)
	p := (start*6 + (d-start)*3) / 10
	return Timing{
		DetectWithin:      d,
		Beat:              p / 6,
		Heartbeat:         p,
		Promise:           p,
		DCLease:           p*9/11 - Grain, // 9/11 is the inverse of Stretch
		NodeLease:         d * 8 / 10,
		FormerDC:          Stretch(d*8/10) - p,
		CommitTimeout:     min(50*time.Millisecond, d/10),
		Slot:              max(minSlot, d/slotShare),
		Stall:             d / 2,
		GiveUp:            GuardGiveUp,
		NoProgressTimeout: busyAllowance + 2*d,
	}
}

// busyAllowance is for how long a machine that is merely busy may take no log and answer no request: a few retransmissions of
// TCP, or a slow write to its disk.
const busyAllowance = 5 * time.Second

// DiskStallTimeout replaces the timeout NoProgressTimeout for a node whose disk stalls. A SAN may need that long to change paths.
const DiskStallTimeout = time.Minute

// Turn returns how long a candidate waits before an election if before others are ahead of it: one slot for each, and one in
// which a late leader can still be heard. The first candidate waits less if the election, which takes about a slot, would
// otherwise outlast the leases of healthy nodes.
func (t Timing) Turn(before int) time.Duration {
	if before > 0 {
		return t.Slot * time.Duration(1+before)
	}
	leaseLeft := t.NodeLease - t.Beat - t.Heartbeat
	return min(t.Slot, max(0, leaseLeft-t.Slot))
}

// CheckWithin is how long a check of a node may take; see [Health.BeginCheck].
func (t Timing) CheckWithin() time.Duration { return t.NoProgressTimeout / 2 }

// PromiseFor is how long a voter must be bound to a leader with a DC lease of the given length (rule I1). If the leader has the
// same detect-within as the voter, the result is the voter's own P; the added nanosecond makes up for rounding in Derive.
func PromiseFor(dcLease time.Duration) time.Duration { return Stretch(dcLease + Grain + 1) }

// LongestDCLease is the length of the DC lease with the longest detect-within.
func LongestDCLease() time.Duration { return derive(MaxDetectWithin).DCLease }

// Default is the timing of DefaultDetectWithin.
func Default() Timing { return derive(DefaultDetectWithin) }

// Fit makes Slot and GiveUp longer if the measurements need it; that never harms safety. A slot must be
// long enough for a refused candidacy, r + 2f + w. For the give-up bound see rule I8.
func (t Timing) Fit(m Measured) Timing {
	t.Slot = max(t.Slot, m.RTT+2*m.Fsync+m.WakeLag)
	t.GiveUp = max(t.GiveUp, guardGrain+m.WakeLag, m.Watchdog, m.Stops)
	return t
}
