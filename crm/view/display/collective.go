package display

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file renders crm_mon's list of resources, and the collective resources in it: groups, clones and bundles.

// resourceList returns the section that lists the active resources, or with --inactive all of them. With --group-by-node it lists
// only the inactive ones, because the active ones appear under their nodes.
func (v *View) resourceList() Section {
	o := v.Options
	s := Section{Title: "Active Resources"}
	none := "No active resources"
	switch {
	case o.GroupByNode:
		s.Title, none = "Inactive Resources", "No inactive resources"
	case o.Inactive:
		s.Title, none = "Full List of Resources", "No resources"
	}
	if o.Brief && !o.GroupByNode {
		var primitives []*status.Resource
		for _, id := range v.Status.Roots {
			if r := &v.Status.Resources[id]; r.Kind == model.Primitive && v.wantsResource(r) {
				primitives = append(primitives, r)
			}
		}
		s.Lines = v.brief(primitives, briefTop)
	}
	for _, id := range v.Status.Roots {
		if r := &v.Status.Resources[id]; v.wantsResource(r) && !v.skips(r) {
			s.Lines = append(s.Lines, v.resourceLines(r)...)
		}
	}
	if len(s.Lines) == 0 {
		s.Lines = []Line{{Text: none}}
	}
	return s
}

// skips reports whether a top-level resource is left out of the list, because it is shown elsewhere, or is not active.
func (v *View) skips(r *status.Resource) bool {
	o := v.Options
	switch {
	case r.Orphan && !v.fullyActive(r), v.isGuestConnection(r):
		return true
	case o.GroupByNode && v.fullyActive(r):
		return true
	case o.Brief && !o.GroupByNode && r.Kind == model.Primitive:
		return true
	}
	return !o.Inactive && !v.partlyActive(r) || v.onOtherNodes(r)
}

// onOtherNodes reports whether a resource is active, but not on the nodes that --node selects.
func (v *View) onOtherNodes(r *status.Resource) bool {
	return v.Options.Node != "" && v.partlyActive(r) && !v.onSelectedNode(r)
}

func (v *View) onSelectedNode(r *status.Resource) bool {
	if r.Kind == model.Primitive {
		return slices.ContainsFunc(r.Active, func(n status.NodeID) bool { return v.wantsNode(&v.Status.Nodes[n]) })
	}
	return slices.ContainsFunc(v.parts(r), func(id status.ResID) bool { return v.onSelectedNode(&v.Status.Resources[id]) })
}

// isGuestConnection reports whether a resource is the implicit connection to a guest node, which is shown as a node instead.
func (v *View) isGuestConnection(r *status.Resource) bool { return r.Internal && r.RemoteConnection }

func (v *View) fullyActive(r *status.Resource) bool { return v.active(r, true) }

func (v *View) partlyActive(r *status.Resource) bool { return v.active(r, false) }

// active reports whether all primitives in a resource are active or, if all is false, whether at least one is.
func (v *View) active(r *status.Resource, all bool) bool {
	if r.Kind == model.Primitive {
		return slices.ContainsFunc(r.Active, func(id status.NodeID) bool {
			n := &v.Status.Nodes[id]
			return n.Unclean || n.Online || !r.Managed
		})
	}
	for _, id := range v.parts(r) {
		if v.active(&v.Status.Resources[id], all) != all {
			return !all
		}
	}
	return all && len(v.parts(r)) > 0
}

// parts returns a resource's children, or for a bundle the resources of all its replicas.
func (v *View) parts(r *status.Resource) []status.ResID {
	if r.Bundle == nil {
		return r.Children
	}
	var ids []status.ResID
	for _, rep := range r.Bundle.Replicas {
		ids = append(ids, replicaParts(rep)...)
	}
	return ids
}

func (v *View) resourceLines(r *status.Resource) []Line {
	switch r.Kind {
	case model.Group:
		return v.groupLines(r)
	case model.Clone:
		return v.cloneLines(r)
	case model.Bundle:
		return v.bundleLines(r)
	}
	return []Line{v.primitiveLine(r, v.name(r), v.soleNode(r), len(r.Active) > 1)}
}

