package executor

import (
	"context"
	"time"

	"systole/resources"
)

// This file runs the actions reload, at a user's request, and remind, after a network split. Neither is reported to the DC.

// Reload has a service read its own configuration again. It is a [Executor.Try] of the action reload, with the agent and the parameters
// that the resource runs with. If the resource is not running when its turn comes, the agent is not called and the result is NotRunning.
// No outcome is ever reported, not even after a restart of the daemon; the recurring monitors run right afterwards instead.
func (e *Executor) Reload(ctx context.Context, instance string, timeout time.Duration) (resources.Result, error) {
	return e.unreported(ctx, instance, resources.Op{Action: resources.ActionReload, Timeout: timeout})
}

// Remind is like [Executor.Reload], with the action remind.
func (e *Executor) Remind(ctx context.Context, instance string) (resources.Result, error) {
	return e.unreported(ctx, instance, resources.Op{Action: resources.ActionRemind})
}

// unreported runs the action of asked, with its timeout, on the running instance, and returns the result.
func (e *Executor) unreported(ctx context.Context, instance string, asked resources.Op) (resources.Result, error) {
	return e.runUnreported(ctx, func(m *machine, now time.Time, answer func(resources.Result)) error {
		if !e.leased() {
			return ErrLease // some agents reload by starting the service again
		}
		return m.reload(instance, asked, now, answer)
	})
}

var nothingToReload = resources.Result{Code: resources.NotRunning, Reason: "the resource is not running"}

// reload accepts a reload; answer gets its result.
func (m *machine) reload(id string, asked resources.Op, now time.Time, answer func(resources.Result)) error {
	if err := m.may(asked.Action, true); err != nil {
		return err
	}
	r := m.resources[id]
	if r == nil {
		answer(nothingToReload)
		return nil
	}
	m.queue = append(m.queue, &job{res: r, order: r.ownReload(asked), queued: now, answer: answer, reload: true})
	return nil
}

// ownReload returns the order that reloads what runs here.
func (r *resource) ownReload(asked resources.Op) Order {
	op := r.ownStop()
	op.Action = asked.Action
	op.Timeout = asked.Timeout
	return Order{Op: op}
}

// reloadable reports whether the resource still runs when a queued reload's turn comes. If so, it updates the job to the current
// parameters. If not, it answers the job.
func (j *job) reloadable() bool {
	if j.res.role < RoleStarted {
		j.answer(nothingToReload)
		return false
	}
	j.order = j.res.ownReload(j.order.Op)
	return true
}
