package explain

import (
	"slices"

	"systole/crm/planning/scheduler"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// This file traces a resource that does not run back to the resource with the root cause, for crm/view/health.

// Outages answers questions about the resources that one scheduling run leaves without a node or without a promotion.
type Outages struct{ t *reporter }

// NewOutages prepares to explain a scheduler run. It repeats the placement to record the reasons.
func NewOutages(result *scheduler.Result) Outages { return Outages{newReporter(result, nil)} }

// First follows the dependencies of a primitive that will not run, and returns the resource with the root cause. That is the
// primitive itself, another primitive, or a promotable clone that has no promoted instance.
func (o Outages) First(id status.ResID) status.ResID {
	for seen := []status.ResID{}; !slices.Contains(seen, id); {
		seen = append(seen, id)
		if next := o.t.missingDependency(id); next != status.NoRes {
			id = next
		}
	}
	return id
}

// missingDependency returns a resource that id needs and that will not run, or NoRes if the cause lies in id itself.
func (t *reporter) missingDependency(id status.ResID) status.ResID {
	s := t.result.Status
	if len(s.Resources[id].Children) > 0 || t.globalBlockers(id) != nil {
		return status.NoRes
	}
	if c, planned := t.change(id); planned && c.Blocked {
		if text, dependency := t.causePath(c, waitingFor); text != "" {
			return dependency
		}
		_, dependency := t.stoppedDependency(c)
		return dependency
	}
	for n := range s.Nodes {
		o, ok := t.findBlocker(id, status.NodeID(n))
		if ok && o.of != id && !slices.ContainsFunc(primitives(s, []status.ResID{o.of}), t.willServe) { // another resource is the cause, and it is down
			return o.of
		}
	}
	return status.NoRes
}

// willServe reports whether a primitive is going to run. In a promotable clone, only the promoted instance counts.
func (t *reporter) willServe(id status.ResID) bool {
	s := t.result.Status
	r := &s.Resources[id]
	promoted := t.result.Placement.Role[id] == status.RolePromoted && (!r.Blocked || r.Role == status.RolePromoted)
	return t.target[id] != status.NoNode && (!s.Resources[s.Top(id)].Promotable || promoted)
}

// Causes returns why a primitive runs nowhere, and which of these causes are failures. A cause that applies only to
// some nodes begins with their names.
func (o Outages) Causes(id status.ResID) (all, failures []string) {
	o.t.subject = []status.ResID{id}
	_, all = o.t.outcome(id)
	return all, o.t.blockersByNode(id, pastFailure)
}

// Awaits returns the nodes that could run a primitive if only they were online.
func (o Outages) Awaits(id status.ResID) (nodes []string) {
	s := o.t.result.Status
	for _, n := range s.NodesByName {
		why := slices.DeleteFunc(slices.Clone(o.t.refusals(id, n)), func(r placement.Reason) bool { return r.Kind == placement.NoRoomForInstance })
		if len(why) == 1 && why[0].Kind == placement.NodeOffline {
			nodes = append(nodes, s.Nodes[n].Name)
		}
	}
	return nodes
}

// InStandby returns the online nodes in standby that could otherwise run a primitive. Earlier failures there are disregarded.
func (o Outages) InStandby(id status.ResID) (nodes []string) {
	isOther := func(r placement.Reason) bool {
		hasFailed := r.Kind == placement.FailedOnce || r.Kind == placement.FailedTooOften
		return r.Kind != placement.NodeUnavailable && r.Kind != placement.NoRoomForInstance && !hasFailed
	}
	s := o.t.result.Status
	for _, n := range s.NodesByName {
		if node := &s.Nodes[n]; node.Online && node.Standby && !slices.ContainsFunc(o.t.refusals(id, n), isOther) {
			nodes = append(nodes, node.Name)
		}
	}
	return nodes
}

// Unpromoted says of each instance of a clone why it is not promoted.
func (o Outages) Unpromoted(clone status.ResID) []string { return o.t.unpromoted(clone) }

// LacksTicket reports whether a primitive is kept from running by a ticket, which means that another site is to run it.
func (o Outages) LacksTicket(id status.ResID) bool {
	return o.t.blockersByNode(id, missingTicket) != nil
}
