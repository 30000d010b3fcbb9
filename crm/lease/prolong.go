package lease

import "time"

// This file lets the machines of a pair prolong the leases of their auxiliaries while there is no DC (rules A2 and A3 in
// crm/control/pair/DESIGN.md).

// Prolong answers a beat in nobody's name. The caller must know that no node has a DC lease. If it also knows that no DC has
// taken anything from the node, it may clear Interim; only then does the grant bring back a lease that has ended (rule A7).
func Prolong(b Beat, t Timing) Grant {
	return Grant{Term: b.Term, Node: b.Node, Incarnation: b.Incarnation, Seq: b.Seq, Length: t.NodeLease, Interim: true, RidesOut: true}
}

// Prolongs says that the grant was made by [Prolong].
func (g Grant) Prolongs() bool { return g.DC == "" }

// prolong lets a lease last longer, by no more than a DC has granted. It confirms nothing, and is no sign of a DC.
func (n *NodeLease) prolong(now time.Duration, answered sentBeat, g Grant) bool {
	end := answered.sent + min(g.Length, n.usual)
	staysEnded := n.end == 0 || n.end <= now && g.Interim
	if staysEnded || end <= n.end {
		return false
	}
	n.end = end
	return end > now
}

// Prolonged says that somebody else may have answered the beats of a node until now. Its silence counts from now.
func (d *Detector) Prolonged(now time.Duration, node string) {
	if n := d.nodes[node]; n != nil {
		n.last, n.restartEnded = now, now
	}
}
