package controller

import (
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
)

// Foresee predicts, for the failover forecast, what the coordinator (DC) would do about a silent node. verdict is how far the
// loss has got: NodeLapsed (lease expired), NodeSilenced (virtual IPs blocked) or NodeProven (stopped or fenced). recorded is the
// CIB after the DC's writes. input is the scheduler's input; nil if no resource may start elsewhere yet.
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
	released := c.presumedStoppedOn(node)
	switch {
	case len(released) > 0:
		record(Silenced{Node: node, Resources: released})
	case !state.Clear:
		return c.cib, nil
	}
	return c.cib, c.withSuspectsFrozen()
}
