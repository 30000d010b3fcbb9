package standby

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"systole/agents/process"
	"systole/agents/systemd"
	"systole/crm/view/readiness"
	"systole/resources"
)

// This file finds what would fail unnoticed: a server that no monitor sees, and a daemon that the next boot would not start.

const daemonUnit = "systoled.service"

func (in *inspector) unitTasks() (tasks []readiness.Task) {
	for _, d := range in.tasks {
		if d.Check == readiness.Validation && d.Runs && readiness.IsUnit(d.Op.Agent) {
			d.Check = readiness.Watched
			tasks = append(tasks, d)
		}
	}
	if unit, _ := process.Origin(os.Getpid()); unit == daemonUnit {
		tasks = append(tasks, readiness.Task{Key: readiness.Key{Check: readiness.Enabled, Resource: "systoled"}})
	}
	return tasks
}

func (in *inspector) checkMonitored(ctx context.Context, d readiness.Task) readiness.Finding {
	ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
	defer cancel()
	f := readiness.Finding{Key: d.Key, Node: in.Node}
	behind, err := in.machine.Systemd.RealUnits(ctx, d.Op.Agent.Type)
	behind = slices.DeleteFunc(behind, in.cluster.HasAgent)
	switch {
	case err != nil && !errors.Is(err, systemd.ErrNoSystemd):
		return f.With(readiness.Unanswered, err.Error())
	case len(behind) > 0:
		return f.With(readiness.Faulty, "systemd:"+strings.Join(behind, " and systemd:"))
	case in.cluster.Unmonitored(d.Resource):
		return f.With(readiness.Lacking, "")
	}
	return f.With(readiness.Passed, "")
}

func (in *inspector) checkEnabled(ctx context.Context, d readiness.Task) readiness.Finding {
	ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
	defer cancel()
	f := readiness.Finding{Key: d.Key, Node: in.Node}
	unit, err := in.machine.Systemd.Define(ctx, daemonUnit)
	switch {
	case err != nil:
		return f.With(readiness.Unanswered, err.Error())
	case unit.Disabled:
		return f.With(readiness.Faulty, "The unit systoled is not enabled there")
	}
	return f.With(readiness.Passed, "")
}
