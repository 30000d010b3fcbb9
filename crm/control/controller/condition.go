package controller

import (
	"systole/crm/command"
	"systole/resources"
)

// This file keeps starts away from a node that is still a member, but is unlikely to carry them out.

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

// hasUnleasedNode says whether the next plan must wait until a node is either missed or gets leases again. The node may have reported
// the stops at the end of its lease. A start there would be recorded as pending, and block the resource until the node is proved silent.
func (c *Controller) hasUnleasedNode() bool {
	for _, m := range c.nodes {
		if m.condition.Unleased && m.state.present() {
			return true
		}
	}
	return false
}

// avoidStalled counts all starts of a plan as missed by the nodes whose disks stall, so that other nodes are preferred.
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
