package agents

import (
	"context"
	"log/slog"
	"maps"

	"systole/agents/process"
	"systole/resources"
)

// frank is a native agent that is asked whether something runs, or told to stop it, with
// parameters that cannot be right. A complaint would make a failed stop of a typing
// error, and a failed stop gets one node after the other fenced. So it looks, and
// stops, by the parameters that can be right. When those do not say what to look
// for, they have started nothing; what others started before them is stopped by
// those. All other actions complain.
type frank struct {
	resources.Agent
	log      *slog.Logger
	absent   *absences
	restorer *restorer
}

// Execute runs one operation.
func (f frank) Execute(ctx context.Context, op resources.Op) resources.Result {
	ctx = process.WithLog(ctx, f.log)
	complaint := f.absent.execute(ctx, restoring{f.Agent, f.restorer}, op)
	stop := op.Action == resources.ActionStop
	if !refused(complaint) || !stop && op.Action != resources.ActionMonitor {
		return complaint
	}
	look, found := op, complaint
	look.Action, look.Params = resources.ActionMonitor, maps.Clone(op.Params)
	for refused(found) {
		given := len(look.Params)
		for _, name := range found.Wrong {
			delete(look.Params, name)
		}
		if len(look.Params) < given {
			found = f.Agent.Execute(ctx, look)
			continue
		}
		if !look.IsProbe() {
			return complaint // it was started: that it is gone would be a guess
		}
		found = resources.Result{Code: resources.NotRunning}
	}
	switch {
	case found.Code == resources.NotRunning && stop:
		return resources.Result{Reason: complaint.Reason}
	case found.Code == resources.NotRunning:
		return resources.Result{Code: resources.NotRunning, Reason: complaint.Reason}
	case stop:
		op.Params = look.Params
		return f.Agent.Execute(ctx, op)
	}
	return found
}

// refused tells whether the agent did nothing, for parameters that cannot be right.
func refused(r resources.Result) bool {
	return r.Code == resources.ErrConfigured && len(r.Wrong) > 0
}

// Watch watches as the agent does, if it does.
func (f frank) Watch(ctx context.Context, op resources.Op) bool {
	if w, ok := f.Agent.(resources.Watcher); ok {
		noticed := w.Watch(ctx, op)
		if !noticed { // the monitors were cancelled, as for maintenance: what disappears from now on may be meant to
			f.restorer.held.Delete(instance(op))
		}
		return noticed
	}
	<-ctx.Done()
	return false
}

// Close ends what the agent does in the background.
func (f frank) Close() {
	if c, ok := f.Agent.(interface{ Close() }); ok {
		c.Close()
	}
}
