package controller

import (
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file handles unmanaged resources that keep running on a node after its clean shutdown. Their history is kept. If
// a plan later starts one on another node, the node that left first counts as lost: it is fenced, or the cluster waits
// for other proof that the resource has stopped.

// markLeftBehindAsLost finds the first resource that a plan starts or promotes although it still runs on a node that has left. It
// marks that node as claimed, so that it is treated as lost. Starts of clones do not count: they may run on several nodes.
func (c *Controller) markLeftBehindAsLost(g *transition.Graph) (node, resource string) {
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
