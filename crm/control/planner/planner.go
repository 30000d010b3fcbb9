// Package planner plans as the controller does. It runs the scheduler, makes actions wait for what would prove them
// safe, such as a probe, and leaves out those that crm/control/audit finds unsafe.
//
// Every preview, check, forecast and explanation calls [Make] or [Settle], so that it shows what would really happen.
// Only crm_simulate and the fast path of "crm analyze" use the bare scheduler.
//
// The package is pure.
package planner

import (
	"slices"

	"systole/crm/control/audit"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/scheduler/actions"
	"systole/crm/planning/status"
)

// Plan is the scheduler's result, made safe.
type Plan struct {
	*scheduler.Result
	// Waits are the clone instances that may still be promoted, and so hold up the promotion of another.
	Waits []Wait
	// Objections are the unsafe actions. The result has neither them nor the actions that depend on them.
	Objections []audit.Objection
}

// Make plans for a status. The result's status has the resources and nodes of s.
func Make(s *status.Status, options scheduler.Options) Plan {
	r, waits := scheduleSafePromotions(s, options)
	if r.Graph == nil { // the caller wants only the placement
		return Plan{Result: r, Waits: waits}
	}
	awaitProbes(r.Graph, r.Status)
	awaitSameNodeProbes(r.Graph, r.Status)
	objections := removeUnsafe(r)
	return Plan{Result: r, Waits: waits, Objections: objections}
}

// removeUnsafe removes the unsafe actions from a result, and returns the objections to them.
func removeUnsafe(r *scheduler.Result) []audit.Objection {
	objections := audit.Check(r.Status, r.Graph)
	if len(objections) == 0 {
		return nil
	}
	r.Graph = audit.Without(r.Graph, objections)
	for _, o := range objections {
		r.Plan.Changes = slices.DeleteFunc(r.Plan.Changes, func(c actions.Change) bool {
			return c.Resource != status.NoRes && r.Status.Resources[c.Resource].ID == o.Resource
		})
	}
	return objections
}
