package readiness

import (
	"path"
	"slices"

	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/crm/view/lists"
	"systole/resources"
	"systole/resources/servers"
)

// This file recognizes the moves that cannot be taken back, because a newer release of a server may convert its data.

// OneWayNote ends the finding about such a server. Do not reword it: release 1.5.0 undoes a move unless it finds these words.
const OneWayNote = "A move to the newer release is one-way, because that may convert the data"

// Relation says how a server's release on one node compares with its release on another.
type Relation string

const (
	UnknownRelease Relation = ""
	SameRelease    Relation = "same"
	OlderRelease   Relation = "older"
	NewerRelease   Relation = "newer"   // by the version of a package
	ChangedRelease Relation = "changed" // a program without a version differs, and was put in place later than the other's
)

// MayConvert reports whether the release is taken for the newer one.
func (r Relation) MayConvert() bool { return r == NewerRelease || r == ChangedRelease }

// AllowsReturn reports whether the other node's release is shown to read the data that this one has written.
func (r Relation) AllowsReturn() bool { return r == SameRelease || r == OlderRelease }

// Release is the evidence about a server that owns data: how its release on Node compares with that on its active node.
type Release struct {
	Resource, Node string
	Relation       Relation
	Why            string // a clause; "" if the releases are the same
}

// Unproven is a server that a move starts on Node, after which it is not shown to be safe to go back. Why is a clause.
type Unproven struct{ Resource, Node, Why string }

// UnprovenReleases returns the servers that own data and that a move starts or promotes, except for those whose evidence
// allows the return.
func (c *Cluster) UnprovenReleases(m Move, evidence []Release) (all []Unproven) {
	for _, node := range m.Nodes() {
		for _, id := range lists.Filter(m.Starts[node], c.OwnsData) {
			found := Release{Why: "the programs on " + node + " were not compared"}
			if i := slices.IndexFunc(evidence, func(r Release) bool { return r.Resource == id && r.Node == node }); i >= 0 {
				found = evidence[i]
			}
			if !found.Relation.AllowsReturn() {
				all = append(all, Unproven{id, node, found.Why})
			}
		}
	}
	return all
}

func isDatabase(agent resources.AgentID) bool { return risk.Server(agent).Kind == servers.Database }

// OwnsData reports whether a primitive is a server whose data has a format of its own. Any server that depends on a
// file system may, unless it is known to be a web server.
func (c *Cluster) OwnsData(id string) bool {
	i := slices.IndexFunc(c.s.Resources, func(r status.Resource) bool { return r.BaseID == id })
	if i < 0 {
		return false
	}
	r := &c.s.Resources[i]
	agent := agentOf(r)
	return !c.isTrigger(r) && (isDatabase(agent) || IsServer(agent) && risk.Server(agent).Kind != servers.Web && c.needsMount(id))
}

// isTrigger reports whether a unit runs no program, and only starts another. A socket counts only beside a service, because its
// server may otherwise be no resource at all.
func (c *Cluster) isTrigger(r *status.Resource) bool {
	kindOf := func(r *status.Resource) string { return path.Ext(agentOf(r).Type) }
	isService := func(i status.ResID) bool {
		sibling := &c.s.Resources[i]
		return IsUnit(agentOf(sibling)) && !slices.Contains([]string{".socket", ".timer", ".path"}, kindOf(sibling))
	}
	if kindOf(r) == ".socket" {
		return r.Parent != status.NoRes && slices.ContainsFunc(c.s.Resources[r.Parent].Children, isService)
	}
	return kindOf(r) == ".timer" || kindOf(r) == ".path"
}

// needsMount reports whether a primitive depends on a file system that the cluster mounts.
func (c *Cluster) needsMount(id string) bool {
	for i := range c.s.Resources {
		if r := &c.s.Resources[i]; Mounts(agentOf(r)) && c.prerequisites(id)[r.BaseID] {
			return true
		}
	}
	return false
}

// SwitchTasks returns a [Versions] check for each database whose replica on a node is promoted by a move. A replica
// may be newer than its primary for a long time, so only a move has this check.
func (c *Cluster) SwitchTasks(m Move, node string) (tasks []Task) {
	n, known := c.s.Node(node)
	if !known {
		return nil
	}
	for _, i := range n.Active {
		r := &c.s.Resources[i]
		isReplica := r.Promotable && r.Role != status.RolePromoted && isDatabase(agentOf(r))
		if primary := c.promotedOn(r.BaseID); isReplica && primary != "" && slices.Contains(m.Starts[node], r.BaseID) {
			tasks = append(tasks, Task{Key: Key{Versions, r.BaseID}, Op: c.validateAll(r, n), Peer: primary, Runs: true})
		}
	}
	return tasks
}
