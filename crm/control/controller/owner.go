package controller

import (
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file decides whether the start of a virtual IP may skip the check that no other machine has the address, which
// makes a failover faster. If anything is uncertain, the start must not skip it.

// metaOwnerGone is a meta attribute of a start. It says that no node of this cluster has the resource: the node that
// had it has just stopped it, or is proved silent. agents/vip then does not ask the network whether somebody
// else has the address.
const metaOwnerGone = "owner_gone"

// ownerGone reports whether a start gets metaOwnerGone. No node may be running the resource, and one must have had it until just
// now. If it has been stopped for longer, a machine outside the cluster may have taken the address.
func (c *Controller) ownerGone(op resources.Op) bool {
	if op.Action != resources.ActionStart || op.Meta["clone"] != "" {
		return false
	}
	hadOwner := false
	for n := range command.ClusterNodes(c.cib) {
		name := n.Get("uname")
		r := c.record(name)
		last := r.History(op.Instance).Last()
		switch {
		case r.Gone():
			hadOwner = hadOwner || c.nodes[name] != nil && c.nodes[name].ranBeforeLoss[op.Instance]
		case !last.Exists() && command.IsWitness(n):
		case r.History(op.Instance).Activity(false) > command.Stopped:
			return false
		default:
			key, _ := transition.ParseKey(last.Key())
			ours := key.UUID == c.uuid && key.Transition > c.completed
			m := c.nodes[name]
			justStopped := ours && last.Action() == resources.ActionStop
			leaseExpired := m != nil && (m.state == lapsed || m.state == silenced || m.state == proven)
			hadOwner = hadOwner || justStopped || leaseExpired && m.ranBeforeLoss[op.Instance]
		}
	}
	return hadOwner
}

// rememberOwned notes what a lost node may have been running, because its history is deleted as soon as there is proof.
func (c *Controller) rememberOwned(node string) {
	m := c.member(node)
	if m.ranBeforeLoss != nil {
		return
	}
	m.ranBeforeLoss = map[string]bool{}
	for _, id := range c.record(node).MayRun() {
		m.ranBeforeLoss[id] = true
	}
}

// forgetOwned deletes the notes of rememberOwned once the recovery from a loss is complete, because they are no longer recent.
func (c *Controller) forgetOwned() {
	for name, m := range c.nodes {
		if c.record(name).Gone() {
			m.ranBeforeLoss = nil
		}
	}
}
