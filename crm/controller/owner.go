package controller

import (
	"systole/crm/cib"
	"systole/crm/transition"
	"systole/resources"
)

// This file decides whether a start may skip the check for another owner of its address, which makes a fail-over
// faster. If anything is uncertain, the start must not skip it.

// metaOwnerGone is a meta attribute of a start. It says that no node of this cluster has the resource: the node that
// had it has just stopped it, or is proved silent. agents/vip then does not ask the network whether somebody
// else has the address.
const metaOwnerGone = "owner_gone"

// ownerGone says whether a start gets metaOwnerGone. It must be certain, and recent: if no node had the resource when this
// transition was planned, a machine outside the cluster may have taken the address in the meantime.
func (c *Controller) ownerGone(op resources.Op) bool {
	if op.Action != resources.ActionStart || op.Meta["clone"] != "" {
		return false
	}
	had := false
	for n := range c.cib.Section("nodes").Each("node") {
		name := n.Get("uname")
		last := lastOperation(nodeState(c.cib, name), op.Instance)
		switch {
		case Gone(c.cib, name):
			had = had || c.nodes[name] != nil && c.nodes[name].ran[op.Instance]
		case last == nil && IsWitness(n):
		case !stopped(last):
			return false
		default:
			m := c.nodes[name]
			had = had || c.stoppedNow(last) || m != nil && m.silenced && m.ran[op.Instance]
		}
	}
	return had
}

// stoppedNow says whether an operation is a stop that belongs to the running transition.
func (c *Controller) stoppedNow(op *cib.Element) bool {
	k, err := transition.ParseKey(op.Get("transition-key"))
	return err == nil && op.Get("operation") == string(resources.ActionStop) && k.UUID == c.uuid && k.Transition == c.transition
}

// rememberOwned notes what a lost node may have been running, because its history is deleted as soon as there is proof.
func (c *Controller) rememberOwned(node string) {
	m := c.member(node)
	if m.ran != nil {
		return
	}
	m.ran = map[string]bool{}
	for r := range histories(nodeState(c.cib, node)) {
		if last := lastOf(r); last != nil && !stopped(last) {
			m.ran[r.ID()] = true
		}
	}
}

// forgetOwned deletes these notes after a transition that was planned with the proof. What that transition
// did not start again has had no owner since.
func (c *Controller) forgetOwned() {
	for name, m := range c.nodes {
		if Gone(c.cib, name) {
			m.ran = nil
		}
	}
}

// lastOperation is the newest operation of a resource that was not a recurring monitor; nil without one.
func lastOperation(state *cib.Element, resource string) *cib.Element {
	return lastOf(historyOf(state, resource))
}

// lastOf is the same by the resource's history, nil if that is nil.
func lastOf(history *cib.Element) *cib.Element {
	if history == nil {
		return nil
	}
	return history.Find(history.ID() + "_last_0")
}

// stopped says whether the resource was stopped after this operation.
func stopped(op *cib.Element) bool {
	if op == nil || op.Get("op-status") != "0" {
		return false
	}
	switch op.Get("operation") {
	case string(resources.ActionStop):
		return op.Get("rc-code") == "0"
	case string(resources.ActionMonitor):
		return op.Get("rc-code") == "7"
	}
	return false
}

// IsWitness says whether a node, given by its element in the CIB's nodes section, only votes. A witness starts nothing
// and is never probed.
func IsWitness(node *cib.Element) bool {
	for pair := range cib.Pairs(node, "instance_attributes") {
		if pair.Get("name") == "witness" && pair.Get("value") == "true" {
			return true
		}
	}
	return false
}
