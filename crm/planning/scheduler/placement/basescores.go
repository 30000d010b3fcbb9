package placement

import (
	"maps"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// baseScores fills the tables with all scores that do not depend on where other resources are placed. firstScores must
// come first. tickets must precede stickiness, which skips the resources that a lost ticket has frozen.
func (p *run) baseScores() {
	p.firstScores()
	p.confineBundled()
	p.history()
	p.locations()
	p.health()
	p.tickets()
	p.stickiness()
	p.banFailed()
	p.shutdownLocks()
	p.remotes()
}

// firstScores creates each resource's table of node scores. In a symmetric cluster, a resource starts with a score on every node
// that existed when the resource was read. A bundle's guest nodes are left to that bundle.
func (p *run) firstScores() {
	for i := range p.s.Resources {
		r, t := &p.s.Resources[i], make(table, len(p.s.Nodes))
		p.tables[i] = t
		for n := range t {
			node := &p.s.Nodes[n]
			eligible := n < r.NodesThen && node.Kind != status.Ping && !(node.BundleOnly && r.Index >= node.BundleOnlyFrom)
			t[n] = absent
			if eligible && (p.s.Options.Symmetric || r.Internal) {
				t[n] = node.ConfigScore
			}
		}
	}
}

// confineBundled allows a bundle's service to run only in its replica's container.
func (p *run) confineBundled() {
	for i := range p.s.Resources {
		b := p.s.Resources[i].Bundle
		if b == nil {
			continue
		}
		for _, rep := range b.Replicas {
			if rep.Member != status.NoRes {
				p.tables[i][rep.Node], p.tables[b.Member][rep.Node] = absent, banned
				p.tables[rep.Member] = slices.Repeat(table{absent}, len(p.s.Nodes))
				p.tables[rep.Member][rep.Node] = ownContainer
			}
		}
	}
}

// ownContainer is the score of a bundle's service on its container's guest node, until the container is placed.
const ownContainer = 500

// addInherited adds points on node n to a resource and its descendants. If n is absent from a table, its score starts at initial.
func (p *run) addInherited(r status.ResID, n status.NodeID, points, initial int32, source Reason) {
	t := p.tables[r]
	if t[n] == absent {
		t[n] = initial
	}
	p.add(r, n, points, source)
	for i, c := range p.scoreHeirs(r) {
		if i > 0 && isColocatedGroup(&p.s.Resources[r]) {
			points = 0 // the other members of a group follow the first
		}
		p.addInherited(c, n, points, initial, source)
	}
}

// scoreHeirs returns the children that inherit the node scores of r. For a bundle, those are the containers and addresses.
func (p *run) scoreHeirs(r status.ResID) []status.ResID {
	rsc := &p.s.Resources[r]
	if rsc.Kind != model.Bundle {
		return rsc.Children
	}
	return slices.DeleteFunc(slices.Clone(rsc.Children), func(c status.ResID) bool {
		return p.s.Resources[c].Kind != model.Primitive || p.s.Resources[c].RemoteConnection
	})
}

// history adds the scores and bans that result from single past operations. Fail counts are handled by banFailed.
func (p *run) history() {
	for _, w := range p.s.Wants {
		for n := range p.s.Nodes {
			applies := w.Node == status.NodeID(n) || w.Node == status.NoNode && (p.tables[w.Res][n] != absent || !p.s.Options.Symmetric)
			switch n := status.NodeID(n); {
			case w.Kind == status.WantBanAll: // a clone's own table is enough to keep its instances away
				p.tables[w.Res][n] = banned
				p.note(w.Res, n, banned, byHistory(w))
			case w.Kind != status.WantScore || !applies:
			case w.Score == banned:
				p.banAll(w.Res, n, byHistory(w))
			default:
				p.addInherited(w.Res, n, w.Score, w.NodeScore, byHistory(w))
			}
		}
	}
}

// stickiness adds resource-stickiness to the score of the node on which a resource runs. The members of a group add theirs
// up through colocation. A clone instance has 1 by default (clone in status/build.go). Stickiness also counts when one
// resource should make room for another ([propagation.weightedScores]).
func (p *run) stickiness() {
	for i := range p.s.Resources {
		r := &p.s.Resources[i]
		sticky := r.Kind == model.Primitive && r.Managed && !p.Frozen[i] && r.Stickiness > 0 && len(r.Active) == 1
		if sticky && (p.s.Options.Symmetric || p.tables[i][r.Active[0]] != absent) {
			p.addInherited(r.Index, r.Active[0], r.Stickiness, 0, reason(ByStickiness, "stickiness"))
		}
		if pinned := p.options.pinned; pinned != nil && pinned.keeps(r) {
			p.addInherited(r.Index, r.Active[0], infinity, 0, reason(ByStickiness, "it stays while another resource is retried"))
		}
	}
}

// health adds each node's health to every top-level resource.
func (p *run) health() {
	o := &p.s.Options
	option := func(name string) int32 { return int32(score.ParseOr(o.Text("node-health-"+name), 0)) }
	var colours map[string]int32
	base := int32(0)
	switch strings.ToLower(o.Text("node-health-strategy")) {
	case "migrate-on-red":
		colours = map[string]int32{"red": banned}
	case "only-green":
		colours = map[string]int32{"red": banned, "yellow": banned}
	case "progressive":
		base = option("base")
		fallthrough
	case "custom":
		colours = map[string]int32{"red": option("red"), "yellow": option("yellow"), "green": option("green")}
	default:
		return
	}
	for i := range p.s.Nodes {
		total := base
		attributes := p.s.Nodes[i].Attributes
		for _, name := range slices.Sorted(maps.Keys(attributes)) {
			if !strings.HasPrefix(name, "#health") {
				continue
			}
			points, isColour := colours[strings.ToLower(attributes[name])]
			if !isColour {
				points = int32(score.ParseOr(attributes[name], 0))
			}
			total = sum(total, points)
		}
		for _, r := range p.s.Roots {
			if total > 0 || total < 0 && !cib.True(p.s.Resources[r].Meta["allow-unhealthy-nodes"]) {
				p.addInherited(r, status.NodeID(i), total, p.s.Nodes[i].Score, reason(OtherReason, "node health"))
			}
		}
	}
}

// banFailed bans a resource from each node on which it has failed too often. For an anonymous clone, it bans all instances.
func (p *run) banFailed() {
	for n := range p.s.Nodes {
		n := status.NodeID(n)
		if !p.ev.Failed(n) {
			continue
		}
		for i := range p.s.Resources {
			if r := status.ResID(i); p.failedTooOften(r, n) {
				p.banAll(p.s.Whole(r), n, p.failureReason(r, n))
			}
		}
	}
}

// failureReason returns the reason for such a ban. A single failed start or stop can be enough, whatever the migration-threshold is.
func (p *run) failureReason(r status.ResID, n status.NodeID) Reason {
	count, _ := p.ev.FailCount(r, n, true, true, nil)
	for _, f := range p.s.Failures {
		name, op := p.s.Resources[f.Res].BaseID, f.Op.Get("operation")
		if count >= int32(score.Infinity) && f.Node == n && name == p.s.Resources[r].BaseID && (op == "start" || op == "stop") {
			return reason(FailedOnce, "the "+op+" of "+name+" failed here")
		}
	}
	return reason(FailedTooOften, "failed too often here (migration-threshold)")
}

// failedTooOften reports whether a primitive has reached its migration-threshold on a node.
func (p *run) failedTooOften(r status.ResID, n status.NodeID) bool {
	rsc := &p.s.Resources[r]
	if rsc.Kind != model.Primitive || rsc.MigrationThreshold <= 0 || rsc.FailureIgnored {
		return false
	}
	cleared := func(w status.Want) bool { return w.Kind == status.WantClear && w.Res == r && w.Node == n }
	count, _ := p.ev.FailCount(r, n, true, true, nil)
	return count >= rsc.MigrationThreshold && !slices.ContainsFunc(p.s.Wants, cleared) && !p.s.BanLifted(r, n)
}

// banAll bans a resource from a node, and each of its parts: unlike a location, a failure counts for all members of a group.
func (p *run) banAll(r status.ResID, n status.NodeID, source Reason) {
	p.tables[r][n] = banned
	p.note(r, n, banned, source)
	for _, c := range p.scoreHeirs(r) {
		p.banAll(c, n, source)
	}
}

// shutdownLocks implements shutdown-lock: a resource that ran on a node that shut down cleanly is banned from all other nodes.
func (p *run) shutdownLocks() {
	for i := range p.s.Resources {
		r := &p.s.Resources[i]
		lockedTo := r.Locked
		if lockedTo == status.NoNode && len(r.Active) == 1 && p.s.Lockable(r) {
			if n := &p.s.Nodes[r.Active[0]]; n.Shutdown && n.Kind == status.Member && p.cleanShutdown(n) {
				lockedTo = n.Index
			}
		}
		for n := range p.s.Nodes {
			if lockedTo != status.NoNode && status.NodeID(n) != lockedTo {
				p.addInherited(r.Index, status.NodeID(n), banned, 0, reason(OtherReason, "shutdown lock to "+p.s.Nodes[lockedTo].Name))
			}
		}
	}
}

// cleanShutdown reports whether a node's shutdown is clean so far: it is online, or none of its resources had failed.
func (p *run) cleanShutdown(n *status.Node) bool {
	return !n.Unclean && (n.Online || !slices.ContainsFunc(n.Active, func(r status.ResID) bool { return p.s.Resources[r].Failed }))
}

// remotes adds the bans that involve remote nodes. Fence devices, connections and guest machines run only on cluster
// nodes. A resource inside a remote node stays there, and a bundle's containers take nothing from outside of bundles.
func (p *run) remotes() {
	for n := range p.s.Nodes {
		node := &p.s.Nodes[n]
		if !node.IsRemote() {
			continue
		}
		for i := range p.s.Resources {
			r := &p.s.Resources[i]
			switch {
			case !r.RemoteConnection && (!r.Managed || p.Frozen[i]): // an unmanaged resource stays where it is
			case r.RemoteConnection || node.Connection != status.NoRes && (r.FenceDevice || p.hostsGuest(r)):
				p.add(r.Index, status.NodeID(n), banned, reason(NodeRemote, "not allowed on remote nodes"))
			case node.BundleOnly && p.s.Resources[p.outermost(r.Index)].Kind != model.Bundle:
				p.add(r.Index, status.NodeID(n), banned, reason(NodeUnavailable, "the node is a bundle's container"))
			}
			if p.containerNode(r) == node.Index {
				for o := range p.s.Nodes {
					if o != n {
						p.add(r.Index, status.NodeID(o), banned, reason(OtherReason, "the resource runs inside "+node.Name))
					}
				}
			}
		}
	}
}

func (p *run) hostsGuest(r *status.Resource) bool {
	return slices.ContainsFunc(r.Fillers, func(f status.ResID) bool { return p.s.Resources[f].RemoteConnection }) && !r.ReplicaContainer
}

// containerNode returns the remote or guest node that is the container of r, or NoNode. A guest's connection runs outside of it.
func (p *run) containerNode(r *status.Resource) status.NodeID {
	if r.Container == status.NoRes || r.RemoteConnection {
		return status.NoNode
	}
	return status.NodeID(slices.IndexFunc(p.s.Nodes, func(n status.Node) bool {
		return n.Connection != status.NoRes && (n.Connection == r.Container || p.s.Resources[n.Connection].Container == r.Container)
	}))
}
