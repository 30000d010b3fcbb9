package monitor

import (
	"slices"

	"systole/crm/view/display"
)

// This file collapses a group or clone into one table row while all of its members are in the same state.

// primitivesByTop returns the primitives in each top-level resource. A container comes before its members.
func primitivesByTop(all []display.ResourceState) map[string][]display.ResourceState {
	found, top := map[string][]display.ResourceState{}, ""
	for _, r := range all {
		if r.In == "" {
			top = r.ID
		}
		if r.Kind == "primitive" {
			found[top] = append(found[top], r)
		}
	}
	return found
}

// folded omits the members of each group or clone that has a title or labels, if they are all in the same state. The
// container's row then shows the instances of its first member.
func folded(all []display.ResourceState) (rows []display.ResourceState) {
	primitives := primitivesByTop(all)
	folds := false // whether the members of the current top-level resource are hidden
	for _, r := range all {
		if r.In != "" {
			if !folds {
				rows = append(rows, r)
			}
			continue
		}
		members := primitives[r.ID]
		folds = (r.Title != "" || r.Labels != "") && allInSameState(members)
		if folds {
			first := members[0]
			r.Instances, r.Disabled, r.Managed, r.Spare = first.Instances, first.Disabled, first.Managed, first.Spare
		}
		rows = append(rows, r)
	}
	return rows
}

func allInSameState(members []display.ResourceState) bool {
	sameState := func(a, b display.InstanceState) bool {
		a.ID = b.ID
		return a == b
	}
	differs := func(r display.ResourceState) bool {
		first := members[0]
		sameSettings := r.Disabled == first.Disabled && r.Managed == first.Managed
		return !sameSettings || !slices.EqualFunc(r.Instances, first.Instances, sameState)
	}
	return len(members) > 0 && !slices.ContainsFunc(members, differs)
}

// topOf returns the top-level resource that contains id, or "" if there is no such resource.
func (m Model) topOf(id string) (top string) {
	if m.snapshot == nil {
		return ""
	}
	for _, r := range m.snapshot.Board.Resources {
		if r.In == "" {
			top = r.ID
		}
		if r.ID == id {
			return top
		}
	}
	return ""
}
