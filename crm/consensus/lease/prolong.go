package lease

import "time"

// This file keeps leases alive while a cluster with two voting machines has no DC (coordinator) to renew them. Such a
// cluster may have further nodes without a vote, called auxiliaries. Either voting machine then prolongs their leases,
// so that their services survive the loss of the other one. Three nodes take part:
//
//	a voting machine  answers the auxiliary's beat (lease request) with a grant   Prolong
//	the auxiliary     takes that grant                                            NodeLease.extendWithoutDC
//	the next DC       has not seen the grant, so it waits as if there was one     Detector.Prolonged
//
// The rule numbers are those of crm/control/pair/DESIGN.md.

// Prolong makes the answer to an auxiliary's beat. The caller must know that no node can act as DC at this moment.
//
// In a grant of this kind, Interim has a meaning of its own: the grant only extends a lease that is still running
// (rule A2). If the caller knows that no DC has moved anything away from the node, it may clear Interim. The grant then
// also revives an ended lease (rule A7).
func Prolong(b Beat, t Timing) Grant {
	return Grant{
		DC:           "", // this marks the grant as not coming from a DC
		Term:         b.Term,
		Node:         b.Node,
		Incarnation:  b.Incarnation,
		Seq:          b.Seq,
		Length:       t.NodeLease,
		Interim:      true,
		KnowsRideOut: true,
	}
}

// Prolongs reports whether the grant was made by [Prolong]. Every other grant has the name of the DC that sent it.
func (g Grant) Prolongs() bool { return g.DC == "" }

// extendWithoutDC takes such a grant on the auxiliary, and reports whether the lease now lasts longer. It changes only
// the end of the lease: no DC is there to confirm a change of what the node has promised.
func (n *NodeLease) extendWithoutDC(now time.Duration, answered sentBeat, g Grant) bool {
	neverHadLease := n.end == 0
	mayRevive := !g.Interim
	staysEnded := n.end <= now && !mayRevive
	if neverHadLease || staysEnded {
		return false
	}
	// The lease is no longer than the last one from a DC, because the next DC waits only for that length.
	end := answered.sentAt + min(g.Length, n.usualLength)
	if end <= n.end {
		return false
	}
	n.end = end
	return end > now
}

// Prolonged tells a DC's detector that another machine may have prolonged an auxiliary's lease, at any time up to now.
// So the DC must wait for a whole lease from now before it takes over the auxiliary's services (rule A3).
func (d *Detector) Prolonged(now time.Duration, node string) {
	if n := d.nodes[node]; n != nil {
		// Its silence counts from now, and so does the longest lease that it may have.
		n.aliveAt, n.untrackedLeaseFrom = now, now
	}
}
