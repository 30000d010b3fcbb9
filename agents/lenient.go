package agents

import (
	"context"
	"log/slog"
	"maps"

	"systole/agents/support/process"
	"systole/resources"
)

// lenient wraps every native agent, so that invalid parameters cannot fail a stop or a probe. Otherwise a typing error would
// cause a failed stop, which gets one node after the other fenced. If the agent rejects parameters of a monitor or a stop,
// lenient repeats the operation without them. If the remaining parameters do not identify the resource, it cannot have been
// started, and counts as stopped. (A resource that was started before the typing error is stopped with its earlier parameters.)
// All other actions report the error.
type lenient struct {
	resources.Agent
	log      *slog.Logger
	waits    *deviceWaits
	restorer *restorer
}

// Execute runs an operation. If a stop or monitor has invalid parameters, it drops them until a monitor gives an answer.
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
		countBefore := len(monitor.Params)
		for _, name := range found.Wrong {
			delete(monitor.Params, name)
		}
		if len(monitor.Params) < countBefore {
			found = f.Agent.Execute(ctx, monitor)
			continue
		}
		// Nothing was left to drop: a required parameter is missing.
		if !monitor.IsProbe() {
			return original // the resource was started, so "not running" would be a guess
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

// rejectedParams reports whether the agent did nothing because some parameters are invalid.
func rejectedParams(r resources.Result) bool {
	return r.Code == resources.ErrConfigured && len(r.Wrong) > 0
}

// Watch calls the wrapped agent's Watch, if it has one.
func (f lenient) Watch(ctx context.Context, op resources.Op) bool {
	if w, ok := f.Agent.(resources.Watcher); ok {
		noticed := w.Watch(ctx, op)
		if !noticed { // the monitors were cancelled, as for maintenance, so a later removal may be intended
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
