package lease

import "time"

// This file gives the DC (the cluster's coordinator) an early warning about a node that is not lost yet. The DC plans
// no start on a node that is about to lose its lease, and avoids one whose disk stalls (rule W6 in DESIGN.md).

// Condition has the reasons not to start a resource on a node that is otherwise ready.
type Condition struct {
	Unleased bool // its lease is about to end, or it does not hear the DC
	Stalled  bool // a write to its disk hangs
}

// Condition returns the condition of a node. It is zero for a node that is not ready.
func (d *Detector) Condition(now time.Duration, node string) Condition {
	n := d.nodes[node]
	if n == nil || n.state != ready || n.gone { // gone: recorded as having left, or as proved silent
		return Condition{}
	}
	if n.committed.Restart > 0 { // it has a longer lease while it restarts its daemon, so silence is expected
		return Condition{}
	}
	leaseLeft := d.timing.NodeLease - (now - n.aliveAt) // its lease began about when its last request came
	leaseEndsSoon := leaseLeft < 2*d.timing.Beat        // Beat is the time between two such requests
	return Condition{Unleased: leaseEndsSoon || !d.isHeardBy(n.beat), Stalled: n.beat.Stalled}
}
