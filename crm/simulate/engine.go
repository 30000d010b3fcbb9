// Package simulate runs a virtual cluster: it injects events into a CIB, schedules, and executes the transition in memory, with
// the same scheduler and [transition.Run] as a real cluster. It backs crm_simulate, failure analysis and every --dry-run.
//
// It is pure: the caller gives the time, and the input CIB is never changed.
package simulate

import (
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/scheduler"
)

// Round is one turn of the cluster: a plan and its execution.
type Round struct {
	Plan *scheduler.Result
	Execution
}

// Run plans for a CIB at the moment now and carries the plan out.
func Run(root *cib.Element, now time.Time, o ExecuteOptions) Round {
	plan := scheduler.Schedule(root, now, scheduler.Options{})
	return Round{Plan: plan, Execution: Execute(root, plan.Graph, o)}
}

// Idle reports whether the plan had nothing to do. It ignores the load_stopped pseudo-actions, which even such a plan can have.
func (r Round) Idle() bool {
	return !slices.ContainsFunc(r.Steps, func(s Step) bool { return !strings.HasPrefix(s.Action.Task, "load_stopped") })
}

// Settle repeats Run until a plan has nothing to do, at most limit times. The last round is idle if the cluster became stable.
func Settle(root *cib.Element, now time.Time, limit int) []Round {
	var rounds []Round
	for range limit {
		r := Run(root, now, ExecuteOptions{At: now})
		rounds = append(rounds, r)
		if r.Idle() {
			break
		}
		root = r.CIB
	}
	return rounds
}
