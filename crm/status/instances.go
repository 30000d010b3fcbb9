package status

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/model"
)

// This file finds the resource that a node's history is about. For a clone, that says which node has web:0 and which has web:1.
//
// The configuration makes all instances with their numbers, from 0 on (clone in make.go). What is looked for is the node of
// each number; the next run may find another. The history of a globally unique clone names the instance. That of an anonymous
// clone says only "web", and instanceOn gives the node the lowest instance that is free. An instance that runs nowhere gets its
// node from the scheduler (match in scheduler/placement/clones.go), as a rule the lowest number first.

// find is the resource that a node remembers by a name, made if nobody configured it. An anonymous clone's instances share one
// name: which one a node has is decided by where they are.
func (h *historian) find(node NodeID, entry *cib.Element) ResID {
	base := BaseName(entry.ID())
	for i, name := range []string{entry.ID(), base, base + ":0"} { // it may have been a clone, or be one now
		r, known := h.names.resources[name]
		switch {
		case !known || h.Resources[r].Kind != model.Primitive:
		case h.Whole(r) != r:
			return h.instanceOn(node, r)
		case i < 2:
			return r
		}
	}
	return h.orphan(entry)
}

// Whole is the anonymous clone that a resource is an instance of, or part of: nodes know all its instances by one name. Any other
// resource is whole itself.
func (s *Status) Whole(r ResID) ResID {
	for p := s.Resources[r].Parent; p != NoRes; p = s.Resources[p].Parent {
		if s.Resources[p].Kind == model.Clone && !s.Resources[p].Unique {
			return p
		}
	}
	return r
}

// instanceOn is the instance that a node's history of an anonymous clone belongs to: the one that is there already, or else
// the lowest that is nowhere. A node that does not run the clone only borrows it while its history is read. Where all are
// taken, or the place must not be used up by a node that is gone, an instance comes into being that is one too many, and must stop.
func (h *historian) instanceOn(n NodeID, member ResID) ResID {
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
	free, lender := NoRes, NoRes
	for _, instance := range c.Children {
		own, here, taken := NoRes, slices.Contains(h.lent, instance), false
		for _, p := range append([]ResID{instance}, h.Resources[instance].Children...) {
			r := &h.Resources[p]
			if r.BaseID == base {
				own = p
			}
			here = here || r.ActiveOn(n)
			taken = taken || r.IsActive() || r.PendingNode != NoNode
		}
		switch {
		case own == NoRes: // two things have the same name
		case here && !h.Resources[own].ActiveOn(n):
			return own
		case here:
			surplus = true
		case !taken && free == NoRes:
			free, lender = own, instance
		}
	}
	if surplus || free == NoRes {
		from := h.instance(clone, len(c.Children))
		for p := from; int(p) < len(h.Resources); p++ {
			h.Resources[p].Orphan = true
			if h.Resources[p].BaseID == base {
				free = p
			}
		}
		return free
	}
	h.lent = append(h.lent, lender)
	return free
}

// orphan makes a resource of what only a history knows. It exists until it is gone.
func (h *historian) orphan(entry *cib.Element) ResID {
	container := entry.Get("container")
	id := h.resource(implied(entry.ID(), entry.Get("class"), entry.Get("provider"), entry.Get("type"),
		pairs("meta_attributes", entry.ID()+"-meta_attributes", "container", container)), NoRes, "")
	r := &h.Resources[id]
	r.Orphan = true
	h.HaveFencing = h.HaveFencing || r.FenceDevice // so the last device is stopped, too
	if r.RemoteConnection {
		kind := Remote
		if _, known := h.names.resources[container]; known { // else nothing tells what the guest lives in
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
