package executor

import (
	"context"
	"slices"
	"strings"
	"time"

	"systole/resources"
)

// This file gives each stop its [resources.Occasion], from which an agent learns how much time it may spend on clients.

// recoveryWindow is for how long after a failure stops count as a recovery. If a failure is older and the resource is still here,
// the cluster is ignoring it or is blocked.
const recoveryWindow = 30 * time.Second

// withOccasion adds the occasion to the context of an ordered stop. Other stops keep the default, Urgent.
func (l *loop) withOccasion(ctx context.Context, j *job) context.Context {
	if j.run.Action != resources.ActionStop || j.unorderedStop() {
		return ctx
	}
	resource, followsFailure := j.run.Resource, l.m.recovering(j.began)
	ctx = resources.WithTransition(ctx, transitionIn(j.order.Key))
	return resources.WithOccasion(ctx, func() resources.Occasion {
		if l.givingUp.Load() || !l.leased() {
			return resources.Urgent
		}
		// This is asked each time, because the DC's order may arrive before this node's copy of the check's result.
		failsCheck := l.cfg.FailsPlacingCheck != nil && l.cfg.FailsPlacingCheck(resource)
		if followsFailure || failsCheck {
			return resources.Recovery
		}
		return resources.Planned
	})
}

// transitionIn returns what the keys of one transition have in common. A key is "action:transition:result:UUID".
func transitionIn(key string) string {
	parts := strings.Split(key, ":")
	if len(parts) != 4 {
		return ""
	}
	return parts[1] + ":" + parts[3]
}

// unorderedStop reports whether a job is a stop that no DC has asked for.
func (j *job) unorderedStop() bool {
	return j.order.Op.Action == resources.ActionStop && j.order.Key == ""
}

// givingUp reports whether the node is stopping resources without orders from the DC, as after the loss of its lease.
func (m *machine) givingUp() bool {
	return m.policy != nil || slices.ContainsFunc(m.queue, (*job).unorderedStop)
}

// recovering reports whether a resource on this node has failed recently.
func (m *machine) recovering(now time.Time) bool {
	return slices.ContainsFunc(m.ordered(), func(r *resource) bool { return now.Sub(r.failed) < recoveryWindow })
}

// noteOutcome remembers a failure that the DC will act on, until the resource's next result.
func (r *resource) noteOutcome(op resources.Op, res resources.Result, now time.Time) {
	r.failed = time.Time{}
	if res.Failed(op) && op.Meta["on_fail"] != "ignore" {
		r.failed = now
	}
}
