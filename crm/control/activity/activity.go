// Package activity computes what a node may be running: each resource is stopped there, may run, or may be promoted. The safety
// check of plans, the recovery from a node's loss and the health report use it.
//
// [command.History.Activity] reads what the node has recorded. This package adds what is not recorded: a resource that
// has yet to be probed may be doing anything, unless the configuration exempts the node from that probe. The answer is
// an upper bound, where crm/planning/status has the belief from which the scheduler plans. The package is pure.
package activity

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
	"systole/resources"
)

// Instance is a primitive that is not known to be stopped on a node.
type Instance struct {
	// ID is the name that the node has for it. The instances of an anonymous clone share one.
	ID string
	// Resource is the primitive or, in an anonymous clone, any of its instances. It is nil if it was deleted.
	Resource *status.Resource
	Node     *status.Node
	Activity command.Activity
	// Unprobed says that the node has no history of it.
	Unprobed bool
}

// Reader reads one status. It belongs to one goroutine.
type Reader struct {
	s        *status.Status
	eligible *placement.Eligibility // nil until it is needed
}

// Read returns the reader of a status.
func Read(s *status.Status) *Reader { return &Reader{s: s} }

// On lists what a node may be running, whether or not the node is online. Fence devices do not count.
func (r *Reader) On(node *status.Node) []Instance {
	services := r.primitives(func(p *status.Resource) bool { return !p.FenceDevice })
	return r.list(node, services, func(h command.History) bool { return h.Agent().Class != resources.ClassStonith })
}

// Promoted lists the instances of promotable clones that may be promoted, on all nodes that are not known to be off.
func (r *Reader) Promoted() (all []Instance) {
	promotable := r.primitives(func(p *status.Resource) bool { return p.Promotable })
	if len(promotable) == 0 {
		return nil
	}
	names := map[string]bool{}
	for _, p := range promotable {
		names[p.BaseID] = true
	}
	concerns := func(h command.History) bool { return names[status.BaseName(h.Resource())] }
	for _, n := range r.s.NodesByName {
		if node := &r.s.Nodes[n]; !knownOff(node) {
			all = append(all, r.list(node, promotable, concerns)...)
		}
	}
	return slices.DeleteFunc(all, func(i Instance) bool { return i.Activity < command.MayBePromoted || i.Resource == nil })
}

// knownOff reports whether a node counts as off. A node that shut down and left unmanaged resources running also counts as off,
// until the controller marks it as expected again because it wants to start those resources elsewhere.
func knownOff(node *status.Node) bool {
	record := command.ReadRecord(node.State)
	mustBeRecovered := record.Behind && record.Expected
	return !node.Online && !node.Unclean && !node.Unproven && !mustBeRecovered
}

// primitives returns the configured primitives that pass a test; of an anonymous clone, those of one instance.
func (r *Reader) primitives(wanted func(*status.Resource) bool) (all []*status.Resource) {
	listed := map[string]bool{}
	for i := range r.s.Resources {
		p := &r.s.Resources[i]
		if p.Kind == model.Primitive && !p.Orphan && wanted(p) && !listed[r.nameOf(p)] {
			listed[r.nameOf(p)] = true
			all = append(all, p)
		}
	}
	return all
}

// list returns the instances that may be active on a node. These are the ones whose operation history says so, among the
// histories that concerns selects, and the given primitives that have not been probed on the node yet.
func (r *Reader) list(node *status.Node, primitives []*status.Resource, concerns func(command.History) bool) []Instance {
	var all []Instance
	recorded := map[string]bool{}
	for h := range command.ReadRecord(node.State).Histories() {
		if h.Empty() || !concerns(h) {
			continue
		}
		p := r.configured(h.Resource())
		if p != nil {
			recorded[r.nameOf(p)] = true
		}
		if activity := h.Activity(p != nil && p.Promotable); activity > command.Stopped {
			all = append(all, Instance{ID: h.Resource(), Resource: p, Node: node, Activity: activity})
		}
	}
	for _, p := range primitives {
		if id := r.nameOf(p); !recorded[id] && r.probes(p, node) {
			all = append(all, Instance{ID: id, Resource: p, Node: node, Activity: command.Unknown(p.Promotable), Unprobed: true})
		}
	}
	return all
}

// configured returns the primitive for a history's ID, even if it was cloned or uncloned since; nil if it was deleted.
func (r *Reader) configured(id string) *status.Resource {
	base := status.BaseName(id)
	for _, name := range []string{id, base, base + ":0"} {
		if p, known := r.s.Resource(name); known && p.Kind == model.Primitive && !p.Orphan {
			return p
		}
	}
	return nil
}

// nameOf is the name under which nodes record a primitive.
func (r *Reader) nameOf(p *status.Resource) string {
	if anonymous := r.s.Whole(p.Index) != p.Index; anonymous {
		return p.BaseID
	}
	return p.ID
}

// probes reports whether the cluster probes a primitive on a node.
func (r *Reader) probes(p *status.Resource, node *status.Node) bool {
	inContainer := p.Container != status.NoRes
	if !r.s.Options.Probes || node.DiscoveryOff || node.Kind != status.Member || inContainer {
		return false
	}
	if r.eligible == nil {
		r.eligible = new(placement.Eligible(r.s))
	}
	return r.eligible.Discovers(p.Index, node.Index)
}
