package display

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file renders crm_mon's line for one primitive, such as "ip (ocf:systole:IPaddr2): Started a (unmanaged)".

// name returns a resource's display name. Primitives in anonymous clones lose their instance number; groups keep it.
func (v *View) name(r *status.Resource) string {
	if r.Kind == model.Primitive && !v.unique(r) {
		return r.BaseID
	}
	return r.ID
}

// unique reports whether a resource's ID is shown in full: it is not cloned, or its clone is globally-unique.
func (v *View) unique(r *status.Resource) bool {
	c := v.clone(r)
	return c == nil || c.Unique
}

// clone is the innermost clone a resource is part of, nil without one.
func (v *View) clone(r *status.Resource) *status.Resource {
	for r.Parent != status.NoRes {
		r = &v.Status.Resources[r.Parent]
		if r.Kind == model.Clone {
			return r
		}
	}
	return nil
}

// soleNode returns the one node on which a primitive is active, locked (shutdown-lock) or starting, or nil for several or none.
func (v *View) soleNode(r *status.Resource) *status.Node {
	switch {
	case len(r.Active) == 1:
		return &v.Status.Nodes[r.Active[0]]
	case len(r.Active) == 0 && r.Locked != status.NoNode:
		return &v.Status.Nodes[r.Locked]
	case len(r.Active) == 0 && r.PendingTask != "" && r.PendingNode != status.NoNode:
		return &v.Status.Nodes[r.PendingNode]
	}
	return nil
}

// primitiveLine returns the line "NAME\t(AGENT):\t STATE NODE (flags) [ nodes ]". node may be nil. listNodes adds all active
// nodes.
func (v *View) primitiveLine(r *status.Resource, name string, node *status.Node, listNodes bool) Line {
	var b strings.Builder
	b.WriteString(name + "\t(" + agent(r) + "):\t")
	if r.Orphan {
		b.WriteString(" ORPHANED")
	}
	b.WriteString(v.stateWords(r, node))
	if node != nil {
		b.WriteString(" " + node.Name)
	}
	if flags := v.flags(r, node); len(flags) > 0 {
		b.WriteString(" (" + strings.Join(flags, ", ") + ")")
	}
	if r.Progress != "" && v.pending(r) != "" {
		b.WriteString(" (" + r.Progress + ")")
	}
	if listNodes {
		b.WriteString(" " + bracketed(v.names(r.Active)))
	}
	return Line{Text: b.String(), Class: v.class(r)}
}

// agent returns a primitive's agent as CLASS:PROVIDER:TYPE.
func agent(r *status.Resource) string {
	if r.Config == nil {
		return ""
	}
	return resources.AgentID{Class: resources.Class(r.Config.Class), Provider: r.Config.Provider, Type: r.Config.Type}.String()
}

// stateWords returns a primitive's state with a leading space, such as " Started" or " FAILED Promoted".
func (v *View) stateWords(r *status.Resource, node *status.Node) string {
	switch {
	case r.Failed && r.Role == status.RolePromoted:
		return " FAILED " + r.Role.String()
	case r.Failed:
		return " FAILED"
	}
	state := " " + v.roleWord(r)
	if r.Role == status.RoleStopped {
		if why := v.failedProbe(r, node); why != "" {
			state += " (" + why + ") "
		}
	}
	return state
}

// roleWord returns a primitive's role or, while an operation is changing the role, a word such as "Starting".
func (v *View) roleWord(r *status.Resource) string {
	if word := pendingWords[resources.Action(v.pending(r))]; word != "" {
		return word
	}
	if r.Role == status.RoleStarted && v.promotable(r) {
		return status.RoleUnpromoted.String()
	}
	return r.Role.String()
}

// pending is the operation in progress on a resource, "" without one.
func (v *View) pending(r *status.Resource) string {
	if v.Options.NoPending {
		return ""
	}
	return r.PendingTask
}

// pendingWords replace the role while an operation that changes it is in progress.
var pendingWords = map[resources.Action]string{
	resources.ActionStart: "Starting", resources.ActionStop: "Stopping",
	resources.ActionPromote: "Promoting", resources.ActionDemote: "Demoting",
	resources.ActionMigrateTo: "Migrating", resources.ActionMigrateFrom: "Migrating",
}

// targetRole is the configured target-role, RoleUnknown without one.
func targetRole(r *status.Resource) status.Role {
	switch strings.ToLower(r.Meta["target-role"]) {
	case "stopped":
		return status.RoleStopped
	case "started":
		return status.RoleStarted
	case "slave", "unpromoted":
		return status.RoleUnpromoted
	case "master", "promoted":
		return status.RolePromoted
	}
	return status.RoleUnknown
}

