package health

import (
	"cmp"
	"slices"

	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/status"
)

// This file reads the resources as people think of them: a primitive is one service, however many instances it has.

// primitive is a configured primitive.
type primitive struct {
	name      string
	instances []*status.Resource
}

// primitivesOf lists the services in the order of the configuration.
func primitivesOf(s *status.Status) (all []*primitive) {
	byName := map[string]*primitive{}
	for i := range s.Resources {
		r := &s.Resources[i]
		if r.Kind != model.Primitive || r.Orphan && !r.IsActive() {
			continue
		}
		if byName[r.BaseID] == nil {
			byName[r.BaseID] = &primitive{name: r.BaseID}
			all = append(all, byName[r.BaseID])
		}
		byName[r.BaseID].instances = append(byName[r.BaseID].instances, r)
	}
	return all
}

// title is what a headline calls a resource: by its service or, if that has no name, by its unit.
func (c *finder) title(r *status.Resource) string { return c.index.Title(r.BaseID) }

func (c *finder) titleOf(v *primitive) string { return c.title(v.instances[0]) }

// captions names the services of some primitives, with their addresses and units.
func (c *finder) captions(primitives []string) []string {
	names := c.index.NamesOf(primitives)
	for i, name := range names {
		if v, found := c.index.Find(name); found {
			names[i] = v.Caption(c.ev)
		}
	}
	return names
}

// shouldRun says whether the cluster is to keep a resource running.
func (c *finder) shouldRun(r *status.Resource) bool {
	return r.Managed && !r.Orphan && !c.s.Options.StopAll && !disabled(r)
}

func disabled(r *status.Resource) bool { return effective.TargetRole(r.Meta) == status.RoleStopped }

// serving says whether an instance is known to do its work.
func (c *finder) serving(r *status.Resource) bool {
	return !r.Failed && r.PendingTask != "start" && r.Role > status.RoleStopped &&
		slices.ContainsFunc(r.Active, func(n status.NodeID) bool { return c.s.Nodes[n].Online && c.isCurrent(n) })
}

// missing returns the services that should run, and of which no instance is known to.
func (c *finder) missing() (all []*primitive) {
	for _, v := range c.primitives {
		needed := slices.ContainsFunc(v.instances, c.shouldRun) && !v.instances[0].Supplements()
		if needed && !slices.ContainsFunc(v.instances, c.serving) {
			all = append(all, v)
		}
	}
	return all
}

// servingNodes returns the nodes on which a service does its work.
func (c *finder) servingNodes(v *primitive) (nodes []string) {
	for _, r := range v.instances {
		if c.serving(r) {
			nodes = append(nodes, c.s.NameOf(r.Active[0]))
		}
	}
	slices.SortFunc(nodes, status.CompareNames)
	return slices.Compact(nodes)
}

// representative is the instance that stands for a service: the first that has failed, else the first that is wanted.
func (c *finder) representative(v *primitive) *status.Resource {
	at := func(is func(*status.Resource) bool) *status.Resource {
		if i := slices.IndexFunc(v.instances, is); i >= 0 {
			return v.instances[i]
		}
		return nil
	}
	return cmp.Or(at(func(r *status.Resource) bool { return r.Failed }), at(c.shouldRun), v.instances[0])
}
