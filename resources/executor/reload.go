package executor

import (
	"context"
	"time"

	"systole/resources"
)

// This file reloads a running service because a person asks for it.

// Reload has a service read its own configuration again. It is a [Executor.Try] of the action reload, with the agent and the parameters
// that the resource runs with. If the resource is not running when its turn comes, the agent is not called and the result is NotRunning.
// No outcome is ever reported, not even after a restart of the daemon; the recurring monitors run right afterwards instead.
func (e *Executor) Reload(ctx context.Context, instance string, timeout time.Duration) (resources.Result, error) {
	return e.answered(ctx, func(m *machine, now time.Time, answer func(resources.Result)) error {
		if !e.leased() {
			return ErrLease // some agents reload by starting the service again
		}
		return m.reload(instance, timeout, now, answer)
	})
}

var nothingToReload = resources.Result{Code: resources.NotRunning, Reason: "the resource is not running"}

// reload accepts a reload; answer gets its result.
func (m *machine) reload(id string, timeout time.Duration, now time.Time, answer func(resources.Result)) error {
	if err := m.may(resources.ActionReload, true); err != nil {
		return err
	}
	r := m.resources[id]
	if r == nil {
		answer(nothingToReload)
		return nil
	}
	m.queue = append(m.queue, &job{res: r, order: r.ownReload(timeout), queued: now, answer: answer, reload: true})
	return nil
}

// ownReload returns the order that reloads what runs here.
func (r *resource) ownReload(timeout time.Duration) Order {
	op := r.ownStop()
	op.Action = resources.ActionReload
	op.Timeout = timeout
	return Order{Op: op}
}

// reloadable prepares a reload whose turn has come: the operations before it may have stopped or restarted the resource.
// If it returns false, the job has been answered.
func (j *job) reloadable() bool {
	if j.res.role < RoleStarted {
		j.answer(nothingToReload)
		return false
	}
	j.order = j.res.ownReload(j.order.Op.Timeout)
	return true
}
