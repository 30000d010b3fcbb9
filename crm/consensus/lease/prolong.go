package lease

import "time"

// This file keeps leases alive while a cluster with two voting machines has no DC (coordinator) to renew them. Such a
// cluster may have further nodes without a vote, called auxiliaries. Either voting machine then prolongs their leases,
// so that their services survive the loss of the other one. The rule numbers are those of crm/control/pair/DESIGN.md.

// Prolong answers an auxiliary's beat (lease request) with a grant that names no DC. The caller must know that no node
// has a DC lease.
//
// The grant is Interim, so it only extends a lease that is still running (rule A2). If the caller knows that no DC has
// moved anything away from the node, it may clear Interim. The grant then also revives an ended lease (rule A7).
func Prolong(b Beat, t Timing) Grant {
	return Grant{
		Term: b.Term, Node: b.Node, Incarnation: b.Incarnation, Seq: b.Seq,
		Length: t.NodeLease, Interim: true, RidesOut: true,
	}
}

// Prolongs reports whether the grant was made by [Prolong].
func (g Grant) Prolongs() bool { return g.DC == "" }

// prolong takes such a grant on the auxiliary, and reports whether the lease now lasts longer. The lease is no longer
// than one from a DC. Unlike a DC's grant, this one does not confirm a change of the node's [Record].
func (n *NodeLease) prolong(now time.Duration, answered sentBeat, g Grant) bool {
	neverHadLease := n.end == 0
	staysEnded := n.end <= now && g.Interim
	if neverHadLease || staysEnded {
		return false
	}
	end := answered.sentAt + min(g.Length, n.usualLength)
	if end <= n.end {
		return false
	}
	n.end = end
	return end > now
}

// Prolonged tells a DC's detector that another node may have prolonged this node's lease until now. So the node's
// silence counts only from now (rule A3).
func (d *Detector) Prolonged(now time.Duration, node string) {
	if n := d.nodes[node]; n != nil {
		n.aliveAt, n.longLeaseFrom = now, now
	}
}
