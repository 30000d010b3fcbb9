package standby

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/agents/filesystem"
	"systole/agents/support/footprint"
	"systole/crm/readiness"
)

// This file checks that this node could unmount its file systems. A failed unmount would get it fenced during a move.

// holders describes the processes and mounts that keep a file system busy, apart from the cluster's own resources.
type holders struct {
	blocking  []string // would make the unmount fail
	uncertain []string // would make it fail, unless stopping another resource ends them
	killed    []string // would be killed by the agent's stop
}

func (in *inspector) holders(ctx context.Context, task readiness.Task) (h holders, err error) {
	if !in.Native(task.Op.Agent) { // we do not know how a third-party agent handles a busy file system
		return h, nil
	}
	ctx, cancel := context.WithTimeout(ctx, task.Op.Timeout)
	defer cancel()
	all, err := filesystem.Holders(ctx, task.Op.Params, in.cluster.OwnMounts(in.Node))
	running := in.cluster.ActiveResources(in.Node)
	isResource := func(pid int) bool {
		origin := footprint.OriginOf(pid)
		return slices.ContainsFunc(running, func(res readiness.ActiveResource) bool { return origin.Is(res.Resource, res.Agent) })
	}
	for _, one := range all {
		switch {
		case slices.ContainsFunc(one.PIDs, isResource): // the cluster stops this process before the unmount
		case !one.Blocks:
			h.killed = append(h.killed, one.Text)
		case in.cluster.MayRelease(task, one.Container, in.native):
			h.uncertain = append(h.uncertain, one.Text)
		default:
			h.blocking = append(h.blocking, one.Text)
		}
	}
	return h, err
}

func (in *inspector) checkHolders(ctx context.Context, task readiness.Task) readiness.Finding {
	f := readiness.Finding{Key: task.Key, Node: in.Node}
	switch h, err := in.holders(ctx, task); {
	case err != nil:
		return f.With(readiness.Unanswered, err.Error())
	case h.blocking != nil:
		return f.With(readiness.Faulty, joinFirst(h.blocking, "; "))
	case h.uncertain != nil:
		return f.With(readiness.NotChecked, "whether it can be unmounted ("+joinFirst(h.uncertain, "; ")+")")
	}
	return f.With(readiness.Passed, "")
}

func (in *inspector) unmountBlockers(ctx context.Context, task readiness.Task) (all []readiness.Blocker) {
	add := func(w readiness.Weight, format string, clauses ...string) {
		if clauses != nil {
			text := fmt.Sprintf(format, in.Node, task.Op.Params["directory"], joinFirst(clauses, "; "))
			all = append(all, readiness.Blocker{Weight: w, Text: text})
		}
	}
	h, err := in.holders(ctx, task)
	if err != nil {
		add(readiness.Unknown, "%s could not check what uses %s: %s", err.Error())
	}
	result := "the service would stay down"
	if slices.Contains(in.cluster.Fenceable(), in.Node) {
		result = "would be fenced"
	}
	add(readiness.Fatal, "%s cannot release %s, and "+result+": %s", h.blocking...)
	add(readiness.Harmful, "%s may be unable to release %s: %s", h.uncertain...)
	add(readiness.Harmful, "%s would kill processes to unmount %s: %s", h.killed...)
	return all
}

// joinFirst joins the first three parts, and says how many more there are.
func joinFirst(parts []string, separator string) string {
	const shown = 3
	if len(parts) > shown {
		parts = append(parts[:shown:shown], fmt.Sprintf("and %d more", len(parts)-shown))
	}
	return strings.Join(parts, separator)
}
