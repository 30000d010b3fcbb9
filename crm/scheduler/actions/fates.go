package actions

import (
	"cmp"
	"slices"

	"systole/crm/status"
)

// fate is what becomes of a node in this transition.
type fate struct {
	fenced bool
	reason string
	// stuck tells of a guest that would be fenced if its container could be stopped.
	stuck bool
	// recovered tells of a remote node that its connection has to be made anew before anything can stop there.
	recovered bool
}

// decideFates decides which nodes are fenced. It comes first, because it changes what is possible. Without a device for it, or
// with nothing managed in the cluster, no node is.
func (p *planner) decideFates() {
	someManaged := slices.ContainsFunc(p.s.Resources, func(r status.Resource) bool { return r.Managed })
	p.fates = make([]fate, len(p.s.Nodes))
	decide := func(n status.NodeID, fenced bool, reason string) {
		if fenced && someManaged && p.s.CanFence(n) {
			p.fates[n] = fate{fenced: true, reason: cmp.Or(reason, nodeUnclean)}
		}
	}
	for i := range p.s.Nodes {
		switch n := &p.s.Nodes[i]; n.Kind {
		case status.Guest:
			container := p.s.Resources[n.Connection].Container
			decide(n.Index, n.RemoteReset && container != status.NoRes, guestUnclean)
			if p.fates[i].fenced && p.s.Resources[container].Blocked {
				p.fates[i] = fate{stuck: true}
			}
		case status.Member:
			decide(n.Index, n.Unclean, n.UncleanReason)
		case status.Remote: // with a connection, see below
			decide(n.Index, n.Unclean && n.Connection == status.NoRes, n.UncleanReason)
		}
	}
	for _, f := range p.in.Fence {
		decide(f.Node, !p.s.Nodes[f.Node].Unclean, f.Reason)
	}
	for i := range p.s.Nodes {
		n := &p.s.Nodes[i]
		if n.Kind != status.Remote || n.Connection == status.NoRes {
			continue
		}
		c := &p.s.Resources[n.Connection]
		placed := p.node[c.Index] != status.NoNode
		hostLost := c.IsActive() && p.willBeFenced(p.s.CurrentNode(c.Index))
		broken := c.Failed || !c.IsActive() || hostLost || p.outOfReach(p.s.CurrentNode(c.Index))
		p.fates[i].recovered = placed && (broken || c.PartialTarget != status.NoNode)
		switch {
		case n.Unclean:
			decide(n.Index, n.RemoteReset && c.IsActive() || !placed, n.UncleanReason)
		case placed || !c.IsActive() || !c.Managed:
		case c.Failed:
			decide(n.Index, true, connectionLost)
		case hostLost && len(n.Active) > 0:
			decide(n.Index, true, activeBehindLost)
		case hostLost:
			decide(n.Index, p.unprobed(n), unknownBehindLost)
		}
	}
}

func (p *planner) willBeFenced(n status.NodeID) bool { return n != status.NoNode && p.fates[n].fenced }
