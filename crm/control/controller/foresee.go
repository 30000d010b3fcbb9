package controller

import (
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/lease"
)

// Foresee returns what a DC records on a verdict about a silent node, and the CIB that it then plans from; nil if the verdict releases nothing.
// The verdict is NodeLapsed, NodeSilenced or NodeProven, which also stands for a fencing.
func Foresee(doc *cib.CIB, node string, verdict lease.EventKind, now time.Time) (recorded, input *cib.CIB) {
	states := map[lease.EventKind]memberState{lease.NodeLapsed: lapsed, lease.NodeSilenced: silenced, lease.NodeProven: fenced}
	c := &Controller{}
	c.cib = doc
	c.now = now
	c.nodes = map[string]*member{node: {state: states[verdict]}}
	record := func(change Change) {
		for _, e := range Entries(change, command.OwnEntry("", node, now)) {
			c.cib, _ = command.Apply(c.cib, e) // what is refused releases nothing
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
