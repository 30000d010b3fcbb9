package controller

import (
	"systole/crm/command"
	"systole/crm/transition"
	"systole/resources"
)

// A node that leaves in good order has stopped everything except unmanaged resources. Those go on running there. Their history
// is kept, and nothing happens as long as they are unmanaged. When a plan wants to start one of them on another node, the node
// that left counts as lost first: it is fenced, or the cluster waits for the proof that it is silent.

// claimLeftBehind finds the first resource that a plan starts or promotes although it still runs on a node that has left.
// Instances of a clone do not count: they may run on several nodes.
func (c *Controller) claimLeftBehind(g *transition.Graph) (node, resource string) {
	for r := range command.Records(c.cib) {
		if !r.Behind || r.Expected {
			continue
		}
		for _, s := range g.Synapses {
			a := s.Action
			if a.Resource == nil || a.Node == r.Name {
				continue
			}
			h := r.History(a.Resource.ID)
			startsTwice := a.Is(resources.ActionStart) && a.Meta("clone") == "" && h.Activity(false) > command.Stopped
			promotesTwice := a.Is(resources.ActionPromote) && h.Activity(true) == command.MayBePromoted
			if !h.Empty() && (startsTwice || promotesTwice) {
				c.member(r.Name).apply(isClaimed)
				return r.Name, a.Resource.ID
			}
		}
	}
	return "", ""
}
