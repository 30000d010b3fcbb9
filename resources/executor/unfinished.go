package executor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/resources"
)

// This file lets running operations outlive a change of the DC, and a planned restart of the daemon.

// Unfinished returns the accepted orders that have no result yet, without recurring operations.
func (e *Executor) Unfinished(ctx context.Context) ([]Order, error) {
	var orders []Order
	err := e.ask(ctx, func(m *machine, _ time.Time) {
		for _, j := range m.unfinished() {
			if j.Order.Key != "" {
				orders = append(orders, j.Order)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return orders, nil
}

// Occupation describes an unfinished operation that a daemon restart would disrupt, such as "the start of db"; "" if there is
// none.
func (e *Executor) Occupation() (what string) {
	e.callNow(func(m *machine) { what = m.occupation() })
	return what
}

// Retire prepares a restart of the daemon: orders are refused until Stay. It returns false, and does nothing, while
// Occupation names an operation.
func (e *Executor) Retire() bool {
	idle := true
	e.callNow(func(m *machine) {
		idle = m.occupation() == ""
		m.restarting = idle
	})
	return idle
}

// Stay cancels Retire, so that orders are accepted again.
func (e *Executor) Stay() { e.callNow(func(m *machine) { m.restarting = false }) }

// callNow runs do, which must not block, in Run's goroutine. It does nothing when Run has ended, since no operation
// runs then.
func (e *Executor) callNow(do func(*machine)) {
	_ = e.ask(context.Background(), func(m *machine, _ time.Time) { do(m) })
}

func (m *machine) occupation() string {
	for _, j := range m.unfinished() {
		if op := j.Order.Op; op.Action != resources.ActionMonitor && op.Agent.Class != resources.ClassStonith {
			return fmt.Sprintf("the %s of %s", op.Action, instanceID(op))
		}
	}
	if i := slices.IndexFunc(m.sorted, func(r *resource) bool { return r.mayArrive() && r.role != RoleStopped }); i >= 0 {
		return "the migration of " + m.sorted[i].id
	}
	return ""
}

// unfinished lists the running and the queued one-shot operations.
func (m *machine) unfinished() (jobs []jobRecord) {
	for _, r := range m.sorted {
		if r.current != nil {
			jobs = r.current.record(jobs)
		}
	}
	for _, j := range m.queue {
		jobs = j.record(jobs)
	}
	return jobs
}
