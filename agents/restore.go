package agents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

// This file restores addresses and routes that another program, usually the network manager, has removed. Only a recurring
// monitor restores, so a restore never runs at the same time as a stop. A resource is restored only if this process has seen it
// running, and has not seen it stop or fail since.

// restorable is a native agent whose resources are only settings of the kernel's network stack.
type restorable interface {
	// Restorer notes how a running resource is set up, and returns a function that sets it up again, or nil if it cannot.
	// That function is repeated until it succeeds or returns a [retry.Final] error.
	Restorer(op resources.Op) func(context.Context) error
}

const (
	// A resource that is removed more than maxRemovals times within removalWindow has failed.
	maxRemovals   = 10
	removalWindow = time.Minute
	// restoreTimeout leaves a network manager the time to get the device's own address back by DHCP.
	restoreTimeout = 5 * time.Second
	restorePause   = 20 * time.Millisecond
)

// errLeaseExpired is never final, because the lease may return.
var errLeaseExpired = errors.New("the node lease has expired")

// restorer knows the resources that may be put back.
type restorer struct {
	cfg    Config
	states sync.Map // *restoreState by instance name
}

// restoreState says how to restore one resource, and when it was last removed. Only its current operation uses it.
type restoreState struct {
	restore  func(context.Context) error
	removals []time.Time
}

func instance(op resources.Op) string { return cmp.Or(op.Instance, op.Resource) }

// restoring is an agent whose monitors put back what was removed.
type restoring struct {
	resources.Agent
	*restorer
}

// Execute runs an operation. It records how to restore a running resource, and restores it when a monitor finds it missing.
func (r restoring) Execute(ctx context.Context, op resources.Op) resources.Result {
	res := r.Agent.Execute(ctx, op)
	agent, ok := r.Agent.(restorable)
	if !ok || r.cfg.Manages == nil {
		return res
	}
	state, known := r.states.Load(instance(op))
	expected := op.Action == resources.ActionMonitor && !op.IsProbe() && !strings.EqualFold(op.Meta["role"], "Stopped")
	missing := res.Status == resources.StatusDone && res.Failed(op)
	if known && expected && missing {
		res = r.restore(ctx, op, state.(*restoreState), res)
	}
	running := !res.Failed(op) && res.Code != resources.NotRunning
	switch {
	case expected && r.leaseExpired(): // keep the state: the address guard has removed the address, but the lease may return
	case !running || op.Action == resources.ActionStop:
		r.states.Delete(instance(op))
	case op.Action == resources.ActionStart || expected && !known:
		restore := agent.Restorer(op)
		if restore != nil {
			r.states.Store(instance(op), &restoreState{restore: restore})
		}
	}
	return res
}

func (r *restorer) leaseExpired() bool { return r.cfg.Lease != nil && r.cfg.Lease.Remaining() <= 0 }

// restore restores a resource, and returns the result that its monitor has in the end.
func (r restoring) restore(ctx context.Context, op resources.Op, h *restoreState, failure resources.Result) resources.Result {
	h.removals = slices.DeleteFunc(h.removals, func(at time.Time) bool { return time.Since(at) > removalWindow })
	h.removals = append(h.removals, time.Now())
	if len(h.removals) > maxRemovals {
		failure.Reason += fmt.Sprintf("; this has happened %d times within a minute, so check the network manager's settings", len(h.removals))
		return failure
	}
	limited, cancel := context.WithTimeout(ctx, min(restoreTimeout, cmp.Or(op.Timeout, resources.DefaultTimeout)/2))
	defer cancel()
	err := retry.Until(limited, restorePause, func(ctx context.Context) error {
		if !r.cfg.Manages(instance(op)) {
			return retry.Final(errors.New("the resource is not managed"))
		}
		if r.leaseExpired() {
			return errLeaseExpired
		}
		err := h.restore(ctx)
		if err != nil && r.leaseExpired() {
			return errLeaseExpired
		}
		return err
	})
	if err != nil {
		r.cfg.Log.Info("a lost network setting was not restored", "rsc", op.Resource, "reason", failure.Reason, "err", err)
		return failure
	}
	r.cfg.Log.Warn("restored a network setting that another program, probably the network manager, had removed", "rsc", op.Resource, "reason", failure.Reason)
	res := r.Agent.Execute(ctx, op)
	if res.Code == resources.NotRunning { // a network manager may clean up more than once
		return r.restore(ctx, op, h, res)
	}
	return res
}
