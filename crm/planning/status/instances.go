package status

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
)

// This file finds the resource that a node's history is about. For a clone, that says which node has web:0 and which has web:1.
//
// The configuration creates all instances, numbered from 0 (clone in build.go). Each run works out again which node has
// which number. The history of a globally unique clone names the instance. That of an anonymous clone says only "web", and
// instanceOn gives the node the lowest free instance. An inactive instance gets its node from the scheduler
// (placeInstances in scheduler/placement/clones.go), usually the lowest number first.

// findResource returns the resource to which a history entry on a node belongs. If none is configured, it creates an orphan.
func (h *historyReader) findResource(node NodeID, entry *cib.Element) ResID {
	base := BaseName(entry.ID())
	for i, name := range []string{entry.ID(), base, base + ":0"} { // the resource may have been cloned or uncloned since
		r, known := h.names.resources[name]
		switch {
		case !known || h.Resources[r].Kind != model.Primitive:
		case h.Whole(r) != r:
			return h.instanceOn(node, r)
		case i < 2: // never take instance 0 of a unique clone for a history without a number
			return r
		}
	}
	return h.orphan(entry)
}

// Whole returns the anonymous clone that contains r, whose instances all share one name in the history. Otherwise it returns r.
func (s *Status) Whole(r ResID) ResID {
	for p := s.Resources[r].Parent; p != NoRes; p = s.Resources[p].Parent {
		if s.Resources[p].Kind == model.Clone && !s.Resources[p].Unique {
			return p
		}
	}
	return r
}

// instanceOn returns the instance of an anonymous clone for a history on node n: the one that is already there, or else
// the lowest free one. It stays free if the node turns out not to run it. If all are taken, or an offline node must not
// use one up, it creates an extra instance as an orphan, which will be stopped.
func (h *historyReader) instanceOn(n NodeID, member ResID) ResID {
	clone := h.Whole(member)
	base := h.Resources[member].BaseID
	if bundle := h.Resources[clone].Parent; bundle != NoRes && h.Resources[bundle].Bundle != nil { // each node of a bundle is made for one replica
		for _, rep := range h.Resources[bundle].Bundle.Replicas {
			if rep.Node == n && rep.Member != NoRes {
				return rep.Member
			}
		}
	}
	node, c := &h.Nodes[n], &h.Resources[clone]
	surplus := !node.usable() && !node.Unproven && node.Kind != Guest && c.Clone.Max < len(h.Nodes) && !h.Resources[member].NeedsFencing
	free, freeInstance := NoRes, NoRes
	for _, instance := range c.Children {
		candidate, here, taken := NoRes, slices.Contains(h.reserved, instance), false
		for _, p := range append([]ResID{instance}, h.Resources[instance].Children...) {
			r := &h.Resources[p]
			if r.BaseID == base {
				candidate = p
			}
			here = here || r.ActiveOn(n)
			taken = taken || r.IsActive() || r.PendingNode != NoNode
		}
		switch {
		case candidate == NoRes: // the instance has no such member, which happens if a name is used twice
		case here && !h.Resources[candidate].ActiveOn(n): // another member of this cloned group was found on n
			return candidate
		case here: // n has a second history of the same resource
			surplus = true
		case !taken && free == NoRes:
			free, freeInstance = candidate, instance
		}
	}
	if surplus || free == NoRes {
		firstNew := h.instance(clone, len(c.Children))
		for p := firstNew; int(p) < len(h.Resources); p++ {
			h.Resources[p].Orphan = true
			if h.Resources[p].BaseID == base {
				free = p
			}
		}
		return free
	}
	h.reserved = append(h.reserved, freeInstance)
	return free
}

// orphan creates a resource for a history entry that is no longer in the configuration.
func (h *historyReader) orphan(entry *cib.Element) ResID {
	container := entry.Get("container")
	id := h.resource(implied(entry.ID(), entry.Get("class"), entry.Get("provider"), entry.Get("type"),
		pairs("meta_attributes", entry.ID()+"-meta_attributes", "container", container)), NoRes, "")
	r := &h.Resources[id]
	r.Orphan = true
	h.HaveFencing = h.HaveFencing || r.FenceDevice // so the last device is stopped, too
	if r.RemoteConnection {
		kind := Remote
		if _, known := h.names.resources[container]; known { // otherwise the guest's container is unknown
			kind = Guest
		}
		h.remoteNode(r.ID, kind)
	}
	h.contain(r)
	if h.Options.Truth("stop-removed-resources") {
		h.ban(id, NoNode, NoFailure, "removed from the configuration")
	} else {
		r.Managed = false
	}
	return id
}
