package lease

import "time"

// This file gives the DC an early warning about a node that is not lost yet, so that it starts nothing there (rule W6).

// Condition has the reasons not to start a resource on a node that is otherwise ready.
type Condition struct {
	Unleased bool // its lease is about to end, or it does not hear the DC
	Stalled  bool // a write to its disk hangs
}

// Condition returns the condition of a node. It is zero for a node that is not ready.
func (d *Detector) Condition(now time.Duration, node string) Condition {
	n := d.nodes[node]
	if n == nil || n.state != ready || n.gone || n.record.Restart > 0 {
		return Condition{}
	}
	ending := now-n.last > d.timing.NodeLease-2*d.timing.Beat
	return Condition{Unleased: ending || !d.isHeardBy(n.beat), Stalled: n.beat.Stalled}
}
