package controller

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/activity"
	"systole/crm/control/risk"
	"systole/crm/effective"
	"systole/crm/status"
	"systole/resources"
)

// This file says what a lost node may be running. The configuration may have changed since, and the node has not heard of that.

// activeResource is a primitive that a node may be running.
type activeResource struct {
	id         string
	unprobed   bool
	sharesData bool
	replica    bool // it is an anonymous instance of a clone, and is not promoted
	unpromoted bool
}

func (h activeResource) mayRunTwice() bool { return h.replica && !h.sharesData }
func (h activeResource) writesData() bool  { return h.sharesData && !h.unpromoted }

func (c *Controller) activeResources(r command.NodeRecord) (all []activeResource) {
	view := effective.Read(c.cib.Root(), c.now)
	s := status.Unpack(c.cib.Root(), c.now)
	if node, known := s.Node(r.Name); known {
		for _, instance := range activity.Read(s).On(node) {
			all = append(all, classifyResource(view, r, instance))
		}
	}
	for _, id := range c.sentTo(r.Name) {
		all = append(all, classifyResource(view, r, activity.Instance{ID: id, Activity: command.MayRun}))
	}
	return all
}

// sentTo lists what a live migration, even a failed one, may have brought to a node. Only the history of the source shows that.
func (c *Controller) sentTo(node string) (ids []string) {
	for source := range command.Records(c.cib) {
		for h := range source.Histories() {
			for op := range h.Operations() {
				if op.Action() == resources.ActionMigrateTo && op.MigrationTarget() == node {
					ids = append(ids, h.Resource())
				}
			}
		}
	}
	return ids
}

// classifyResource assumes the worst of a resource that has been deleted, or has another agent now.
func classifyResource(view *effective.View, node command.NodeRecord, instance activity.Instance) activeResource {
	id := instance.ID
	history := node.History(id)
	r, configured := view.Resource(id)
	if !configured || history.Exists() && history.Agent().Type != r.Agent().Type {
		return activeResource{id: id, unprobed: instance.Unprobed, sharesData: true}
	}
	clone, cloned := view.Cloned(r)
	promoted := instance.Activity == command.MayBePromoted
	evicted := history.Exists() && isBanned(view, r, node.Name)
	if cloned && (clone.Unique || promoted || evicted) {
		r.Within = nil // another node may take this instance's place, so it counts as if it were not cloned
	}
	holdsLocks := r.Agent().Type == "controld" // the others release the locks of a node that counts as stopped
	h := activeResource{id: id, unprobed: instance.Unprobed, sharesData: holdsLocks || risk.MayShareData(view, r)}
	h.unpromoted = clone.Promotable && !promoted
	h.replica = cloned && clone.Max > 1 && !clone.Unique && (h.unpromoted || !clone.Promotable)
	return h
}

func isBanned(view *effective.View, r effective.Resource, node string) bool {
	here := func(b effective.Ban) bool { return b.Node == node }
	return cib.True(view.Node(node)["witness"]) || slices.ContainsFunc(view.Bans(r, view.Nodes()), here)
}
