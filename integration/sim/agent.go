package sim

import (
	"context"
	"sync/atomic"
	"time"

	"systole/integration/atrest"
	"systole/resources"
)

// agentFaults says how agents misbehave now. The zero value means perfect agents.
type agentFaults struct {
	slow  time.Duration // the longest an operation takes
	stops time.Duration // what a stop takes on top of that
	flaky float64       // how often one fails, 0 … 1
	hangs float64       // how often one does not end by itself, 0 … 1
}

// agent simulates all resource agents on one machine, for one run of its daemon.
type agent struct {
	w    *world
	m    *machine
	dead *atomic.Bool // the daemon was killed
}

// MetaData implements resources.Agent. Without metadata, no parameter is reloadable or secret.
func (a agent) MetaData(context.Context) ([]byte, error) { return nil, nil }

// Execute implements resources.Agent.
func (a agent) Execute(ctx context.Context, op resources.Op) resources.Result {
	if kind(op.Agent.Type) == part {
		return a.runPart(ctx, op)
	}
	w := a.w
	if op.Interval > 0 {
		w.awaitDoom(ctx, atrest.Instance{Resource: op.Instance, Node: a.m.name}, op.Interval)
	}
	w.mu.Lock()
	took := time.Duration(w.rng.Int64N(int64(w.agentFaults.slow) + 1))
	if op.Action == resources.ActionStop {
		took += w.agentFaults.stops
	}
	luck := w.rng.Float64()
	failed, hangs := luck < w.agentFaults.flaky, luck > 1-w.agentFaults.hangs
	boot := a.m.boot
	w.mu.Unlock()
	takes := op.Action != resources.ActionMonitor && op.Action != resources.ActionNotify
	if hangs && op.Action != resources.ActionStop && op.Action != resources.ActionDemote {
		takes, took = true, time.Hour
	}
	began := time.Now()
	if takes && !(wait(ctx, took) && a.m.awake(ctx)) {
		if a.dead.Load() && kind(op.Agent.Type) != address && took < time.Hour {
			a.outlive(ctx, op, boot, took-time.Since(began))
		}
		if op.Action == resources.ActionStop {
			a.m.excuseFailedStop()
		}
		return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric, Reason: "too slow"}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !a.m.on || a.m.boot != boot {
		return resources.Result{Status: resources.StatusError, Code: resources.ErrGeneric, Reason: "the machine is off"}
	}
	if op.Agent.Class == resources.ClassStonith {
		return a.device(op)
	}
	return resources.Result{Code: a.do(op, failed)}
}

// wait waits for d. It returns false if ctx ends first.
func wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// device starts, stops or monitors the fencing device. Any number of machines may have it.
func (a agent) device(op resources.Op) resources.Result {
	switch op.Action {
	case resources.ActionStart:
		a.m.pdu = true
	case resources.ActionStop:
		a.m.pdu = false
	case resources.ActionMonitor:
		if !a.m.pdu {
			return resources.Result{Code: resources.NotRunning}
		}
	}
	return resources.Result{}
}

// do performs an operation: it changes the world. The caller holds the world's lock.
func (a agent) do(op resources.Op, failed bool) resources.Code {
	w, m, k := a.w, a.m, kind(op.Agent.Type)
	t := thing{k, op.Params[param[k]]}
	u := use{rsc: op.Instance, params: op.Params}
	if t.name == "" || t.name == typo { // nothing of that kind can be in use
		switch {
		case op.Action == resources.ActionStop:
			w.stop(t, m, op.Instance)
			return resources.OK
		case op.IsProbe():
			return resources.NotRunning
		}
		return resources.ErrConfigured
	}
	if k == server { // each machine has its own
		t.name, u.rsc = t.name+"@"+m.name, u.rsc+"@"+m.name
	}
	here := w.uses[t][m.name].rsc != ""
	copies := m.copies[t]
	if copies && m.refuses(op.Action) {
		return resources.ErrGeneric
	}
	switch op.Action {
	case resources.ActionStart:
		switch {
		case failed || w.broken[op.Instance]:
			return resources.ErrGeneric
		case k == database:
			m.copies[t] = true
		default:
			w.start(t, m, u)
		}
	case resources.ActionStop:
		if here && k == disk && m.jammed {
			return resources.ErrGeneric
		}
		w.stop(t, m, op.Instance)
		if copies {
			m.dataStops++
		}
		delete(m.copies, t)
	case resources.ActionPromote:
		if failed || !copies {
			return resources.ErrGeneric
		}
		w.start(t, m, u)
	case resources.ActionDemote:
		w.stop(t, m, op.Instance)
		if !copies {
			return resources.NotRunning
		}
	case resources.ActionMigrateTo:
		to := w.machines[op.Meta["migrate_target"]]
		if failed || !here || to == nil || !to.on {
			return resources.ErrGeneric
		}
		if to.paused() {
			w.count[pausedTargets]++
			return resources.ErrGeneric
		}
		w.trace.add(m.name, "%s moves live to %s", op.Instance, to.name)
		w.count["live migrations"]++
		delete(w.uses[t], m.name)
		u.unseen = time.Now().Add(op.Timeout + arrivalKnown)
		w.take(t, to, u)
		w.exclusive(t, "migrated to "+to.name)
	case resources.ActionMigrateFrom:
		if !here {
			return resources.ErrGeneric
		}
	case resources.ActionMonitor:
		switch {
		case failed && op.Interval > 0:
			return resources.ErrGeneric
		case here && k == database:
			return resources.RunningPromoted
		case !here && !copies:
			return resources.NotRunning
		}
	}
	return resources.OK
}
