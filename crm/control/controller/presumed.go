package controller

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/activity"
	"systole/crm/planning/status"
)

// This file records presumed stops. Some resources of a silent node are harmless once its lease has expired, such as virtual IPs
// that its kernel guard (an nftables rule) blocks. The coordinator (DC) records them as stopped, so that they move early.

// NoTransition is the UUID in the keys of results that do not belong to a transition.
const NoTransition = "00000000-0000-0000-0000-000000000000"

const silencedReason = "the node's lease has expired, so the resource is no longer active there"

// isPresumedStop reports whether a DC has recorded a stop in the node's absence. No transition has ordered such a stop, and it
// has no call number, because no executor has run it.
func isPresumedStop(op command.Operation) bool {
	return stoppedUnordered(op) && op.Call() < 0
}

// Intact returns those of the nodes whose resources no DC has taken over: they are online, have no presumed stop, and
// have a history for each resource that needs a probe.
func Intact(doc *cib.CIB, nodes []string, now time.Time) []string {
	s := status.Unpack(doc.Root(), now)
	reader := activity.Read(s)
	return slices.DeleteFunc(slices.Clone(nodes), func(name string) bool {
		r := command.RecordOf(doc, name)
		node, known := s.Node(name)
		if !known || !r.Online {
			return true
		}
		for h := range r.Histories() {
			if isPresumedStop(h.Last()) {
				return true
			}
		}
		return slices.ContainsFunc(reader.On(node), func(i activity.Instance) bool { return i.Unprobed })
	})
}

// writePresumedStops proposes the records of presumed stops. A silent node's other resources, such as systemd units, may still be
// stopping, and must wait for proof.
func (c *Controller) writePresumedStops() {
	for _, name := range command.NodeNames(c.cib) {
		ids := c.presumedStoppedOn(name)
		if len(ids) == 0 || slices.ContainsFunc(pendingChanges[Silenced](c), func(s Silenced) bool { return s.Node == name }) {
			continue
		}
		m := c.nodes[name]
		c.propose(Silenced{Node: name, Resources: ids}, func(ok bool) {
			switch {
			case !ok:
				m.apply(silenceRefused)
			case m.state.isOnline():
				c.reprobePresumedStops(name)
			}
		})
	}
}

// presumedStoppedOn lists the resources of a silent node that may be recorded as stopped now, so that they can start elsewhere.
func (c *Controller) presumedStoppedOn(name string) []string {
	switch state := c.stateOf(name); {
	case state == lapsed:
		return c.quickOn(c.record(name))
	case state == silenced && !c.fencingEnabled():
		return silencedOn(c.record(name))
	}
	return nil
}

// silencedOn lists the virtual IPs of a lost node that its kernel guard blocks, and that are not recorded as stopped yet.
func silencedOn(r command.NodeRecord) (out []string) {
	if !r.Unproven || r.Behind {
		return nil
	}
	for _, id := range r.MayRun() {
		if h := r.History(id); !h.Last().Pending() && h.SilencedBy(r.Incarnation) {
			out = append(out, id)
		}
	}
	return out
}
