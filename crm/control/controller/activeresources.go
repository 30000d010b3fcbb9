package controller

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/activity"
	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file lists what a lost node may be running, so that proof.go can decide whether the node must be fenced. It
// assumes the worst, because the configuration may have changed since the node was lost.

// activeResource is a primitive that a node may be running.
type activeResource struct {
	id         string
	unprobed   bool // the node has no history of it
	sharesData bool // it may use data that other nodes use too
	replica    bool // it is an anonymous instance of a clone, and is not promoted
	unpromoted bool // it is promotable, and known not to be promoted
}

func (h activeResource) mayRunTwice() bool { return h.replica && !h.sharesData }
func (h activeResource) writesData() bool  { return h.sharesData && !h.unpromoted }

// activeResources lists the primitives that may be active on a node, including those that a migration sent there.
func (c *Controller) activeResources(r command.NodeRecord) (all []activeResource) {
	view := effective.Read(c.cib.Root(), c.now)
	s := status.Unpack(c.cib.Root(), c.now)
	if node, known := s.Node(r.Name); known {
		for _, instance := range activity.Read(s).On(node) {
			all = append(all, classifyResource(view, r, instance))
		}
	}
	for _, id := range c.migratedTo(r.Name) {
		all = append(all, classifyResource(view, r, activity.Instance{ID: id, Activity: command.MayRun}))
	}
	return all
}

// migratedTo lists what a live migration, even a failed one, may have brought to a node. Only the history of the source shows that.
func (c *Controller) migratedTo(node string) (ids []string) {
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

// classifyResource describes one instance on a node. If the resource was deleted, or its agent was changed, nothing is known
// about what runs there, so it is assumed to share data.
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
	holdsLocks := r.Agent().Type == "controld" // DLM: the other nodes release this node's locks once it counts as stopped
	h := activeResource{id: id, unprobed: instance.Unprobed, sharesData: holdsLocks || risk.MayShareData(view, r)}
	h.unpromoted = clone.Promotable && !promoted
	h.replica = cloned && clone.Max > 1 && !clone.Unique && (h.unpromoted || !clone.Promotable)
	return h
}

// isBanned reports whether the configuration keeps a resource off a node.
func isBanned(view *effective.View, r effective.Resource, node string) bool {
	here := func(b effective.Ban) bool { return b.Node == node }
	return cib.True(view.Node(node)["witness"]) || slices.ContainsFunc(view.Bans(r, view.Nodes()), here)
}