func (v *View) groupLines(r *status.Resource) []Line {
	head := "Resource Group: " + r.ID
	var members []*status.Resource
	inactive := 0
	for _, id := range r.Children {
		m := &v.Status.Resources[id]
		switch {
		case !v.wantsResource(m):
		case v.Options.Inactive || v.partlyActive(m):
			members = append(members, m)
		default:
			inactive++
		}
	}
	if len(members) == 0 && inactive > 0 {
		return nil
	}
	var notes []string
	if inactive > 0 {
		notes = append(notes, count(inactive, "member")+" inactive")
	}
	notes = append(notes, v.stateNotes(r)...)
	line := Line{Text: head + inParentheses(notes) + ":"}
	if v.Options.Brief {
		all := make([]*status.Resource, len(r.Children))
		for i, id := range r.Children {
			all[i] = &v.Status.Resources[id]
		}
		line.Sub = v.brief(all, briefGroup)
	} else {
		for _, m := range members {
			line.Sub = append(line.Sub, v.resourceLines(m)...)
		}
	}
	return []Line{line}
}

// stateNotes returns the remarks on a collective resource as a whole, such as "unmanaged" and "disabled".
func (v *View) stateNotes(r *status.Resource) []string {
	var notes []string
	switch {
	case r.Maintenance && v.Options.Dialect == Dialect302:
		notes = append(notes, "maintenance")
	case !r.Managed:
		notes = append(notes, "unmanaged")
	}
	if v.disabled(r) {
		notes = append(notes, "disabled")
	}
	if v.Options.Dialect == Dialect302 {
		slices.Reverse(notes)
	}
	return notes
}

// disabled reports whether target-role keeps a resource stopped, or keeps a promotable clone unpromoted.
func (v *View) disabled(r *status.Resource) bool {
	target := targetRole(r)
	return target == status.RoleStopped || target == status.RoleUnpromoted && r.Promotable
}

func inParentheses(notes []string) string {
	if len(notes) == 0 {
		return ""
	}
	return " (" + strings.Join(notes, ", ") + ")"
}

// cloneLines renders a clone. Normal instances are summarised as lists of nodes, and all others get their own lines.
func (v *View) cloneLines(r *status.Resource) []Line {
	var notes []string
	if r.Promotable {
		notes = append(notes, "promotable")
	}
	if r.Unique {
		notes = append(notes, "unique")
	}
	notes = append(notes, v.stateNotes(r)...)
	line := Line{Text: "Clone Set: " + r.ID + " [" + v.childID(r) + "]" + inParentheses(notes) + ":"}

	var promoted, started []*status.Node
	for _, id := range r.Children {
		c := &v.Status.Resources[id]
		node := v.summaryNode(c)
		inactive := !v.partlyActive(c)
		changingRole := c.Kind == model.Primitive && pendingWords[resources.Action(v.pending(c))] != ""
		switch {
		case v.onOtherNodes(c) || !v.wantsResource(c): // filtered out
		case v.Farm != "" && inactive && !v.needsOwnLine(c) && v.stoppedLists(r) == nil: // a spare instance in a web farm
		case r.Unique || v.Options.Detail:
			line.Sub = append(line.Sub, v.resourceLines(c)...)
		case inactive && !changingRole: // stoppedLists covers it
		case node == nil: // the instance cannot be summarised, so it gets its own line
			line.Sub = append(line.Sub, v.resourceLines(c)...)
		case v.instanceRole(c) == status.RolePromoted:
			promoted = append(promoted, node)
		default:
			started = append(started, node)
		}
	}
	if len(promoted) > 0 {
		line.Sub = append(line.Sub, Line{Text: "Promoted: " + v.nodeNameList(promoted)})
	}
	if len(started) > 0 {
		role := "Started"
		if r.Promotable {
			role = "Unpromoted"
			if v.cloneTarget(r) == status.RoleUnpromoted {
				role += " (target-role)"
			}
		}
		line.Sub = append(line.Sub, Line{Text: role + ": " + v.nodeNameList(started)})
	}
	if v.Options.Inactive && !r.Unique && !v.Options.Detail && r.Clone.Max > len(promoted)+len(started) {
		line.Sub = append(line.Sub, v.stoppedLists(r)...)
	}
	if v.Farm != "" && line.Sub == nil && v.farm().IsSpare(v.representative(r)) {
		line.Sub = []Line{{Text: "Not needed now"}}
	}
	return []Line{line}
}

