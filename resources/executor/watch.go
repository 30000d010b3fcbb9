package executor

import (
	"cmp"
	"slices"
	"time"

	"systole/resources"
)

// This file lets agents report a failure before the next monitor is due; see resources.Watcher.

// watchPause is the pause after a false alarm: a watch has reported something, but the monitor has found the resource
// running. It keeps a wrong agent from running its monitor all the time.
const watchPause = 500 * time.Millisecond

// watched reports whether a resource should be watched: it runs, has a monitor, and no watchPause is in effect. It clears an
// expired one.
func (m *machine) watched(r *resource, now time.Time) bool {
	if !r.watchAfter.IsZero() && !r.watchAfter.After(now) {
		r.watchAfter = time.Time{}
	}
	return m.policy == nil && r.role >= RoleStarted && len(r.monitors) > 0 && !r.noticed && r.watchAfter.IsZero()
}

// watchOp returns the operation that a watch gets: the monitor with the shortest interval.
func (r *resource) watchOp() resources.Op {
	fastest := slices.MinFunc(r.monitors, func(a, b *monitor) int { return cmp.Compare(a.order.Op.Interval, b.order.Op.Interval) })
	return r.asRun(Order{Op: fastest.order.Op})
}

// notice makes the recurring monitors of a resource run at once.
func (m *machine) notice(id string, now time.Time) {
	r := m.resources[id]
	if r == nil || len(r.monitors) == 0 {
		return
	}
	r.noticed = true
	r.watchAfter = now.Add(watchPause)
	for _, mon := range r.monitors {
		if mon.job != nil && !mon.job.began.IsZero() {
			mon.again = true
		} else {
			mon.due = now
		}
	}
}
