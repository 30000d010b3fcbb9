package planner

import (
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
)

// This file carries plans out in memory, with agents that always succeed.

// Round is one turn of the cluster: a plan and its execution.
type Round struct {
	Plan *scheduler.Result
	simulate.Execution
}

// Run plans for a CIB at the moment now and carries the plan out.
func Run(root *cib.Element, now time.Time) Round {
	plan := Make(status.Unpack(root, now), scheduler.Options{})
	return Round{Plan: plan.Result, Execution: simulate.Execute(root, plan.Graph, simulate.ExecuteOptions{At: now})}
}

// Idle reports whether the plan had nothing to do. It ignores the load_stopped pseudo-actions, which even such a plan can have.
func (r Round) Idle() bool {
	return !slices.ContainsFunc(r.Steps, func(s simulate.Step) bool { return !strings.HasPrefix(s.Action.Task, "load_stopped") })
}

// Settle repeats Run until a plan has nothing to do, at most limit times. The last round is idle if the cluster became stable.
func Settle(root *cib.Element, now time.Time, limit int) []Round {
	var rounds []Round
	for range limit {
		r := Run(root, now)
		rounds = append(rounds, r)
		if r.Idle() {
			break
		}
		root = r.CIB
	}
	return rounds
}