// childID is the configured id of the resource that is cloned.
func (v *View) childID(r *status.Resource) string {
	if r.Config != nil && len(r.Config.Members) > 0 {
		return r.Config.Members[0].ID
	}
	if len(r.Children) > 0 {
		return v.Status.Resources[r.Children[0]].BaseID
	}
	return ""
}

// summaryNode returns the node of an instance that can be summarised: it is fully active on one node that is not lost,
// and is not failed, unmanaged, orphaned or changing. Otherwise, it returns nil.
func (v *View) summaryNode(c *status.Resource) *status.Node {
	if v.needsOwnLine(c) || !v.fullyActive(c) {
		return nil
	}
	var place *status.Node
	for _, id := range v.primitives(c) {
		m := &v.Status.Resources[id]
		if len(m.Active) != 1 {
			return nil
		}
		n := &v.Status.Nodes[m.Active[0]]
		onOtherNode, nodeLost := place != nil && place != n, !n.Online && n.Unclean
		if onOtherNode || nodeLost || c.Kind == model.Primitive && v.pending(m) != "" {
			return nil
		}
		place = n
	}
	return place
}

// needsOwnLine reports whether an instance, or a part of it, is failed, unmanaged or orphaned.
func (v *View) needsOwnLine(c *status.Resource) bool {
	return slices.ContainsFunc(v.primitives(c), func(id status.ResID) bool {
		m := &v.Status.Resources[id]
		return m.Orphan || m.Failed || !m.Managed
	})
}

// primitives are the primitives of an instance: itself, or a group's members.
func (v *View) primitives(c *status.Resource) []status.ResID {
	if c.Kind == model.Primitive {
		return []status.ResID{c.Index}
	}
	return c.Children
}

// instanceRole is the highest role in an instance.
func (v *View) instanceRole(c *status.Resource) status.Role {
	role := status.RoleUnknown
	for _, id := range v.primitives(c) {
		role = max(role, v.Status.Resources[id].Role)
	}
	return role
}

func (v *View) nodeNameList(nodes []*status.Node) string {
	rank := make([]int, len(v.Status.Nodes))
	for i, id := range v.Status.NodesByName {
		rank[id] = i
	}
	slices.SortStableFunc(nodes, func(a, b *status.Node) int { return rank[a.Index] - rank[b.Index] })
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Name
	}
	return bracketed(names)
}

// cloneTarget is the target role of a clone, or of what it clones.
func (v *View) cloneTarget(r *status.Resource) status.Role {
	if role := targetRole(r); role != status.RoleUnknown || len(r.Children) == 0 {
		return role
	}
	return targetRole(&v.Status.Resources[r.Children[0]])
}

// stoppedLists returns the lines "Stopped: [ a b ]" for the nodes without an instance, one for each reason.
func (v *View) stoppedLists(r *status.Resource) []Line {
	used := make([]bool, len(v.Status.Nodes))
	for _, id := range r.Children {
		for _, p := range v.primitives(&v.Status.Resources[id]) {
			for _, n := range v.Status.Resources[p].Active {
				used[n] = true
			}
		}
	}
	lists := map[string][]*status.Node{}
	farm := v.farm()
	for _, id := range v.Status.NodesByName {
		n := &v.Status.Nodes[id]
		if used[id] || !v.wantsNode(n) || !v.couldRun(r, n) {
			continue
		}
		if v.Farm != "" && farm.Spares(n, v.representative(r)) {
			continue
		}
		state := "Stopped"
		if why := v.failedProbe(v.representative(r), n); why != "" && v.representative(r).Parent == r.Index {
			state += " (" + why + ")"
		} else if v.cloneTarget(r) == status.RoleStopped {
			state += " (disabled)"
		}
		lists[state] = append(lists[state], n)
	}
	var lines []Line
	for _, state := range slices.Sorted(maps.Keys(lists)) {
		lines = append(lines, Line{Text: state + ": " + v.nodeNameList(lists[state])})
	}
	return lines
}

