package actions

import (
	"cmp"
	"slices"

	"systole/crm/planning/status"
)

// nodePlan is what happens to a node in this transition, with the reason if it is fenced.
type nodePlan struct {
	outcome outcome
	reason  string
}

type outcome uint8

const (
	untouched   outcome = iota
	reconnected         // the connection to a remote node has to be made again before anything can stop there
	fenced
	unfenceable // a guest that would be fenced if its container could be stopped; it counts as a lost node
)

// decideFencing decides which nodes are fenced. It runs first, because fencing changes which actions are possible. No node
// is fenced if there is no device for it, or if the cluster manages no resource.
func (p *planner) decideFencing() {
	someManaged := slices.ContainsFunc(p.s.Resources, func(r status.Resource) bool { return r.Managed })
	p.nodePlans = make([]nodePlan, len(p.s.Nodes))
	fenceIf := func(n status.NodeID, wanted bool, reason string) {
		if wanted && someManaged && p.s.CanFence(n) {
			p.nodePlans[n] = nodePlan{fenced, cmp.Or(reason, nodeUnclean)}
		}
	}
	for i := range p.s.Nodes {
		switch n := &p.s.Nodes[i]; n.Kind {
		case status.Guest:
			fenceIf(n.Index, n.RemoteReset && p.s.Resources[n.Connection].Container != status.NoRes, guestUnclean)
		case status.Member:
			fenceIf(n.Index, n.Unclean, n.UncleanReason)
		case status.Remote: // remote nodes that have a connection resource are decided in the last loop
			fenceIf(n.Index, n.Unclean && n.Connection == status.NoRes, n.UncleanReason)
		}
	}
	for _, f := range p.in.Fence {
		fenceIf(f.Node, !p.s.Nodes[f.Node].Unclean, f.Reason)
	}
	for i := range p.s.Nodes {
		n := &p.s.Nodes[i]
		if n.Kind == status.Guest && p.willBeFenced(n.Index) && p.containerSurvives(p.s.Resources[n.Connection].Container) {
			p.nodePlans[i].outcome = unfenceable
		}
		if n.Kind != status.Remote || n.Connection == status.NoRes {
			continue
		}
		conn := &p.s.Resources[n.Connection]
		placed := p.node[conn.Index] != status.NoNode
		host := p.s.CurrentNode(conn.Index)
		hostLost := conn.IsActive() && (p.willBeFenced(host) || p.unreachable(host))
		broken := conn.Failed || !conn.IsActive() || hostLost
		if placed && (broken || conn.PartialTarget != status.NoNode) && !p.willBeFenced(n.Index) {
			p.nodePlans[i].outcome = reconnected
		}
		switch {
		case n.Unclean:
			fenceIf(n.Index, n.RemoteReset && conn.IsActive() || !placed, n.UncleanReason)
		case placed || !conn.IsActive() || !conn.Managed: // the connection will be restored, was closed, or is unmanaged: no fencing
		case conn.Failed: // from here on, no node can run the connection, so only fencing can stop the remote node's resources
			fenceIf(n.Index, true, connectionLost)
		case hostLost && len(n.Active) > 0:
			fenceIf(n.Index, true, activeBehindLost)
		case hostLost:
			fenceIf(n.Index, p.hasPendingProbes(n), unknownBehindLost)
		}
	}
}

// containerSurvives reports whether a container survives this transition: it is unmanaged, and its host is not fenced.
func (p *planner) containerSurvives(container status.ResID) bool {
	conn := &p.s.Resources[container]
	return !conn.Managed && slices.ContainsFunc(conn.Active, func(host status.NodeID) bool { return !p.willBeFenced(host) })
}

func (p *planner) willBeFenced(n status.NodeID) bool {
	return n != status.NoNode && p.nodePlans[n].outcome == fenced
}
