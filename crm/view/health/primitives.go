package health

import (
	"slices"

	"systole/crm/command"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/status"
	"systole/crm/view/lists"
)

// This file groups the instances of resources by primitive, and says which of them should run and which do.

// primitive is a configured primitive resource. It has several instances if it is in a clone.
type primitive struct {
	name      string
	instances []*status.Resource
}

// primitivesOf lists the primitives in the order of the configuration, without deleted ones that have stopped.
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

// primitive returns the one with that ID. An unknown ID gives one without instances.
func (c *finder) primitive(name string) *primitive {
	if i := slices.IndexFunc(c.primitives, func(v *primitive) bool { return v.name == name }); i >= 0 {
		return c.primitives[i]
	}
	return &primitive{name: name}
}

// titleOf returns what a headline calls a primitive: its service's name or, if that has none, its unit.
func (c *finder) titleOf(v *primitive) string { return c.index.Title(v.name) }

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

func (c *finder) shouldRun(r *status.Resource) bool {
	return r.Managed && !r.Orphan && !c.s.Options.StopAll && !disabled(r)
}

func (c *finder) lastOperation(r *status.Resource, n status.NodeID) command.Operation {
	return command.ReadRecord(c.s.Nodes[n].State).History(r.HistoryName()).Last()
}

func disabled(r *status.Resource) bool { return effective.TargetRole(r.Meta) == status.RoleStopped }

// serving reports whether an instance is known to do its work.
func (c *finder) serving(r *status.Resource) bool {
	return !r.Failed && r.PendingTask != "start" && r.Role > status.RoleStopped &&
		slices.ContainsFunc(r.Active, func(n status.NodeID) bool { return c.s.Nodes[n].Online && c.isCurrent(n) })
}

// missing returns the primitives that should run, but have no instance that is known to be serving.
func (c *finder) missing() []*primitive {
	return lists.Filter(c.primitives, func(v *primitive) bool {
		needed := slices.ContainsFunc(v.instances, c.shouldRun) && !v.instances[0].Supplements()
		return needed && !slices.ContainsFunc(v.instances, c.serving)
	})
}

func (c *finder) servingNodes(v *primitive) (nodes []string) {
	for _, r := range v.instances {
		if c.serving(r) {
			nodes = append(nodes, c.s.NameOf(r.Active[0]))
		}
	}
	return sortedNodes(nodes)
}

// representative returns the instance that stands for a primitive: the first that has failed, else the first that should run.
func (c *finder) representative(v *primitive) *status.Resource {
	i := slices.IndexFunc(v.instances, func(r *status.Resource) bool { return r.Failed })
	if i < 0 {
		i = max(0, slices.IndexFunc(v.instances, c.shouldRun))
	}
	return v.instances[i]
}
