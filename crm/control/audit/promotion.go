package audit

import (
	"slices"

	"systole/crm/control/activity"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file counts the instances that may be promoted when a promotion begins, so that promoted-max is never exceeded.

// UncertainInstance is an instance that may be promoted when a promotion begins, although the scheduler assumes that it
// is not: its demote or its stop has failed, or it has yet to be probed.
type UncertainInstance struct {
	activity.Instance
	Promotion *transition.Action
	// Resolvers are the planned actions, such as a probe, that would end the uncertainty. Promotion waits for none of them.
	Resolvers []transition.ActionID
}

// UncertainInstances lists the uncertain instances of all promotions in a graph.
func UncertainInstances(s *status.Status, g *transition.Graph) (all []UncertainInstance) {
	a := newAuditor(s, g)
	for _, op := range a.operations {
		if op.is(resources.ActionPromote) && !a.promotedAlready(op) {
			all = append(all, a.uncertainInstances(op)...)
		}
	}
	return all
}

// promotionObjection objects to a promotion if promoted-max instances, including the uncertain ones, may be promoted.
func (a *auditor) promotionObjection(op operation, uncertain []UncertainInstance) string {
	if a.promotedAlready(op) {
		return ""
	}
	clone := a.s.Resources[a.s.Top(op.rsc.Index)].Clone
	if clone == nil {
		return "it is not promotable"
	}
	var holders []string
	for _, c := range a.copies(op.rsc) {
		for _, n := range c.Active {
			if c.Role == status.RolePromoted && !a.endsBefore(op, c, n, resources.ActionDemote, resources.ActionStop) {
				holders = append(holders, c.ID+" on "+a.s.NameOf(n))
			}
		}
		for _, other := range a.operationsOf[c.Index] {
			if other.is(resources.ActionPromote) && other.ID != op.ID {
				holders = append(holders, c.ID+" on "+other.Node)
			}
		}
	}
	for _, d := range uncertain {
		holders = append(holders, d.ID+" on "+d.Node.Name)
	}
	return limitObjection(clone.PromotedMax, "promoted", holders)
}

func (a *auditor) promotedAlready(op operation) bool {
	promoted := op.rsc.Role == status.RolePromoted && op.rsc.ActiveOn(op.node)
	return promoted && !a.endsBefore(op, op.rsc, op.node, resources.ActionDemote, resources.ActionStop)
}

func (a *auditor) uncertainInstances(promotion operation) (all []UncertainInstance) {
	awaited := func(id transition.ActionID) bool { return a.waitsFor(promotion, id) }
	for _, other := range a.mayBePromoted(promotion.rsc.BaseID) {
		copies := a.candidatesFor(other)
		if a.counted(copies, other.Node.Index) || a.endsBefore(promotion, other.Resource, other.Node.Index) {
			continue
		}
		if resolvers := a.resolvers(copies, other.Node); !slices.ContainsFunc(resolvers, awaited) {
			all = append(all, UncertainInstance{other, promotion.Action, resolvers})
		}
	}
	return all
}

func (a *auditor) mayBePromoted(primitive string) []activity.Instance {
	if a.promoted == nil {
		a.promoted = map[string][]activity.Instance{}
		for _, i := range activity.Read(a.s).Promoted() {
			a.promoted[i.Resource.BaseID] = append(a.promoted[i.Resource.BaseID], i)
		}
	}
	return a.promoted[primitive]
}

// candidatesFor returns the resources that may represent an instance in the graph.
func (a *auditor) candidatesFor(i activity.Instance) []*status.Resource {
	if i.Resource.Unique {
		return []*status.Resource{i.Resource}
	}
	return a.copies(i.Resource)
}

// counted reports whether the scheduler already counts one of the copies as promoted on a node, or plans to promote it there.
func (a *auditor) counted(copies []*status.Resource, n status.NodeID) bool {
	promotes := func(op operation) bool { return op.node == n && op.is(resources.ActionPromote) }
	return slices.ContainsFunc(copies, func(c *status.Resource) bool {
		return c.Role == status.RolePromoted && c.ActiveOn(n) || slices.ContainsFunc(a.operationsOf[c.Index], promotes)
	})
}

// resolvers returns the planned actions whose success would prove that none of the copies is promoted on a node.
func (a *auditor) resolvers(copies []*status.Resource, node *status.Node) (all []transition.ActionID) {
	if fencing, planned := a.fencings[node.Name]; planned {
		return []transition.ActionID{fencing}
	}
	for _, c := range copies {
		for _, op := range a.operationsOf[c.Index] {
			probe := op.is(resources.ActionMonitor) && op.Interval() == 0 && op.TargetRC() != resources.RunningPromoted
			if op.node == node.Index && (probe || op.is(resources.ActionDemote, resources.ActionStop)) {
				all = append(all, op.ID)
			}
		}
	}
	return all
}
