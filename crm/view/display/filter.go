package display

import (
	"slices"
	"strings"

	"systole/crm/planning/status"
)

// wantsNode reports whether a node passes the filter --node, which is a node's name or a tag.
func (v *View) wantsNode(n *status.Node) bool {
	filter := v.Options.Node
	if filter == "" {
		return true
	}
	tagged := v.Status.Config.Tags[filter]
	isNamed := strings.EqualFold(n.Name, filter) && n.Name == v.Status.Spelling(filter)
	return isNamed || slices.Contains(tagged, n.ID) || slices.Contains(tagged, n.Name)
}

// wantsResource reports whether a resource passes the filter --resource: the filter names it, a parent or a member, by ID or by
// tag.
func (v *View) wantsResource(r *status.Resource) bool {
	if v.Options.Resource == "" || v.matchesFilter(r) {
		return true
	}
	for p := r; p.Parent != status.NoRes; {
		p = &v.Status.Resources[p.Parent]
		if v.matchesFilter(p) {
			return true
		}
	}
	return v.memberMatchesFilter(r)
}

func (v *View) memberMatchesFilter(r *status.Resource) bool {
	return slices.ContainsFunc(v.parts(r), func(id status.ResID) bool {
		c := &v.Status.Resources[id]
		return v.matchesFilter(c) || v.memberMatchesFilter(c)
	})
}

func (v *View) matchesFilter(r *status.Resource) bool {
	filter := v.Options.Resource
	if r.ID == filter || r.BaseID == filter {
		return true
	}
	tagged := v.Status.Config.Tags[filter]
	return slices.Contains(tagged, r.ID) || slices.Contains(tagged, r.BaseID)
}

// replicas returns the replicas of a bundle that pass the filters. A replica's node is that of its container.
func (v *View) replicas(bundle *status.Resource) []status.Replica {
	return slices.DeleteFunc(slices.Clone(bundle.Bundle.Replicas), func(rep status.Replica) bool {
		return v.onOtherNodes(&v.Status.Resources[rep.Container]) || len(v.wantedParts(bundle, rep)) == 0
	})
}

// wantedParts returns the resources of a replica that pass the filter --resource.
func (v *View) wantedParts(bundle *status.Resource, rep status.Replica) []status.ResID {
	return slices.DeleteFunc(replicaParts(rep), func(id status.ResID) bool {
		return !v.matchesFilter(bundle) && !v.wantsResource(&v.Status.Resources[id])
	})
}
