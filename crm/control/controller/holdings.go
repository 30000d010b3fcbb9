package controller

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/risk"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/scheduler/placement"
	"systole/crm/status"
	"systole/resources"
)

// This file says what a lost node may be running. The configuration may have changed since, and the node has not heard of that.

// holding is a primitive that a node may be running.
type holding struct {
	id         string
	sharesData bool
	replica    bool // it is an anonymous instance of a clone, and is not promoted
	unpromoted bool
}

func (h holding) mayRunTwice() bool { return h.replica && !h.sharesData }
func (h holding) writesData() bool  { return h.sharesData && !h.unpromoted }

func (c *Controller) holdings(r command.NodeRecord) (all []holding) {
	view := effective.Read(c.cib.Root(), c.now)
	for _, id := range slices.Concat(unstopped(r), c.sentTo(r.Name), c.unprobed(r)) {
		all = append(all, holdingOf(view, r, id))
	}
	return all
}

// unstopped lists what has a history on a node that does not end with the resource stopped.
func unstopped(r command.NodeRecord) (ids []string) {
	for h := range r.Histories() {
		last := h.Last()
		foundSince := func(op command.Operation) bool { return op.Call() > last.Call() && !op.Stopped() }
		active := !last.Stopped() || slices.ContainsFunc(findings(h), foundSince)
		if active && !isPresumedStop(last) && h.Agent().Class != resources.ClassStonith {
			ids = append(ids, h.Resource())
		}
	}
	return ids
}

// findings are the results of the monitors that still run, and a failure that no other operation has followed.
func findings(h command.History) []command.Operation {
	all := slices.Collect(h.Monitors())
	if failure := h.LastFailure(); failure.Exists() && failure.Call() > h.Last().Call() {
		all = append(all, failure)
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

// unprobed lists what has no history on a node, unless the cluster never looks for it there.
func (c *Controller) unprobed(r command.NodeRecord) (ids []string) {
	s := status.Unpack(c.cib.Root(), c.now)
	node, known := s.Node(r.Name)
	if !known {
		return nil
	}
	eligible := placement.Eligible(s)
	for i := range s.Resources {
		res := &s.Resources[i]
		id := res.ID
		if s.Whole(res.Index) != res.Index { // anonymous instances share one history
			id = res.BaseID
		}
		isService := res.Kind == model.Primitive && !res.FenceDevice && !res.Orphan
		if isService && !r.History(id).Exists() && eligible.Discovers(res.Index, node.Index) {
			ids = append(ids, id)
		}
	}
	return ids
}

// holdingOf assumes the worst of a resource that has been deleted, or has another agent now.
func holdingOf(view *effective.View, node command.NodeRecord, id string) holding {
	history := node.History(id)
	r, configured := view.Resource(id)
	if !configured || history.Exists() && history.Agent().Type != r.Agent().Type {
		return holding{id: id, sharesData: true}
	}
	clone, cloned := view.Cloned(r)
	promoted := showsPromotion(history)
	evicted := history.Exists() && isBarred(view, r, node.Name)
	if cloned && (clone.Unique || promoted || evicted) {
		r.Within = nil // another node may take this instance's place, so it counts as if it were not cloned
	}
	holdsLocks := r.Agent().Type == "controld" // the others release the locks of a node that counts as stopped
	h := holding{id: id, sharesData: holdsLocks || risk.MayShareData(view, r)}
	h.unpromoted = clone.Promotable && history.Last().Running() && !promoted
	h.replica = cloned && clone.Max > 1 && !clone.Unique && (h.unpromoted || !clone.Promotable)
	return h
}

// showsPromotion also reads the monitors, because a reload is recorded as a start, and an administrator may have promoted the instance.
func showsPromotion(h command.History) bool {
	return slices.ContainsFunc(append(findings(h), h.Last()), func(op command.Operation) bool {
		code := op.Code().Plain()
		return op.Action() == resources.ActionPromote || code == resources.RunningPromoted || code == resources.FailedPromoted
	})
}

func isBarred(view *effective.View, r effective.Resource, node string) bool {
	here := func(b effective.Ban) bool { return b.Node == node }
	return cib.True(view.Node(node)["witness"]) || slices.ContainsFunc(view.Bans(r, view.Nodes()), here)
}
