package lease

import "time"

// This file lets either machine of a pair extend the leases of its auxiliaries, the nodes without a vote, while there is no
// DC. Their services thus survive the loss of one machine (rules A2 and A3 in crm/control/pair/DESIGN.md).

// Prolong returns a grant that names no DC. The caller must know that no node has a DC lease. If it also knows that no DC
// has moved anything away from the node, it may clear Interim, which lets the grant revive an ended lease (rule A7).
func Prolong(b Beat, t Timing) Grant {
	return Grant{Term: b.Term, Node: b.Node, Incarnation: b.Incarnation, Seq: b.Seq, Length: t.NodeLease, Interim: true, RidesOut: true}
}

// Prolongs reports whether the grant was made by [Prolong].
func (g Grant) Prolongs() bool { return g.DC == "" }

// prolong extends the lease by at most the length of a DC's grant. Unlike such a grant, it does not confirm the node's promises.
func (n *NodeLease) prolong(now time.Duration, answered sentBeat, g Grant) bool {
	end := answered.sent + min(g.Length, n.usual)
	staysEnded := n.end == 0 || n.end <= now && g.Interim
	if staysEnded || end <= n.end {
		return false
	}
	n.end = end
	return end > now
}

// Prolonged records that another node may have extended this node's lease until now, so its silence counts from now.
func (d *Detector) Prolonged(now time.Duration, node string) {
	if n := d.nodes[node]; n != nil {
		n.last, n.restartEnded = now, now
	}
}
