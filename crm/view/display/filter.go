package display

import (
	"slices"
	"strings"

	"systole/crm/status"
)

// wantsNode reports whether a node passes the filter --node, which is a node's name or a tag.
func (v *View) wantsNode(n *status.Node) bool {
	only := v.Options.Node
	if only == "" {
		return true
	}
	tagged := v.Status.Config.Tags[only]
	named := strings.EqualFold(n.Name, only) && n.Name == v.Status.Spelling(only)
	return named || slices.Contains(tagged, n.ID) || slices.Contains(tagged, n.Name)
}

// wantsResource reports whether --resource names the resource, a parent or a member of it, directly or by a tag.
func (v *View) wantsResource(r *status.Resource) bool {
	if v.Options.Resource == "" || v.named(r) {
		return true
	}
	for p := r; p.Parent != status.NoRes; {
		p = &v.Status.Resources[p.Parent]
		if v.named(p) {
			return true
		}
	}
	return v.partNamed(r)
}

func (v *View) partNamed(r *status.Resource) bool {
	return slices.ContainsFunc(v.parts(r), func(id status.ResID) bool {
		c := &v.Status.Resources[id]
		return v.named(c) || v.partNamed(c)
	})
}

func (v *View) named(r *status.Resource) bool {
	only := v.Options.Resource
	if r.ID == only || r.BaseID == only {
		return true
	}
	tagged := v.Status.Config.Tags[only]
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
	return slices.DeleteFunc(replicaParts(rep), func(id status.ResID) bool { return !v.named(bundle) && !v.wantsResource(&v.Status.Resources[id]) })
}
