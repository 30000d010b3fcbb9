package health

import (
	"slices"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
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

// primitive returns the primitive with the given ID. For an unknown ID it returns a primitive without instances.
func (c *finder) primitive(name string) *primitive {
	if i := slices.IndexFunc(c.primitives, func(v *primitive) bool { return v.name == name }); i >= 0 {
		return c.primitives[i]
	}
	return &primitive{name: name}
}

// titleOf returns the name for a primitive in a headline: the name of its service or, if the service has none, of its unit.
func (c *finder) titleOf(v *primitive) string { return c.index.Title(v.name) }

// captions returns the services of the primitives, each with its addresses and units: "mail (192.0.2.25, postfix)".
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

// isServing reports whether an instance has started and not failed, on an online node about which our data is current.
func (c *finder) isServing(r *status.Resource) bool {
	return !r.Failed && r.PendingTask != "start" && r.Role > status.RoleStopped &&
		slices.ContainsFunc(r.Active, func(n status.NodeID) bool { return c.s.Nodes[n].Online && c.isCurrent(n) })
}

// unservedPrimitives returns the primitives that should run, but have no instance that is known to be serving.
func (c *finder) unservedPrimitives() []*primitive {
	return lists.Filter(c.primitives, func(v *primitive) bool {
		needed := slices.ContainsFunc(v.instances, c.shouldRun) && !v.instances[0].Supplements()
		return needed && !slices.ContainsFunc(v.instances, c.isServing)
	})
}

func (c *finder) servingNodes(v *primitive) (nodes []string) {
	for _, r := range v.instances {
		if c.isServing(r) {
			nodes = append(nodes, c.s.NameOf(r.Active[0]))
		}
	}
	return sortedNodes(nodes)
}

// representative picks the instance to report for a primitive: the first that has failed, else the first that should run.
func (c *finder) representative(v *primitive) *status.Resource {
	i := slices.IndexFunc(v.instances, func(r *status.Resource) bool { return r.Failed })
	if i < 0 {
		i = max(0, slices.IndexFunc(v.instances, c.shouldRun))
	}
	return v.instances[i]
}
