package controller

import (
	"systole/crm/consensus/command"
	"systole/resources"
)

// This file keeps starts away from a node that is online but unlikely to carry them out: its disk has stalled, or it
// gets no lease (permission to run resources).

// nodeCondition records a node's new condition. When its disk recovers, the node may get starts again.
func (c *Controller) nodeCondition(e NodeCondition) {
	m := c.member(e.Node)
	recovered := m.condition.Stalled && !e.Stalled
	m.condition = e.Condition
	if !recovered {
		return
	}
	before := len(c.misses)
	c.forgetMisses(e.Node)
	if len(c.misses) < before {
		c.requestPlan("the disk of node " + e.Node + " is working again")
	}
}

// hasUnleasedNode reports whether an online node gets no leases. Planning then waits until the node is lost or has a
// lease again. The node may have stopped its resources when its lease expired. A start ordered there would be recorded
// as pending, and block the resource until there is proof that the node has stopped.
func (c *Controller) hasUnleasedNode() bool {
	for _, m := range c.nodes {
		if m.condition.Unleased && m.state.isOnline() {
			return true
		}
	}
	return false
}

// avoidStalled bans each resource that a plan starts from the nodes with stalled disks, unless no other node can run it.
func (c *Controller) avoidStalled(p Plan) {
	for name, m := range c.nodes {
		if !m.condition.Stalled {
			continue
		}
		for _, s := range p.Graph.Synapses {
			if a := s.Action; a.Resource != nil && a.Task == string(resources.ActionStart) {
				c.misses[command.Ban{Resource: a.Resource.Name(), Node: name}] = true
			}
		}
	}
}
