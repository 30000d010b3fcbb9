package goal

import (
	"slices"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// primitiveState is the state of one configured primitive, across all of its clone instances. The goals of "crm -w" are
// checked on it. The resources that a bundle creates internally count as one primitive with the bundle's ID.
type primitiveState struct {
	id        string
	s         *status.Status
	instances []*status.Resource
}

type primitiveStates []primitiveState

// primitivesIn returns the primitives in the resource id, or all primitives if id is "".
func primitivesIn(s *status.Status, id string) (all primitiveStates) {
	indexOf := map[string]int{}
	for i := range s.Resources {
		r := &s.Resources[i]
		if r.Kind != model.Primitive || id != "" && !Contains(s, id, r) {
			continue
		}
		name := r.BaseID
		if r.Internal && r.Parent != status.NoRes {
			name = s.Resources[r.Parent].BaseID
		}
		if _, known := indexOf[name]; !known {
			indexOf[name] = len(all)
			all = append(all, primitiveState{id: name, s: s})
		}
		all[indexOf[name]].instances = append(all[indexOf[name]].instances, r)
	}
	return all
}

// Contains reports whether the resource id is r itself, or a group, clone or bundle around r.
func Contains(s *status.Status, id string, r *status.Resource) bool {
	return r.BaseID == id || r.ID == id || r.Parent != status.NoRes && Contains(s, id, &s.Resources[r.Parent])
}

func (all primitiveStates) byID() map[string]primitiveState {
	index := map[string]primitiveState{}
	for _, p := range all {
		index[p.id] = p
	}
	return index
}

// nodes returns the sorted names of the nodes on which any of the primitives is active.
func (all primitiveStates) nodes() (names []string) {
	for _, p := range all {
		for _, r := range p.instances {
			for _, n := range r.Active {
				names = append(names, p.s.NameOf(n))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (all primitiveStates) promoted() bool {
	return slices.ContainsFunc(all, func(p primitiveState) bool {
		return slices.ContainsFunc(p.instances, func(r *status.Resource) bool { return r.Role == status.RolePromoted })
	})
}

// healthy reports whether an instance runs and has not failed.
func (p primitiveState) healthy() bool {
	return slices.ContainsFunc(p.instances, func(r *status.Resource) bool { return r.IsActive() && (!r.Failed || r.FailureIgnored) })
}

// servingNodes returns the nodes on which a healthy instance has clients. Of a promotable clone, only a promoted one
// has.
func (p primitiveState) servingNodes() (names []string) {
	for _, r := range p.instances {
		if r.IsActive() && (!r.Failed || r.FailureIgnored) && (!r.Promotable || r.Role == status.RolePromoted) {
			names = append(names, p.s.NameOf(r.Active[0]))
		}
	}
	return names
}

// failuresOn returns the fail count on one node.
func (p primitiveState) failuresOn(node string) int64 {
	if len(p.instances) == 0 {
		return 0
	}
	n, known := p.s.Node(node)
	if !known {
		return 0
	}
	count, _ := p.s.Evaluator().FailCount(p.instances[0].Index, n.Index, true, false, nil)
	return int64(count)
}

// disabled reports whether the primitive has target-role=Stopped, or is no longer configured.
func (p primitiveState) disabled() bool {
	return !slices.ContainsFunc(p.instances, func(r *status.Resource) bool {
		return !r.Orphan && effective.TargetRole(r.Meta) != effective.RoleStopped
	})
}

// deleted reports whether the primitive is no longer configured.
func (p primitiveState) deleted() bool {
	return !slices.ContainsFunc(p.instances, func(r *status.Resource) bool { return !r.Orphan })
}

// failedToStop reports whether the primitive is active although the cluster should have stopped it.
func (p primitiveState) failedToStop() bool {
	return p.disabled() && slices.ContainsFunc(p.instances, func(r *status.Resource) bool { return r.IsActive() && (r.Managed || r.Failed) })
}

// down reports whether the primitive should run, but has no healthy instance.
func (p primitiveState) down() bool { return !p.disabled() && !p.healthy() }

// failures returns a number that grows with every failure on any node.
func (p primitiveState) failures() (sum int64) {
	if len(p.instances) == 0 {
		return 0
	}
	ev := p.s.Evaluator()
	for _, r := range p.instances {
		for _, n := range p.s.Nodes {
			count, _ := ev.FailCount(r.Index, n.Index, true, false, nil)
			sum += int64(count)
		}
		if r.Failed {
			sum++
		}
	}
	return sum
}

// Instances returns one instance of each primitive in a resource.
func Instances(s *status.Status, id string) (all []*status.Resource) {
	for _, p := range primitivesIn(s, id) {
		all = append(all, p.instances[0])
	}
	return all
}
