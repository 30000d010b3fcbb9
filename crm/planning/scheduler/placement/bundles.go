package placement

import "systole/crm/planning/status"

// bundle places a bundle's containers like the instances of a clone, then each replica's address, connection and service.
func (p *run) bundle(r status.ResID) {
	b := p.s.Resources[r].Bundle
	var containers []status.ResID
	p.recordBundle(r)
	for _, rep := range b.Replicas {
		containers = append(containers, rep.Container)
	}
	p.placeInstances(r, containers, len(containers), b.PerHost)
	for _, rep := range b.Replicas {
		p.placeTree(rep.IP)
		if rep.Remote != status.NoRes {
			p.pinConnection(rep)
			p.placeTree(rep.Remote)
		}
		if rep.Member != status.NoRes {
			p.placeInContainer(b.Member, rep)
			p.usable[rep.Node] = p.Node[rep.Container] != status.NoNode && !p.s.Nodes[rep.Node].Standby
		}
	}
	p.placeTree(b.Member)
}

func (p *run) recordBundle(r status.ResID) {
	b := p.s.Resources[r].Bundle
	p.record(stageBundle, r)
	for _, rep := range b.Replicas {
		for _, part := range []status.ResID{rep.Container, rep.IP, rep.Remote} {
			p.recordAll(stageBundle, part)
		}
	}
	p.recordAll(stageBundle, b.Member)
}

// pinConnection keeps the connection of a replica whose container is on a remote node on the same host as that node's connection.
func (p *run) pinConnection(rep status.Replica) {
	host := p.Node[rep.Container]
	if host == status.NoNode || p.s.Nodes[host].Connection == status.NoRes {
		return
	}
	connectionHost := p.Node[p.s.Nodes[host].Connection]
	for n := range p.s.Nodes {
		if status.NodeID(n) != connectionHost {
			p.add(rep.Remote, status.NodeID(n), banned, reason(OtherReason, "the bundle's container is on remote node "+p.s.Nodes[host].Name))
		}
	}
}

// placeInContainer places a replica's service on the guest node that its container provides, and nowhere else.
func (p *run) placeInContainer(member status.ResID, rep status.Replica) {
	for n := range p.s.Nodes {
		switch v := &p.tables[member][n]; {
		case *v == absent:
		case status.NodeID(n) == rep.Node:
			*v = 0
		case !p.s.Nodes[n].BundleOnly:
			*v = banned
		}
	}
	if !p.failedTooOften(rep.Member, rep.Node) {
		p.tables[rep.Member][rep.Node] = infinity
		p.note(rep.Member, rep.Node, infinity, reason(OtherReason, "the resource runs inside this container"))
	}
	p.placeTree(rep.Member)
}
