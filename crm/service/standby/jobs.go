package standby

import (
	"context"

	"systole/crm/readiness"
	"systole/crm/readiness/jobs"
)

// This file checks that this node has no scheduled job that would run without its service's data.

func (in *inspector) jobTasks() (tasks []readiness.Task) {
	for _, service := range in.cluster.JobServices(in.Node) {
		tasks = append(tasks, readiness.Task{Key: service.Key()})
	}
	return tasks
}

func (in *inspector) checkJobs(ctx context.Context, task readiness.Task) readiness.Finding {
	why := "the cluster changed during the check"
	for _, v := range in.cluster.JobServices(in.Node) {
		if v.Key() != task.Key {
			continue
		}
		found, err := in.checker.cfg.Data.FindJobs(ctx, jobs.Service{Name: v.Site.Name, Dirs: v.Dirs, Units: v.Units})
		if err == nil {
			return jobs.Judge(v, in.Node, found)
		}
		why = err.Error()
	}
	return readiness.Finding{Key: task.Key, Node: in.Node}.With(readiness.Unanswered, why)
}

// jobBlockers looks for the jobs that a planned move would leave behind on this node.
func (in *inspector) jobBlockers(ctx context.Context, m readiness.Move) (all []readiness.Blocker) {
	for _, v := range in.cluster.JobServices(in.Node) {
		if !v.LeavesWith(m.Stops[in.Node]) {
			continue
		}
		f := in.checkJobs(ctx, readiness.Task{Key: v.Key()})
		if p, faulty := f.Problem(); faulty {
			all = append(all, readiness.Blocker{Weight: readiness.Harmful, Text: p.Brief()})
		} else if f.Verdict == readiness.Unanswered {
			all = append(all, readiness.Blocker{Weight: readiness.Unknown, Text: "cannot check " + f.String()})
		}
	}
	return all
}
