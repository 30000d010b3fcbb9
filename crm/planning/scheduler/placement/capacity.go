package placement

import (
	"cmp"
	"maps"
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file implements utilization: with a placement-strategy, a resource goes only to a node with enough free capacity.

// Capacity is one utilization value.
type Capacity struct {
	Name  string
	Value int
}

// CapacityRecord is one line of crm_simulate -U.
type CapacityRecord struct {
	// What is "Original", "Remaining" (Resource is NoRes then) or "pcmk__assign_resource".
	What     string
	Resource status.ResID
	Node     status.NodeID
	Values   []Capacity
}

// usesUtilization reports whether the placement-strategy takes node capacity into account.
func (p *run) usesUtilization() bool {
	return p.s.Options.Placement != "default" && p.s.Options.Placement != ""
}

// recordCapacities records what each node has left.
func (p *run) recordCapacities(what string) {
	for _, n := range p.s.NodesByName {
		p.Capacities = append(p.Capacities, CapacityRecord{what, status.NoRes, n, sortedCapacities(p.free[n])})
	}
}

func sortedCapacities(values map[string]int) []Capacity {
	var out []Capacity
	for _, name := range slices.Sorted(maps.Keys(values)) {
		out = append(out, Capacity{name, values[name]})
	}
	return out
}

// consumeCapacity subtracts the utilization of r from the free capacity of n.
func (p *run) consumeCapacity(r status.ResID, n status.NodeID) {
	need := p.s.Resources[r].Utilization
	p.Capacities = append(p.Capacities, CapacityRecord{"pcmk__assign_resource", r, n, sortedCapacities(need)})
	for name, v := range need {
		if _, has := p.free[n][name]; !has {
			v = 0 // the node does not define this kind of capacity
		}
		p.free[n][name] -= v
	}
}

// compareFree is positive if node a has more free capacity than b in most kinds of utilization.
func (p *run) compareFree(a, b status.NodeID) int {
	lead, kinds := 0, maps.Clone(p.free[a])
	maps.Copy(kinds, p.free[b])
	for name := range kinds {
		lead += cmp.Compare(p.free[a][name], p.free[b][name])
	}
	return lead
}

func (p *run) fits(need map[string]int, n status.NodeID) bool {
	for name, v := range need {
		if v > p.free[n][name] {
			return false
		}
	}
	return true
}

// bestWithCapacity returns the best node with enough free capacity for a primitive and its colocated resources, or NoNode.
func (p *run) bestWithCapacity(r status.ResID) status.NodeID {
	if !p.usesUtilization() {
		return p.best(r)
	}
	need := map[string]int{}
	for _, o := range p.colocatedWith(r) {
		for name, v := range p.s.Resources[o].Utilization {
			need[name] += v
		}
	}
	if p.options.Others != nil && len(need) > 0 {
		return p.askForRoom(r, need)
	}
	p.banFullNodes(r, need)
	defer func() { p.noNodeFitsAll = false }()
	return p.best(r)
}

// banFullNodes bans r from the nodes that cannot hold need, the utilization of r and everything colocated with it. If no
// node can hold that much, it bans only the nodes that cannot hold r alone.
func (p *run) banFullNodes(r status.ResID, need map[string]int) {
	p.noNodeFitsAll = !slices.ContainsFunc(p.s.NodesByName, func(n status.NodeID) bool { return p.allows(p.tables[r], n) && p.fits(need, n) })
	if p.noNodeFitsAll {
		need = p.s.Resources[r].Utilization
	}
	for n := range p.s.Nodes {
		if p.usable[n] && !p.fits(need, status.NodeID(n)) {
			p.add(r, status.NodeID(n), banned, reason(NoCapacity, "not enough capacity (utilization)"))
		}
	}
}

// colocatedWith returns r and all unplaced resources that must share its node: whole groups, but only one instance of a
// clone or bundle. It leaves out the other dependents of such a clone, because they can use another instance.
func (p *run) colocatedWith(r status.ResID) []status.ResID {
	all := []status.ResID{r}
	for i := 0; i < len(all); i++ {
		addFirstPrimitive := func(o status.ResID) {
			for p.s.Resources[o].Kind != model.Primitive {
				parts := p.scoreHeirs(o)
				if len(parts) == 0 {
					return
				}
				o = parts[0]
			}
			if p.state[o] != placed && !slices.Contains(all, o) {
				all = append(all, o)
			}
		}
		for _, b := range p.asDependent[all[i]] {
			if b.Score >= infinity && b.DependentRole == status.RoleUnknown {
				addFirstPrimitive(b.Primary)
			}
		}
		for _, b := range p.asPrimary[all[i]] {
			canUseOtherInstance := b.Primary != p.outermost(r) && p.s.Resources[b.Primary].Kind == model.Clone && p.s.Resources[b.Dependent].Kind != model.Clone
			if b.Score >= infinity && b.DependentRole == status.RoleUnknown && !canUseOtherInstance {
				addFirstPrimitive(b.Dependent)
			}
		}
	}
	return all
}
