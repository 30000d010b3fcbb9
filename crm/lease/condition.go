package lease

import "time"

// This file tells the planner what the beats say about a node that is not missed yet (rule W6 in DESIGN.md).

// Condition is what speaks against starting something on a ready node.
type Condition struct {
	// Unleased says that its lease is ending. Within D it is missed, or gets leases again.
	Unleased bool
	// Stalled says that a write to its disk hangs.
	Stalled bool
}

// Condition is zero for a node that is not ready.
func (d *Detector) Condition(now time.Duration, node string) Condition {
	n := d.nodes[node]
	if n == nil || n.state != ready || n.gone || n.record.Restart > 0 {
		return Condition{}
	}
	ending := now-n.last > d.timing.NodeLease-2*d.timing.Beat
	return Condition{Unleased: ending || !d.isHeardBy(n.beat), Stalled: n.beat.Stalled}
}
