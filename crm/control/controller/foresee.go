package controller

import (
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/lease"
)

// Foresee predicts, for the failover forecast, what a DC would do about a silent node. verdict is the stage that the
// loss has reached: NodeLapsed, NodeSilenced, or NodeProven, which also stands for a fencing. recorded is the CIB with
// what the DC would write. input is what it would plan from; nil if no resource may start elsewhere yet.
func Foresee(doc *cib.CIB, node string, verdict lease.EventKind, now time.Time) (recorded, input *cib.CIB) {
	states := map[lease.EventKind]memberState{lease.NodeLapsed: lapsed, lease.NodeSilenced: silenced, lease.NodeProven: fenced}
	c := &Controller{cib: doc, now: now}
	c.nodes = map[string]*member{node: {state: states[verdict]}}
	record := func(change Change) {
		for _, e := range Entries(change, command.OwnEntry("", node, now)) {
			c.cib, _ = command.Apply(c.cib, e) // a refused entry leaves the CIB as it is
		}
	}
	state, known := c.desiredState(node)
	if known {
		record(state)
	}
	released := c.releasedOn(node)
	switch {
	case len(released) > 0:
		record(Silenced{Node: node, Resources: released})
	case !state.Clear:
		return c.cib, nil
	}
	return c.cib, c.withSuspectsFrozen()
}