// failedProbe returns the result of a probe that found the resource unavailable on a node (on any for nil), or "".
func (v *View) failedProbe(r *status.Resource, node *status.Node) string {
	if v.Options.Dialect == Dialect215 {
		return "" // Pacemaker shows this only since 2.1.7
	}
	for _, f := range v.Status.Failures {
		if f.Res == status.NoRes || node != nil && f.Node != node.Index {
			continue
		}
		failed := &v.Status.Resources[f.Res]
		if failed != r && failed.HistoryName() != r.HistoryName() {
			continue
		}
		if op := readOperation(f.Op, ""); op.isUnavailableProbe() {
			return v.codeText(op.Code)
		}
	}
	return ""
}

// flags returns the remarks in parentheses, in crm_mon's order.
func (v *View) flags(r *status.Resource, node *status.Node) []string {
	var f []string
	if node != nil && !node.Online && node.Unclean {
		f = append(f, "UNCLEAN")
	}
	if node != nil && r.Locked == node.Index {
		f = append(f, "LOCKED")
	}
	if v.pending(r) == string(resources.ActionMonitor) {
		f = append(f, "Monitoring")
	}
	switch target := targetRole(r); {
	case target == status.RoleStopped:
		f = append(f, "disabled")
	case target == status.RoleUnpromoted && v.promotable(r):
		f = append(f, "target-role:"+r.Meta["target-role"])
	}
	switch {
	case r.Blocked:
		f = append(f, "blocked")
	case r.Maintenance && v.Options.Dialect == Dialect302:
		f = append(f, "maintenance")
	case !r.Managed:
		f = append(f, "unmanaged")
	}
	if r.FailureIgnored {
		f = append(f, "failure ignored")
	}
	return f
}

func (v *View) promotable(r *status.Resource) bool {
	c := v.clone(r)
	return c != nil && c.Promotable
}

func (v *View) class(r *status.Resource) string {
	switch {
	case !r.Managed:
		return "rsc-managed"
	case r.Failed, len(r.Active) == 0:
		return "rsc-failed"
	case len(r.Active) > 1:
		return "rsc-multiple"
	case r.FailureIgnored:
		return "rsc-failure-ignored"
	}
	return "rsc-ok"
}

func (v *View) names(ids []status.NodeID) []string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = v.Status.Nodes[id].Name
	}
	return names
}

// codeText returns the text for an OCF exit code, capitalised as in the Pacemaker version that is reproduced.
func (v *View) codeText(c resources.Code) string {
	text, ok := codeTexts[c]
	if !ok {
		return "unknown"
	}
	if v.Options.Dialect == Dialect302 {
		return strings.ToUpper(text[:1]) + text[1:]
	}
	return text
}

var codeTexts = map[resources.Code]string{
	resources.OK: "ok", resources.ErrGeneric: "error", resources.ErrArgs: "invalid parameter",
	resources.ErrUnimplemented: "unimplemented feature", resources.ErrPerm: "insufficient privileges",
	resources.ErrInstalled: "not installed", resources.ErrConfigured: "not configured",
	resources.NotRunning: "not running", resources.RunningPromoted: "promoted",
	resources.FailedPromoted: "promoted (failed)", resources.Degraded: "degraded",
	resources.DegradedPromoted: "promoted (degraded)",
}

// briefKind says where a summary of crm_mon --brief appears: at the top level, in a group, or under a node. That decides its
// format.
type briefKind uint8

const (
	briefTop briefKind = iota
	briefGroup
	briefOnNode
)

// brief counts primitives by agent and node: "2/5\t(ocf:pacemaker:Dummy):\tActive alpha". The total (5) is shown within a group,
// and at the top level with --inactive.
func (v *View) brief(rs []*status.Resource, kind briefKind) []Line {
	total := map[string]int{}
	active := map[string]map[string]int{} // agent → node → count
	for _, r := range rs {
		a := agent(r)
		total[a]++
		for _, n := range r.Active {
			if active[a] == nil {
				active[a] = map[string]int{}
			}
			active[a][v.Status.Nodes[n].Name]++
		}
	}
	withTotal := kind == briefGroup || kind == briefTop && v.Options.Inactive
	var lines []Line
	for _, a := range slices.Sorted(maps.Keys(total)) {
		if kind == briefOnNode {
			lines = append(lines, Line{Text: fmt.Sprintf("%d\t(%s):\tActive ", total[a], a)})
			continue
		}
		if len(active[a]) == 0 && withTotal {
			lines = append(lines, Line{Text: fmt.Sprintf("0/%d\t(%s):\tActive", total[a], a)})
		}
		for _, node := range slices.Sorted(maps.Keys(active[a])) {
			count := fmt.Sprint(active[a][node])
			if withTotal {
				count += fmt.Sprintf("/%d", total[a])
			}
			lines = append(lines, Line{Text: fmt.Sprintf("%s\t(%s):\tActive %s", count, a, node)})
		}
	}
	return lines
}
