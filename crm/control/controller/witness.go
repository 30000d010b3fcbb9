package controller

import "systole/crm/command"

// This file lets a lost witness go without fencing or any other proof, if it ran nothing.

// idleWitness is false on the branch of a pair, which may not have the peer's newest history.
func (c *Controller) idleWitness(node string) bool {
	return !c.apart && command.IsIdleWitness(c.cib.Root(), node)
}

// excuseWitness treats an idle witness as gone once its loss is recorded. Without that record, people would read that it was shut down.
func (c *Controller) excuseWitness(node string) {
	l := c.lifeOf(node)
	missing := l.unproven() || l == proven
	if missing && !c.record(node).Online && c.idleWitness(node) {
		c.member(node).turn(isExcused)
	}
}
