package lease

import (
	"fmt"
	"time"
)

// This file computes all times of the lease protocol from one option, detect-within: how soon a dead node is noticed.
//
// A node renews its lease by sending beats to the DC, the raft leader that coordinates the cluster. The DC's own lease
// rests on the voters' promises to elect nobody else.

// Timing has all times of the protocol. [Derive] computes them; [Check] says whether they are safe and suit this
// machine. The letters are those of the formulas in DESIGN.md and in the output of "crm cluster timing".
type Timing struct {
	// DetectWithin (D) is how long after its last beat a node is missed.
	DetectWithin time.Duration
	// Beat (h) is the time between two beats of a node, and between two renewals of the DC lease.
	Beat time.Duration
	// Heartbeat (HB) is raft's heartbeat, election and leader-lease timeout.
	Heartbeat time.Duration
	// Promise (P) is for how long a voter helps no other candidate after it has answered a leader.
	Promise time.Duration
	// DCLease (L) is the length of the DC lease, from when the DC sent the requests that a majority answered.
	DCLease time.Duration
	// NodeLease (N) is the length of a node's lease, from when the node sent the beat that the DC answered.
	NodeLease time.Duration
	// FormerDC (F) is how long after an election the services of the previous DC may still have a lease.
	FormerDC time.Duration
	// CommitTimeout is how soon an idle raft leader tells its followers of a commit.
	CommitTimeout time.Duration
	// Slot is how much longer each candidate in an election waits than the one before it.
	Slot time.Duration
	// Stall is how long a write may take before the disk counts as stalled.
	Stall time.Duration
	// GiveUp (G), the give-up bound, is how long a node without a lease needs until its resources are surely silent.
	GiveUp time.Duration
	// NoProgressTimeout (W) is for how long a node may answer without doing any work. Then it gets no more leases.
	NoProgressTimeout time.Duration
}

// Limits of detect-within. Below 100 ms no time is left for the delays of an ordinary machine; nobody wants to
// wait for more than a minute.
const (
	MinDetectWithin     = 100 * time.Millisecond
	MaxDetectWithin     = time.Minute
	DefaultDetectWithin = 350 * time.Millisecond
)

// Grain (ε) is how late a timer of the daemon may fire on an idle machine.
const Grain = 5 * time.Millisecond

// The kernel guard is a firewall rule that blocks a node's virtual IPs when its lease ends, even if the daemon hangs.
const (
	// GuardGiveUp is the give-up bound of a node that runs only what the guard silences. It allows for a late guard and
	// one late wake-up.
	GuardGiveUp = 30 * time.Millisecond
	// guardGrain is how late the guard itself may act: one jiffy of the slowest usual kernel (100 Hz).
	guardGrain = 10 * time.Millisecond
)

// The smallest Slot is minSlot or detect-within/slotShare, whichever is longer. Machines with a long
// detect-within may also have longer delays.
const (
	minSlot   = 10 * time.Millisecond
	slotShare = 25
)

// busyAllowance is for how long a machine that is merely busy may take no log and answer no request: a few
// retransmissions of TCP, or a slow write to its disk.
const busyAllowance = 5 * time.Second

// DiskStallTimeout replaces NoProgressTimeout for a node whose disk stalls. A SAN may need that long to change paths.
const DiskStallTimeout = time.Minute

// Default is the timing of DefaultDetectWithin.
func Default() Timing { return derive(DefaultDetectWithin) }

// Derive computes all times from detect-within. Slot and GiveUp get their smallest values; see [Timing.Fit].
func Derive(detectWithin time.Duration) (Timing, error) {
	if detectWithin < MinDetectWithin || detectWithin > MaxDetectWithin {
		return Timing{}, fmt.Errorf("detect-within %v is not valid: choose a value from %v to %v; the default is %v",
			detectWithin, MinDetectWithin, MaxDetectWithin, DefaultDetectWithin)
	}
	return derive(detectWithin), nil
}

func derive(detectWithin time.Duration) Timing {
	heartbeat := heartbeatTimeout(detectWithin)
	promise := heartbeat               // a voter is free again when raft begins an election
	nodeLease := detectWithin * 8 / 10 // it ends before the node is missed, even on a slow clock
	return Timing{
		DetectWithin:      detectWithin,
		Beat:              heartbeat / 6,
		Heartbeat:         heartbeat,
		Promise:           promise,
		DCLease:           promise*9/11 - Grain, // it ends before the promises do; 9/11 is the inverse of Stretch
		NodeLease:         nodeLease,
		FormerDC:          Stretch(nodeLease) - promise, // the promises had run out before the election
		CommitTimeout:     min(50*time.Millisecond, detectWithin/10),
		Slot:              max(minSlot, detectWithin/slotShare),
		Stall:             detectWithin / 2,
		GiveUp:            GuardGiveUp,
		NoProgressTimeout: busyAllowance + 2*detectWithin,
	}
}

// proportionalUpTo is the detect-within up to which all times grow in proportion.
const proportionalUpTo = 500 * time.Millisecond

// heartbeatTimeout is 60 % of detect-within up to proportionalUpTo, plus 30 % of the rest.
//
// It must be well below a node's lease: a lost DC must be replaced before the leases that it granted end, or every
// healthy node stops its services (rule I12). It must also exceed the usual delays of a machine (rule I6). Those do not
// grow with detect-within, hence the smaller share of the rest.
func heartbeatTimeout(detectWithin time.Duration) time.Duration {
	first := min(detectWithin, proportionalUpTo)
	rest := detectWithin - first
	return (first*6 + rest*3) / 10
}

// Fit makes Slot and GiveUp longer if the measurements need it; that never harms safety. A slot must be long enough for
// a candidacy that is refused. The give-up bound must cover the way in which a lost node is silenced (rule I8).
func (t Timing) Fit(m Measured) Timing {
	t.Slot = max(t.Slot, m.RTT+2*m.Fsync+m.WakeLag)
	t.GiveUp = max(t.GiveUp, guardGrain+m.WakeLag, m.Watchdog, m.Stops)
	return t
}

// Turn returns how long a candidate waits before an election: one slot for each candidate ahead of it, and one in which
// a late leader can still be heard. The first candidate waits less if the election, which takes about a slot, would
// otherwise outlast the leases of healthy nodes.
func (t Timing) Turn(candidatesAhead int) time.Duration {
	if candidatesAhead > 0 {
		return t.Slot * time.Duration(1+candidatesAhead)
	}
	leaseLeft := t.NodeLease - t.Beat - t.Heartbeat
	return min(t.Slot, max(0, leaseLeft-t.Slot))
}

// CheckWithin is how long a test of the TCP connection to a node may take; see [Health.BeginCheck].
func (t Timing) CheckWithin() time.Duration { return t.NoProgressTimeout / 2 }

// PromiseFor is how long a voter must be bound to a leader, so that the promise outlasts a DC lease of the given length
// (rule I1). If the leader has the same detect-within as the voter, the result is the voter's own Timing.Promise; the
// added nanosecond makes up for rounding in Derive.
func PromiseFor(dcLease time.Duration) time.Duration {
	return Stretch(dcLease + Grain + time.Nanosecond)
}

// LongestDCLease is the length of the DC lease with the longest detect-within.
func LongestDCLease() time.Duration { return derive(MaxDetectWithin).DCLease }