// farm returns the cluster's web farm (a service template for load-balanced web servers), or the zero value if there is none.
func (v *View) farm() catalog.Farm {
	farm, _ := catalog.FarmOf(v.Status)
	return farm
}

// representative returns the first primitive of a clone's first instance. It is used to look up facts that all instances share.
func (v *View) representative(r *status.Resource) *status.Resource {
	if len(r.Children) == 0 {
		return r
	}
	return &v.Status.Resources[v.primitives(&v.Status.Resources[r.Children[0]])[0]]
}

// couldRun reports whether a clone should be listed as stopped on a node without an instance. That is any node of a symmetric
// cluster, and otherwise a node on which the clone was probed. A bundle's container counts only if it is configured as a node.
func (v *View) couldRun(r *status.Resource, n *status.Node) bool {
	if n.BundleOnly && !slices.ContainsFunc(v.Status.Config.Nodes, func(c model.NodeConfig) bool { return c.Name == n.Name }) {
		return false
	}
	if v.Status.Options.Symmetric {
		return true
	}
	for _, id := range r.Children {
		for _, p := range v.primitives(&v.Status.Resources[id]) {
			if v.Status.Resources[p].Known.Has(n.Index) {
				return true
			}
		}
	}
	return false
}

func (v *View) bundleLines(r *status.Resource) []Line {
	head := "Container bundle"
	if len(r.Bundle.Replicas) > 1 {
		head += " set"
	}
	var notes []string
	if r.Unique {
		notes = append(notes, "unique")
	}
	notes = append(notes, v.stateNotes(r)...)
	line := Line{Text: head + ": " + r.ID + " [" + r.Bundle.Image + "]" + inParentheses(notes) + ":"}
	for _, rep := range v.replicas(r) {
		if parts := v.wantedParts(r, rep); v.Options.Detail || len(parts) < len(replicaParts(rep)) {
			line.Sub = append(line.Sub, v.replicaInFull(rep, parts, len(r.Bundle.Replicas) > 1)...)
		} else {
			line.Sub = append(line.Sub, v.replicaLine(rep))
		}
	}
	return []Line{line}
}

// replicaParts returns the resources of a replica, in the order in which the tools list them.
func replicaParts(rep status.Replica) []status.ResID {
	ids := []status.ResID{rep.IP, rep.Member, rep.Container, rep.Remote}
	return slices.DeleteFunc(ids, func(id status.ResID) bool { return id == status.NoRes })
}

func (v *View) replicaInFull(rep status.Replica, parts []status.ResID, titled bool) []Line {
	var sub []Line
	for _, id := range parts {
		sub = append(sub, v.resourceLines(&v.Status.Resources[id])...)
	}
	if !titled {
		return []Line{{Text: "", Sub: sub}}
	}
	return []Line{{Text: "Replica[" + strconv.Itoa(rep.Offset) + "]", Sub: sub}}
}

// replicaLine returns the one-line state of a bundle's replica: that of the primitive in the container, or else of the container.
func (v *View) replicaLine(rep status.Replica) Line {
	container := &v.Status.Resources[rep.Container]
	shown := container
	if rep.Member != status.NoRes {
		shown = &v.Status.Resources[rep.Member]
	}
	name := container.ID
	if rep.Remote != status.NoRes {
		name = v.Status.Resources[rep.Remote].ID
	}
	if rep.IPAddr != "" {
		name += " (" + rep.IPAddr + ")"
	}
	return v.primitiveLine(shown, name, v.soleNode(container), false)
}
