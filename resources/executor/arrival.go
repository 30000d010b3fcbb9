package executor

import (
	"cmp"
	"context"
	"time"

	"systole/resources"
)

// This file prepares the target node of a live migration. Only the source knows when the resource arrives, so it announces
// the migration first. From then on, every stop or monitor here uses the parameters that the resource runs with.

// Expect notes that a live migration to this node is about to begin. The order is the source's migrate_to, with the
// parameters that the resource runs with. Expect refuses for the same reasons as a migrate_from. It may be called again
// with the same order.
func (e *Executor) Expect(ctx context.Context, o Order) error {
	var refused error
	err := e.ask(ctx, func(m *machine, now time.Time) { refused = m.expect(o, e.leased(), now) })
	return cmp.Or(err, refused)
}

// expect implements [Executor.Expect].
func (m *machine) expect(o Order, leased bool, now time.Time) error {
	if err := o.check(); err != nil {
		return err
	}
	if err := m.may(resources.ActionMigrateFrom, leased); err != nil {
		return err
	}
	id := instanceID(o.Op)
	if r := m.resources[id]; r != nil && (r.current != nil || m.waiting(r)) {
		return ErrBusy
	} else if r != nil && r.seq > 0 && r.differs(o) { // seq > 0: it was started or found here
		return ErrOccupied
	}
	r := m.resource(id, o.Op)
	m.touch(r)
	r.stopTimeout = cmp.Or(o.StopTimeout, r.stopTimeout)
	if r.seq == 0 {
		m.seq++
		r.runState = runState{op: o.Op, role: RoleUnknown, seq: m.seq}
	}
	r.expected = now.Add(cmp.Or(o.Op.Timeout, resources.DefaultTimeout) + hungGrace + arrivalSlack)
	return nil
}

// arrivalSlack is added to the time of the migration, because it begins some time after this node's answer, and clocks differ.
const arrivalSlack = 10 * time.Second

// mayArrive reports whether a live migration to this node may still be under way. Then a stop, or a probe that finds
// nothing, does not prove that the resource will not be here.
func (r *resource) mayArrive() bool { return !r.expected.IsZero() }

// expireArrival stops expecting a migration whose time is over, and probes the resource once more.
func (m *machine) expireArrival(r *resource, now time.Time) {
	if r.mayArrive() && !r.expected.After(now) {
		r.expected = time.Time{}
		m.queue = append(m.queue, r.adoptingProbe(now))
		m.touch(r)
	}
}
