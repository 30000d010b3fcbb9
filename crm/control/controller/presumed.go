package controller

import (
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/activity"
	"systole/crm/status"
)

// This file lets resources of a lost node start elsewhere before the others, if the end of the node lease alone has
// made them harmless.

// NoTransition is the UUID in the keys of results that do not belong to a transition.
const NoTransition = "00000000-0000-0000-0000-000000000000"

// silencedReason tells people about a stop that the node has not reported.
const silencedReason = "the node's lease has expired, so the resource is no longer active there"

// isPresumedStop says whether a DC has recorded a stop in the node's absence. No transition has ordered such a stop, and it
// has no call number, because no executor has run it.
func isPresumedStop(op command.Operation) bool {
	return stoppedUnordered(op) && op.Call() < 0
}

// Intact returns those of some nodes from which no DC has taken anything: they are online, no stop was recorded in their absence,
// and none of their results was forgotten.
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

// writePresumedStops lets some resources of a lost node start elsewhere early. What the end of the lease has silenced is
// recorded as stopped at once. Everything else, such as a systemd unit, may still be stopping and must wait until
// the whole give-up bound has passed.
func (c *Controller) writePresumedStops() {
	for _, name := range command.NodeNames(c.cib) {
		ids := c.releasedOn(name)
		if len(ids) == 0 || slices.ContainsFunc(pendingChanges[Silenced](c), func(s Silenced) bool { return s.Node == name }) {
			continue
		}
		m := c.nodes[name]
		c.propose(Silenced{Node: name, Resources: ids}, func(ok bool) {
			switch {
			case !ok:
				m.apply(silenceRefused)
			case m.state.present():
				c.reprobePresumedStops(name)
			}
		})
	}
}

// releasedOn lists the resources of a silent node that may be recorded as stopped now.
func (c *Controller) releasedOn(name string) []string {
	var ids []string
	switch state := c.stateOf(name); {
	case state == lapsed:
		ids = c.quickOn(c.record(name))
	case state == silenced && !c.fencingEnabled():
		ids = silencedOn(c.record(name))
	}
	return ids
}

// silencedOn lists the resources of a lost node that the end of its lease has silenced, and that are not
// recorded as stopped yet.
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
