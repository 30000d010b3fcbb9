package node

import (
	"systole/crm/alerts"
	"systole/crm/cib"
	"systole/crm/command"
)

// This file connects the node with the alert agents (crm/alerts).

// newTeller prepares the sending of alerts; nil when there are none.
func (n *Node) newTeller(t *alerts.Teller) *alerts.Teller {
	if t == nil {
		return nil
	}
	t.Node, t.Cluster, t.Deliver, t.Log = n.cfg.Name, n.cfg.Cluster, n.cfg.Alerts, n.log
	t.Began = func(c *cib.CIB) bool { return command.RecordOf(c, n.cfg.Name).Incarnation == n.incarnation }
	t.DC = func() bool { return n.store.DC().Active }
	return t
}

// Tell sends an alert about an event that only this node knows about. It never waits.
func (n *Node) Tell(e alerts.Event) {
	if n.alerts != nil {
		n.alerts.Tell(e)
	}
}
