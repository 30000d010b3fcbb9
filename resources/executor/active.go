package executor

import (
	"slices"
	"time"

	"systole/resources"
)

// This file publishes a lock-free snapshot of the resources that may be active on this node. The time that the node needs to stop
// everything is computed from it, so it must also list resources whose start is accepted but has not begun.

// Active is a resource that is or may be active here, or whose start has been accepted.
type Active struct {
	ID       string // Op.Instance, or Op.Resource when that is empty
	Op       resources.Op
	Role     Role             // as the executor knows it
	InFlight resources.Action // the action that is running; "" if none
	// StopTimeout is how long its stop may take when the node stops it without an order.
	StopTimeout time.Duration
	// Leaving is true from the beginning of a live migration to another node until it fails, or until the stop that ends it.
	Leaving bool
}

// Active lists such resources in the order in which they were started. It is empty before Run has read the saved state.
// All callers share the list: they must not change it.
func (e *Executor) Active() []*Active {
	if as := e.active.Load(); as != nil {
		return *as
	}
	return nil
}

// Unspared is like Active, but omits the resources that may keep running without a lease (Config.Spared).
func (e *Executor) Unspared() []*Active {
	return slices.DeleteFunc(slices.Clone(e.Active()), func(a *Active) bool { return e.cfg.Spared(a.ID) })
}

// active builds the list for [Executor.Active]. It runs after each event, so it reuses the entries that have not changed.
func (m *machine) active() []*Active {
	as := make([]*Active, 0, len(m.sorted))
	for _, r := range m.ordered() {
		if r.role == RoleStopped {
			continue
		}
		var inFlight resources.Action
		if r.current != nil {
			inFlight = r.current.order.Op.Action
		}
		leaving := r.sentTo != "" || inFlight == resources.ActionMigrateTo
		changed := r.published == nil || r.published.Role != r.role || r.published.InFlight != inFlight ||
			r.published.Leaving != leaving
		if changed {
			r.published = &Active{ID: r.id, Op: r.op, Role: r.role, InFlight: inFlight, StopTimeout: r.stopTimeout, Leaving: leaving}
		}
		as = append(as, r.published)
	}
	listed := map[*resource]bool{} // stopped resources with a queued start
	for _, j := range m.queue {
		if r, op := j.res, j.order.Op; r.role == RoleStopped && activatesHere(op.Action) && !listed[r] {
			listed[r] = true
			as = append(as, &Active{ID: r.id, Op: op, Role: r.role, StopTimeout: r.stopTimeout})
		}
	}
	return as
}

// HasUnrecordedFailure reports whether the result of a failed operation is not yet written to the cluster's replicated log.
func (e *Executor) HasUnrecordedFailure() bool { return e.unrecorded.Load() }

func (m *machine) hasUnrecordedFailure() bool {
	return slices.ContainsFunc(m.out, func(p pending) bool { return p.Result.Failed(p.Op) })
}
