package readiness

import (
	"slices"
	"strings"

	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/resources"
	"systole/resources/servers"
)

// This file recognizes the moves that cannot be taken back, because a newer release of a server may convert its data.

// OneWayNote ends the finding about such a server. Do not reword it: a blocker that is made of that finding lacks
// [Blocker.OneWay], also from a node of release 1.5.0, so these words are the only sign of its kind.
const OneWayNote = "A move to the newer release is one-way, because that may convert the data"

// BarsUndo reports whether the move must not be taken back once it has begun.
func (b Blocker) BarsUndo() bool { return b.OneWay || strings.Contains(b.Text, OneWayNote) }

func isDatabase(agent resources.AgentID) bool { return risk.Server(agent).Kind == servers.Database }

// OwnsData reports whether a primitive is a server whose data has a format of its own. Any server that depends on a
// file system may, unless it is known to be a web server.
func (c *Cluster) OwnsData(id string) bool {
	isServer, hasMount := false, false
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		switch agent := agentOf(r); {
		case r.BaseID == id && isDatabase(agent):
			return true
		case r.BaseID == id:
			isServer = IsServer(agent) && risk.Server(agent).Kind != servers.Web
		case Mounts(agent):
			hasMount = hasMount || c.prerequisites(id)[r.BaseID]
		}
	}
	return isServer && hasMount
}

// MayConvertData reports whether a move starts a server that owns data on one of the nodes.
func (c *Cluster) MayConvertData(m Move, nodes ...string) bool {
	return slices.ContainsFunc(nodes, func(node string) bool { return slices.ContainsFunc(m.Starts[node], c.OwnsData) })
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
