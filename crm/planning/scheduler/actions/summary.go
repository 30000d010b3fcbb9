package actions

import (
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// summary returns the transition summary: one line for each fencing, and for each resource that changes.
func (p *planner) summary() (out []Change) {
	for _, x := range slices.Backward(slices.Sorted(slices.Values(p.fences))) {
		if x == noStep || !p.steps[x].needed {
			continue
		}
		s := &p.steps[x]
		node := &p.s.Nodes[s.node]
		subject := node.Name
		if node.Kind == status.Guest {
			subject += " (resource: " + p.s.Resources[p.s.Resources[node.Connection].Container].ID + ")"
		}
		out = append(out, Change{Verb: "Fence (" + p.fenceAction(s.node) + ")", Subject: subject, Resource: status.NoRes,
			Reason: s.cause.text, Blocked: s.impossible, To: node.Name, FenceAction: p.fenceAction(s.node)})
	}
	for _, n := range slices.Backward(p.s.NodesByName) {
		if x := p.unfences[n]; x != noStep && p.steps[x].needed && p.steps[x].cause.text != "" {
			out = append(out, Change{Verb: "Fence (on)", Subject: p.s.Nodes[n].Name, Resource: status.NoRes, Reason: p.steps[x].cause.text,
				To: p.s.Nodes[n].Name, FenceAction: "on"})
		}
	}
	for _, r := range p.in.Order {
		out = p.appendChanges(&p.s.Resources[r], out)
	}
	return out
}

func (p *planner) appendChanges(r *status.Resource, out []Change) []Change {
	switch r.Kind {
	case model.Primitive:
		return p.primitiveChange(r, out)
	case model.Bundle:
		for _, c := range r.Bundle.Replicas {
			for _, x := range [...]status.ResID{c.IP, c.Container, c.Remote, c.Member} {
				if x != status.NoRes {
					out = p.appendChanges(&p.s.Resources[x], out)
				}
			}
		}
		return out
	}
	for _, c := range p.children(r) {
		out = p.appendChanges(&p.s.Resources[c], out)
	}
	return out
}

// primitiveChange appends the summary lines of a primitive, if any. It picks the verb from the steps that are needed.
func (p *planner) primitiveChange(r *status.Resource, out []Change) []Change {
	if !r.Managed {
		return out
	}
	place, role := p.node[r.Index], p.in.Role[r.Index]
	from, live := p.s.CurrentNode(r.Index), p.moves[r.Index].live && !p.moves[r.Index].cancelled
	if !p.moves[r.Index].live && r.PartialSource != status.NoNode {
		from = p.s.Foremost(r.Index) // an unfinished migration is not resumed, so its source has no precedence
	}
	stepOn := func(v verb, n status.NodeID) *step {
		if x := p.find(r.Index, v, n); x != noStep {
			return &p.steps[x]
		}
		return &missingStep
	}
	startStep, promoteStep := stepOn(start, status.NoNode), stepOn(promote, status.NoNode)
	add := func(verb, detail string, s *step, why cause) {
		out = append(out, Change{Verb: verb, Subject: r.ID, Resource: r.Index, Detail: detail, Reason: why.text, Blocked: s.impossible,
			From: p.s.NameOf(from), To: p.s.NameOf(place), Unplaced: why.text == noNode, With: why.with})
	}
	oldRole, newRole := p.roleLabel(r, r.Role), p.roleLabel(r, role)
	if r.Promotable && r.Parent != status.NoRes && p.onlyStarted(r) {
		oldRole = r.Role.String()
	}
	if from == status.NoNode { // the resource is not running now
		switch {
		case place == status.NoNode:
		case role == status.RolePromoted:
			add("Promote", "Stopped -> Promoted "+p.s.Nodes[place].Name, promoteStep, promoteStep.cause)
		case len(r.Dangling) > 0 && !startStep.impossible: // it stops first on the node that it has migrated from
			add("Restart", p.s.Nodes[place].Name, startStep, startStep.cause)
		default:
			add("Start", p.s.Nodes[place].Name, startStep, startStep.cause)
			if startStep.awaits != status.NoRes && !p.containerDown(r, place) {
				out[len(out)-1].Awaits = p.s.Resources[startStep.awaits].ID
			}
		}
		return out
	}
	if place == status.NoNode || startStep.impossible && startStep.needed { // it stops, and does not start again
		if place == status.NoNode {
			oldRole = strings.TrimPrefix(oldRole, status.RoleStarted.String())
		}
		nodes := r.Active
		if place != status.NoNode && stepOn(stop, from).needed {
			nodes = []status.NodeID{from} // the format has one line for a resource that has a place and cannot start there
		}
		for _, n := range nodes {
			if stopStep := stepOn(stop, n); stopStep.needed {
				add("Stop", spaced(oldRole, p.s.Nodes[n].Name), stopStep, p.whyStopped(stopStep, startStep, place != status.NoNode))
				out[len(out)-1].From = p.s.Nodes[n].Name
				out[len(out)-1].To = ""
			}
		}
		return out
	}
	stopStep := stepOn(stop, from) // from here on, the resource runs both before and after the transition
	source, target := p.s.Nodes[from].Name, p.s.Nodes[place].Name
	detail := target
	switch {
	case from != place && oldRole != newRole:
		detail = spaced(oldRole, source) + " -> " + spaced(newRole, target)
	case from != place:
		detail = source + " -> " + spaced(target, newRole)
	case oldRole != newRole:
		detail = oldRole + " -> " + newRole + " " + target
	case stopStep.needed || promoteStep.needed || stepOn(reload, place).needed:
		detail = spaced(newRole, target)
	}
	demoteStep := stepOn(demote, from)
	switch {
	case from != place && live:
		add("Migrate", detail, startStep, startStep.cause)
	case stopStep.needed && r.Failed && (r.StopIfFailed || role == status.RolePromoted):
		add("Recover", detail, startStep, cause{})
	case stopStep.needed && from != place:
		add("Move", detail, startStep, stopStep.cause)
	case stopStep.needed:
		add("Restart", detail, startStep, startStep.cause)
	case stepOn(reload, place).needed:
		add("Reload", detail, stepOn(reload, place), cause{})
	case demoteStep.needed && promoteStep.needed && role == status.RolePromoted:
		add("Re-promote", detail, promoteStep, promoteStep.cause)
	case promoteStep.needed && role == status.RolePromoted && r.Role != status.RolePromoted:
		add("Promote", detail, promoteStep, promoteStep.cause)
	case demoteStep.needed:
		add("Demote", detail, demoteStep, demoteStep.cause)
	case startStep.needed && r.Failed:
		add("Recover", detail, startStep, cause{text: severalTimes})
	case startStep.needed:
		add("Restart", detail, startStep, cause{})
	}
	return out
}

// containerDown reports whether the container of r, or that of the guest node place, has failed or cannot start. As in Pacemaker,
// the summary then lists the start as blocked, without naming a resource in Change.Awaits.
func (p *planner) containerDown(r *status.Resource, place status.NodeID) bool {
	c := r.Container
	if node := &p.s.Nodes[place]; node.Kind == status.Guest {
		c = p.s.Resources[node.Connection].Container
	}
	if c == status.NoRes {
		return false
	}
	startStep := p.findAny(c, start)
	return p.s.Resources[c].Failed || startStep != noStep && p.steps[startStep].impossible
}

// onlyStarted reports whether the summary shows a group member as Started rather than Unpromoted. It does so if another
// member has been promoted or demoted, or has failed to start.
func (p *planner) onlyStarted(r *status.Resource) bool {
	group := &p.s.Resources[r.Parent]
	return r.Role == status.RoleStarted && group.Kind == model.Group && slices.ContainsFunc(group.Children, func(m status.ResID) bool {
		return p.s.Resources[m].Role > status.RoleStarted || m != r.Index && slices.ContainsFunc(p.s.Failures, func(f status.Failure) bool {
			return f.Res == m && f.Op.Get("operation") == "start"
		})
	})
}

// whyStopped returns why a resource stops for good: the cause of its stop, or else that of its start. If the resource has
// a node, a reason of its own that prevents the start, such as "no quorum", takes precedence.
func (p *planner) whyStopped(stopStep, startStep *step, placed bool) cause {
	ownReason := placed && startStep.cause.from == noStep && !p.unproven(stopStep.node) && startStep.cause.text != ""
	if ownReason || stopStep.cause.text == "" {
		return startStep.cause
	}
	return stopStep.cause
}

// missingStep is used in place of a step that does not exist. It is neither needed nor impossible.
var missingStep = step{node: status.NoNode, awaits: status.NoRes}

// roleLabel returns the role as the summary prints it: "" for a resource that is not promotable.
func (p *planner) roleLabel(r *status.Resource, role status.Role) string {
	switch {
	case p.hasStaleRole(r):
		return role.String()
	case !p.s.Resources[p.s.Top(r.Index)].Promotable:
		return ""
	case role == status.RolePromoted:
		return "Promoted"
	}
	return "Unpromoted"
}

// spaced joins two words, of which one may be missing.
func spaced(a, b string) string { return strings.TrimSpace(a + " " + b) }
