package readiness

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/resources/servers"
)

// This file says which servers get a release ban, and makes that constraint. crm/service/standby commits it.

// ReleaseBanID returns the ID of the constraint that keeps a primitive's older release on a node from starting.
func ReleaseBanID(id, node string) string { return model.ReleaseBanPrefix + id + "-on-" + node }

// HasReleaseBan reports whether a node has a release ban because of a primitive.
func (c *Cluster) HasReleaseBan(id, node string) bool {
	return slices.ContainsFunc(c.releaseBans, func(e *cib.Element) bool { return e.ID() == ReleaseBanID(id, node) })
}

// bannable returns a primitive if it owns data that moves with it, and else nil. A ban of a clone would stop an instance
// that has its own data, and PHP's files have no format that depends on its release.
func (c *Cluster) bannable(id string) *status.Resource {
	r, known := c.s.Resource(id)
	if !known || r.Kind != model.Primitive || r.Orphan || c.cloned(r) || risk.Server(agentOf(r)).Title == servers.PHPFPM.Title {
		return nil
	}
	if !c.OwnsData(id) || !c.needsMount(id) && !c.hasForeignStorage(r) {
		return nil
	}
	return r
}

// BannableNodes returns the nodes from which a primitive could get a release ban; none if it never gets one.
func (c *Cluster) BannableNodes(id string) []string {
	if r := c.bannable(id); r != nil {
		return c.nodesFor(r)
	}
	return nil
}

// ReleaseBan returns the constraint that bans a primitive, with its group, from a node; nil if it must not get one. why says
// what differs.
func (c *Cluster) ReleaseBan(id, node, why string) *cib.Element {
	r := c.bannable(id)
	if r == nil || !slices.Contains(c.nodesFor(r), node) {
		return nil
	}
	return cib.New("rsc_location", "id", ReleaseBanID(id, node), "rsc", c.s.Resources[c.s.Top(r.Index)].ID,
		"role", "Started", "node", node, "score", "-INFINITY", "description", why)
}

// RunsOn reports whether a primitive is active on a node.
func (c *Cluster) RunsOn(id, node string) bool {
	return slices.ContainsFunc(c.ActiveResources(node), func(active ActiveResource) bool { return active.Resource == id })
}

// StoppedBanTasks returns a [Versions] check for each primitive that runs nowhere and has a release ban from a node, so that
// the ban can be lifted. Its peer is a node without such a ban.
func (c *Cluster) StoppedBanTasks(node string) (tasks []Task) {
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		if r.IsActive() || !c.HasReleaseBan(r.BaseID, node) {
			continue
		}
		others := c.BannableNodes(r.BaseID)
		isReference := func(other string) bool { return c.Online(other) && !c.HasReleaseBan(r.BaseID, other) }
		if at := slices.IndexFunc(others, isReference); at >= 0 {
			tasks = append(tasks, Task{Key: Key{Versions, r.BaseID}, Peer: others[at]})
		}
	}
	return tasks
}
