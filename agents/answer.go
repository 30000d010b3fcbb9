package agents

import (
	"context"
	"log/slog"
	"maps"

	"systole/agents/process"
	"systole/resources"
)

// lenient is a native agent that is asked whether something runs, or told to stop it, with
// parameters that cannot be right. A complaint would make a failed stop of a typing
// error, and a failed stop gets one node after the other fenced. So it looks, and
// stops, by the parameters that can be right. When those do not say what to look
// for, they have started nothing; what others started before them is stopped by
// those. All other actions complain.
type lenient struct {
	resources.Agent
	log      *slog.Logger
	waits    *deviceWaits
	restorer *restorer
}

// Execute runs one operation.
func (f lenient) Execute(ctx context.Context, op resources.Op) resources.Result {
	ctx = process.WithLog(ctx, f.log)
	original := f.waits.execute(ctx, restoring{f.Agent, f.restorer}, op)
	stop := op.Action == resources.ActionStop
	if !rejectedParams(original) || !stop && op.Action != resources.ActionMonitor {
		return original
	}
	monitor, found := op, original
	monitor.Action, monitor.Params = resources.ActionMonitor, maps.Clone(op.Params)
	for rejectedParams(found) {
		given := len(monitor.Params)
		for _, name := range found.Wrong {
			delete(monitor.Params, name)
		}
		if len(monitor.Params) < given {
			found = f.Agent.Execute(ctx, monitor)
			continue
		}
		if !monitor.IsProbe() {
			return original // it was started: that it is gone would be a guess
		}
		found = resources.Result{Code: resources.NotRunning}
	}
	switch {
	case found.Code == resources.NotRunning && stop:
		return resources.Result{Reason: original.Reason}
	case found.Code == resources.NotRunning:
		return resources.Result{Code: resources.NotRunning, Reason: original.Reason}
	case stop:
		op.Params = monitor.Params
		return f.Agent.Execute(ctx, op)
	}
	return found
}

// rejectedParams tells whether the agent did nothing, for parameters that cannot be right.
func rejectedParams(r resources.Result) bool {
	return r.Code == resources.ErrConfigured && len(r.Wrong) > 0
}

// Watch watches as the agent does, if it does.
func (f lenient) Watch(ctx context.Context, op resources.Op) bool {
	if w, ok := f.Agent.(resources.Watcher); ok {
		noticed := w.Watch(ctx, op)
		if !noticed { // the monitors were cancelled, as for maintenance: what disappears from now on may be meant to
			f.restorer.states.Delete(instance(op))
		}
		return noticed
	}
	<-ctx.Done()
	return false
}

// Close ends what the agent does in the background.
func (f lenient) Close() {
	if c, ok := f.Agent.(interface{ Close() }); ok {
		c.Close()
	}
}
