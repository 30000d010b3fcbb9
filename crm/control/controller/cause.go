package controller

import (
	"fmt"

	"systole/crm/command"
	"systole/resources"
)

// This file finds the reasons that people read: why a node was fenced.

// fenceCause says in a few words what makes a node unclean.
func (c *Controller) fenceCause(node string) string {
	r := c.record(node)
	switch m := c.member(node); {
	case r.FenceRequest() != "": // the fencing itself can make the node fall silent before the device has answered
		return r.FenceRequest()
	case m.state.unproven() || m.state == proven:
		return m.lossCause
	case !r.Exists():
		return "it has not joined since the cluster was started"
	}
	if resource, op := lastFailure(r); op.Exists() {
		what := fmt.Sprintf("%s of %s failed there", op.Action(), resource)
		if why := op.Reason(); why != "" {
			what += " (" + why + ")"
		}
		return what
	}
	return "it is unclean"
}

// lastFailure is the failure in a node's history that is to blame: a failed stop, or else the newest.
func lastFailure(r command.NodeRecord) (resource string, worst command.Operation) {
	for h := range r.Histories() {
		switch op := h.LastFailure(); {
		case !op.Exists():
		case !worst.Exists(), op.Action() == resources.ActionStop && worst.Action() != resources.ActionStop,
			op.Action() == worst.Action() && op.Changed().After(worst.Changed()):
			resource, worst = h.Resource(), op
		}
	}
	return resource, worst
}
