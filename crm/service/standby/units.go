package standby

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"systole/agents/support/process"
	"systole/agents/systemd"
	"systole/crm/readiness"
	"systole/resources"
)

// This file checks systemd units for faults that would go unnoticed: a unit that no monitor sees, one that runs outside
// the cluster's control, and a daemon that the next boot would not start.

const daemonUnit = "systoled.service"

func (in *inspector) unitTasks() (tasks []readiness.Task) {
	for _, task := range in.tasks {
		if task.Check == readiness.Validation && task.Runs && readiness.IsUnit(task.Op.Agent) {
			task.Check = readiness.Watched
			tasks = append(tasks, task)
		}
	}
	if unit, _ := process.Origin(os.Getpid()); unit == daemonUnit {
		tasks = append(tasks, readiness.Task{Key: readiness.Key{Check: readiness.Enabled, Resource: "systoled"}})
	}
	return tasks
}

// checkMonitored checks that a unit has a recurring monitor, and that it does more than group other units, as Debian's
// postgresql.service does. Such a unit stays active when the real server dies.
func (in *inspector) checkMonitored(ctx context.Context, task readiness.Task) readiness.Finding {
	ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
	defer cancel()
	f := readiness.Finding{Key: task.Key, Node: in.Node}
	behind, err := in.machine.Systemd.RealUnits(ctx, task.Op.Agent.Type)
	behind = slices.DeleteFunc(behind, in.cluster.HasAgent)
	switch {
	case err != nil && !errors.Is(err, systemd.ErrNoSystemd):
		return f.With(readiness.Unanswered, err.Error())
	case len(behind) > 0:
		return f.With(readiness.Faulty, "systemd:"+strings.Join(behind, " and systemd:"))
	case in.cluster.Unmonitored(task.Resource):
		return f.With(readiness.Lacking, "")
	}
	return f.With(readiness.Passed, "")
}

// checkEnabled checks that the daemon's own unit starts at boot.
func (in *inspector) checkEnabled(ctx context.Context, task readiness.Task) readiness.Finding {
	ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
	defer cancel()
	f := readiness.Finding{Key: task.Key, Node: in.Node}
	unit, err := in.machine.Systemd.Define(ctx, daemonUnit)
	switch {
	case err != nil:
		return f.With(readiness.Unanswered, err.Error())
	case unit.Disabled:
		return f.With(readiness.Faulty, "The unit systoled is not enabled there")
	}
	return f.With(readiness.Passed, "")
}

// checkStray checks that a unit which the cluster does not run here is stopped.
func (in *inspector) checkStray(ctx context.Context, task readiness.Task) readiness.Finding {
	f := readiness.Finding{Key: task.Key, Node: in.Node}
	var running []string
	var err error
	list := func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
		defer cancel()
		running, err = in.Strays(ctx, task.Resource)
	}
	in.busy = in.busy || !in.Gate.whenQuietWithTimeout(ctx, anyAgent, list)
	switch {
	case in.busy:
		return f.With(readiness.Unanswered, "the node is busy with other operations")
	case err != nil:
		return f.With(readiness.Unanswered, err.Error())
	case len(running) > 0:
		return f.With(readiness.Faulty, strings.Join(running, " "))
	}
	return f.With(readiness.Passed, "")
}
