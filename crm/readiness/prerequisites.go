package readiness

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file finds the prerequisites of a resource: what would be running before its start, but is missing when a
// standby validates it. Even an optional constraint makes a prerequisite, so that no false fault is reported.

// absentOn returns the primitives that do not run on node n. A promotable clone counts as absent unless it is promoted there.
func (c *Cluster) absentOn(n status.NodeID) (all []*status.Resource) {
	covered := map[string]bool{}
	for _, i := range c.s.Nodes[n].Active {
		r := &c.s.Resources[i]
		if r.Role == status.RolePromoted || !c.s.Resources[c.s.Top(i)].Promotable {
			covered[r.BaseID] = true
		}
	}
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		if r.Kind == model.Primitive && !covered[r.BaseID] {
			covered[r.BaseID] = true
			all = append(all, r)
		}
	}
	return all
}

// prerequisites returns the IDs of the primitives that the primitive id is ordered after or colocated with, transitively.
func (c *Cluster) prerequisites(id string) map[string]bool {
	if c.prerequisiteGraph == nil {
		c.buildPrerequisiteGraph()
	}
	if c.prerequisitesOf[id] == nil {
		c.prerequisitesOf[id] = c.prerequisiteGraph.reachableFrom(id)
	}
	return c.prerequisitesOf[id]
}

// SortByStart sorts primitives so that each comes after its prerequisites.
func (c *Cluster) SortByStart(ids []string) {
	slices.SortStableFunc(ids, func(a, b string) int { return len(c.prerequisites(a)) - len(c.prerequisites(b)) })
}

// graph maps the ID of a primitive to the IDs of the primitives that it directly depends on.
type graph map[string][]string

// reachableFrom returns all that a primitive depends on, directly or not.
func (g graph) reachableFrom(id string) map[string]bool {
	found := map[string]bool{}
	for queue := []string{id}; len(queue) > 0; queue = queue[1:] {
		for _, first := range g[queue[0]] {
			if !found[first] && first != id {
				found[first] = true
				queue = append(queue, first)
			}
		}
	}
	return found
}

func (c *Cluster) buildPrerequisiteGraph() {
	c.prerequisiteGraph = graph{}
	c.prerequisitesOf = map[string]map[string]bool{}
	for _, b := range c.eligible.Bonds {
		if b.Score > 0 {
			c.prerequisiteGraph.link(primitivesIn(c.s.Resources[b.Dependent].Config), primitivesIn(c.s.Resources[b.Primary].Config))
		}
	}
	for _, r := range c.ev.Resources() {
		c.prerequisiteGraph.chain(r.Members)
	}
	for _, constraint := range c.s.Config.Constraints {
		if o, ok := constraint.(*model.Order); ok {
			sequence := slices.Concat(c.ev.Named(o.First), c.ev.Named(o.Then))
			for _, set := range o.Sets {
				for _, name := range set.Members {
					sequence = append(sequence, c.ev.Named(name)...)
				}
			}
			c.prerequisiteGraph.chain(sequence)
		}
	}
}

// chain makes each resource of a sequence depend on the one before it.
func (g graph) chain(sequence []*model.Resource) {
	for i := 1; i < len(sequence); i++ {
		g.link(primitivesIn(sequence[i]), primitivesIn(sequence[i-1]))
	}
}

func (g graph) link(dependents, firsts []string) {
	for _, id := range dependents {
		g[id] = append(g[id], firsts...)
	}
}

func primitivesIn(r *model.Resource) (ids []string) {
	if r == nil {
		return nil
	}
	if r.Kind == model.Primitive {
		return []string{r.ID}
	}
	for _, member := range r.Members {
		ids = append(ids, primitivesIn(member)...)
	}
	return ids
}
