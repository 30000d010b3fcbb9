// Package audit checks the scheduler's plan for unsafe actions before the controller carries it out. It uses only the
// status and the finished graph: no scores, constraints or groups. It checks each action against these rules, given the
// actions that it waits for:
//
//   - No start, migration or promotion may exceed the allowed number of active, or promoted, copies of a resource.
//   - A resource with a single instance does not start before its probes on the other nodes have answered.
//   - A resource's history on a node is not deleted while the resource may still run there.
//   - An unmanaged resource is only monitored.
//
// It does not judge whether a plan is good or complete. It believes the status, except that it asks crm/control/activity
// what may be promoted. The package is pure.
package audit

import (
	"fmt"
	"slices"

	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// Objection is an action that must not be carried out.
type Objection struct {
	Action     transition.ActionID
	Resource   string
	Text       string // names the action and why it is unsafe
	Unforeseen bool   // it is due only to an [UncertainInstance], so the scheduler is not at fault
}

// Check returns the objections to a graph, in its order; none for a safe one.
func Check(s *status.Status, g *transition.Graph) (objections []Objection) {
	a := newAuditor(s, g)
	for _, op := range a.operations {
		why := a.objection(op)
		unforeseen := why == "" && op.is(resources.ActionPromote)
		if unforeseen {
			why = a.promotionObjection(op, a.uncertainInstances(op))
		}
		if why != "" {
			text := fmt.Sprintf("%s of %s on %s: %s", op.Task, op.rsc.ID, op.Node, why)
			objections = append(objections, Objection{op.ID, op.rsc.ID, text, unforeseen})
		}
	}
	return objections
}

// Faults returns the objections for which the scheduler is to blame.
func Faults(s *status.Status, g *transition.Graph) []Objection {
	return slices.DeleteFunc(Check(s, g), func(o Objection) bool { return o.Unforeseen })
}

// objection returns why an operation is unsafe; "" if it is safe.
func (a *auditor) objection(op operation) string {
	switch {
	case op.is(resources.ActionMonitor, transition.TaskCancel) || op.Interval() > 0:
	case !op.rsc.Managed:
		return "it is not managed"
	case op.is(transition.TaskDelete):
		if op.rsc.ActiveOn(op.node) && !a.endsBefore(op, op.rsc, op.node, resources.ActionStop) {
			return "the resource may still be active there"
		}
	case op.is(resources.ActionStart, resources.ActionMigrateTo, resources.ActionMigrateFrom):
		return a.startObjection(op)
	case op.is(resources.ActionPromote):
		return a.promotionObjection(op, nil)
	}
	return ""
}

// startObjection objects to a start or a migration if too many copies may be active, or a probe is not awaited.
func (a *auditor) startObjection(op operation) string {
	if op.is(resources.ActionStart) && op.rsc.ActiveOn(op.node) && !a.endsBefore(op, op.rsc, op.node, resources.ActionStop) {
		return "" // it repeats a start that is under way
	}
	copies, limit := []*status.Resource{op.rsc}, 1
	if whole := &a.s.Resources[a.s.Whole(op.rsc.Index)]; whole != op.rsc {
		copies, limit = a.copies(op.rsc), whole.Clone.Max
	}
	var holders []string
	for _, c := range copies {
		for _, n := range c.Active {
			handedOver := c == op.rsc && a.s.NameOf(n) == op.Meta("migrate_source")
			if n != op.node && !handedOver && !a.endsBefore(op, c, n, resources.ActionStop) {
				holders = append(holders, a.s.NameOf(n))
			}
		}
		for _, other := range a.operationsOf[c.Index] {
			sameMigration := c == op.rsc && !op.is(resources.ActionStart) && other.is(resources.ActionMigrateFrom)
			isProbe := other.is(resources.ActionMonitor) && other.Interval() == 0
			switch {
			case other.node == op.node || sameMigration:
			case other.is(resources.ActionStart, resources.ActionMigrateFrom):
				holders = append(holders, other.Node)
			case isProbe && len(copies) == 1 && !c.IsActive() && !a.waitsFor(op, other.ID):
				return "the action does not wait for the probe on " + other.Node
			}
		}
	}
	return limitObjection(limit, "active", holders)
}

// limitObjection objects to one more copy if the distinct entries of held, the existing copies, reach the limit most.
func limitObjection(limit int, state string, holders []string) string {
	if holders = slices.Compact(slices.Sorted(slices.Values(holders))); len(holders) < limit {
		return ""
	}
	return fmt.Sprintf("the resource may already be %s on other nodes %v, and the limit is %d", state, holders, limit)
}

// Without returns a copy of a graph without the unsafe actions, and without every action that waits for one of them.
func Without(g *transition.Graph, objections []Objection) *transition.Graph {
	gone := map[transition.ActionID]bool{}
	for _, o := range objections {
		gone[o.Action] = true
	}
	safe := *g
	safe.Synapses = slices.Clone(g.Synapses)
	for before := -1; before != len(safe.Synapses); {
		before = len(safe.Synapses)
		safe.Synapses = slices.DeleteFunc(safe.Synapses, func(s transition.Synapse) bool {
			if slices.ContainsFunc(s.Inputs, func(id transition.ActionID) bool { return gone[id] }) {
				gone[s.Action.ID] = true
			}
			return gone[s.Action.ID]
		})
	}
	return &safe
}
