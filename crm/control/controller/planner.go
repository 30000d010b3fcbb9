package controller

import (
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// This file keeps a fault of the scheduler from doing harm: an unsafe action is left out, and a panic costs one plan.

// Scheduler returns the planner of a running cluster, which is crm/control/planner with a cache. It belongs to one goroutine.
func Scheduler() Planner {
	var known status.Memory
	return func(c *cib.CIB, now time.Time) (Plan, error) {
		memory := known
		known = status.Memory{} // if the scheduler panics, the next run must not reuse its half-updated cache
		r := planner.Make(memory.Unpack(c.Root(), now), scheduler.Options{Memory: &memory})
		known = memory
		p := Plan{Graph: r.Graph, RecheckBy: r.RecheckBy, Intents: r.Intents(), MayRetry: r.Placement.Status().MayRetry()}
		for _, w := range r.Waits {
			if w.Withheld {
				p.Intents = append(p.Intents, transition.Intent{Text: w.String(), Resource: w.ID, Nodes: []string{w.Node.Name}, Blocked: true})
			}
		}
		for _, o := range r.Objections {
			p.Faults = append(p.Faults, "The scheduler planned an unsafe action, which is skipped along with all actions that depend on it: "+o.Text)
		}
		return p, nil
	}
}

// callPlanner calls the planner. After a panic, it returns an empty plan. The same input would crash any DC, whereas a
// daemon that keeps running holds its lease, monitors its resources and accepts the change that fixes the problem.
func (c *Controller) callPlanner(input *cib.CIB) (p Plan, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			c.log(Warn, "the scheduler panicked", "err", cause, "stack", string(debug.Stack()))
			p = Plan{Graph: &transition.Graph{}, Faults: []string{fmt.Sprintf("The scheduler crashed, so nothing is started, stopped or fenced: %v", cause)}}
		}
	}()
	return c.plan(input, c.now)
}

// reportFaults reports the faults that the last plan did not have, and saves the input that shows them.
func (c *Controller) reportFaults(faults []string, input *cib.CIB) {
	added := slices.DeleteFunc(slices.Clone(faults), func(text string) bool { return slices.Contains(c.faults, text) })
	c.faults = faults
	if len(added) == 0 {
		return
	}
	c.transition++
	c.effects = append(c.effects, SaveInput{Transition: c.transition, CIB: input, Now: c.now})
	for _, text := range added[:min(len(added), maxIntents)] {
		c.report(command.Told{Kind: "decision", Warning: true,
			Text: fmt.Sprintf("%s. This is a bug in Systole: please report it and include input-%d-%d, the scheduler input saved on node %s", text, c.term, c.transition, c.node)})
	}
}
