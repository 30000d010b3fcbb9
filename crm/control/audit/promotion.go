package audit

import (
	"slices"

	"systole/crm/control/activity"
	"systole/crm/status"
	"systole/crm/transition"
	"systole/resources"
)

// This file counts the instances that may be promoted when a promotion begins.

// Doubt is an instance that may be promoted when a promotion begins, although the scheduler does not take it for
// promoted: its demote or its stop has failed, or it has yet to be probed.
type Doubt struct {
	activity.Instance
	Promotion *transition.Action
	// Settlers are the actions of the graph that would end the doubt. The promotion waits for none of them.
	Settlers []transition.ActionID
}

// Doubts lists those of all promotions in a graph.
func Doubts(s *status.Status, g *transition.Graph) (all []Doubt) {
	a := read(s, g)
	for _, op := range a.operations {
		if op.is(resources.ActionPromote) && !a.promotedAlready(op) {
			all = append(all, a.doubts(op)...)
		}
	}
	return all
}

func (a *auditor) againstPromotion(op operation, doubts []Doubt) string {
	if a.promotedAlready(op) {
		return ""
	}
	clone := a.s.Resources[a.s.Top(op.rsc.Index)].Clone
	if clone == nil {
		return "it is not promotable"
	}
	var held []string
	for _, c := range a.copies(op.rsc) {
		for _, n := range c.Active {
			if c.Role == status.RolePromoted && !a.ended(op, c, n, resources.ActionDemote, resources.ActionStop) {
				held = append(held, c.ID+" on "+a.s.NameOf(n))
			}
		}
		for _, other := range a.of[c.Index] {
			if other.is(resources.ActionPromote) && other.ID != op.ID {
				held = append(held, c.ID+" on "+other.Node)
			}
		}
	}
	for _, d := range doubts {
		held = append(held, d.ID+" on "+d.Node.Name)
	}
	return beyond(clone.PromotedMax, "promoted", held)
}

func (a *auditor) promotedAlready(op operation) bool {
	promoted := op.rsc.Role == status.RolePromoted && op.rsc.ActiveOn(op.node)
	return promoted && !a.ended(op, op.rsc, op.node, resources.ActionDemote, resources.ActionStop)
}

func (a *auditor) doubts(promotion operation) (all []Doubt) {
	awaited := func(id transition.ActionID) bool { return a.follows(promotion, id) }
	for _, rival := range a.mayBePromoted(promotion.rsc.BaseID) {
		copies := a.standingFor(rival)
		if a.counted(copies, rival.Node.Index) || a.ended(promotion, rival.Resource, rival.Node.Index) {
			continue
		}
		if settlers := a.settlers(copies, rival.Node); !slices.ContainsFunc(settlers, awaited) {
			all = append(all, Doubt{rival, promotion.Action, settlers})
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

// standingFor returns the resources that may stand for an instance in the graph.
func (a *auditor) standingFor(i activity.Instance) []*status.Resource {
	if i.Resource.Unique {
		return []*status.Resource{i.Resource}
	}
	return a.copies(i.Resource)
}

// counted says whether the scheduler takes one of some copies for promoted on a node, or promotes it there.
func (a *auditor) counted(copies []*status.Resource, n status.NodeID) bool {
	promotes := func(op operation) bool { return op.node == n && op.is(resources.ActionPromote) }
	return slices.ContainsFunc(copies, func(c *status.Resource) bool {
		return c.Role == status.RolePromoted && c.ActiveOn(n) || slices.ContainsFunc(a.of[c.Index], promotes)
	})
}

// settlers are the actions after whose success none of some copies is promoted on a node.
func (a *auditor) settlers(copies []*status.Resource, node *status.Node) (all []transition.ActionID) {
	if fencing, planned := a.fencings[node.Name]; planned {
		return []transition.ActionID{fencing}
	}
	for _, c := range copies {
		for _, op := range a.of[c.Index] {
			probe := op.is(resources.ActionMonitor) && op.Interval() == 0 && op.TargetRC() != resources.RunningPromoted
			if op.node == node.Index && (probe || op.is(resources.ActionDemote, resources.ActionStop)) {
				all = append(all, op.ID)
			}
		}
	}
	return all
}
