package explain

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// This file traces a planned change back to its root cause: "because of db, which is affected by fs: fs has failed".

// rootCause describes the path from a change to its root cause. It returns "" if the cause is in the resource itself.
func (t *reporter) rootCause(c scheduler.Change) string {
	chain := t.chain(c)
	if len(chain) == 0 || chain[len(chain)-1].Resource == c.Resource {
		return ""
	}
	last := chain[len(chain)-1]
	link := "because of"
	if c.Blocked {
		link = waitingFor
	}
	switch text, origin := t.causePath(c, link); {
	case text == "":
		return t.describeEvent(last)
	case origin == last.Resource && t.result.Status.Resources[origin].Failed:
		return text + ", which has failed" + t.lastFailure(origin, t.result.Status.CurrentNode(origin))
	default:
		return text + ": " + t.describeEvent(last)
	}
}

// chain returns the longest chain of actions, each caused by the next, that leads from a change back to its root cause.
func (t *reporter) chain(c scheduler.Change) (chain []*scheduler.Action) {
	for i := range t.result.Plan.Actions {
		a := &t.result.Plan.Actions[i]
		if a.Resource != c.Resource || a.Optional && a.Runnable {
			continue
		}
		if longer := t.result.Causes(a); len(longer) > len(chain) {
			chain = longer
		}
	}
	return chain
}

// waitingFor is the phrase that links a blocked resource to the one that it needs.
const waitingFor = "waiting for"

// causePath lists the other primitives in a change's chain of causes, as in "waiting for db, which is waiting for fs"; link is
// the opening phrase. origin is the last of them. text is "" if there is none. A long chain is shortened in the middle.
func (t *reporter) causePath(c scheduler.Change, link string) (text string, origin status.ResID) {
	path := []status.ResID{c.Resource}
	for _, a := range t.chain(c) {
		isPrimitive := a.Resource != status.NoRes && t.result.Status.Resources[a.Resource].Kind == model.Primitive
		if isPrimitive && !slices.Contains(path, a.Resource) && !t.visiting[a.Resource] {
			path = append(path, a.Resource)
		}
	}
	const shown = 3
	var steps []string
	for i, id := range path[1:] {
		if omitted := len(path) - 1 - shown; i == 0 || i > omitted {
			steps = append(steps, t.name(id)+t.orderClause(id, path[i]))
		} else if i == omitted {
			steps = append(steps, fmt.Sprintf("%d more", omitted))
		}
	}
	if steps == nil {
		return "", c.Resource
	}
	next := ", which is affected by "
	if link == waitingFor {
		next = ", which is waiting for "
	}
	return link + " " + strings.Join(steps, next), path[len(path)-1]
}

// describeEvent describes the action at the end of a chain, such as "fs has failed".
func (t *reporter) describeEvent(a *scheduler.Action) string {
	s := t.result.Status
	if a.Resource == status.NoRes {
		if a.Node == status.NoNode {
			return a.Key
		}
		return a.Task + " of " + s.Nodes[a.Node].Name
	}
	r, to := &s.Resources[a.Resource], t.result.Placement.Node[a.Resource]
	switch {
	case r.Failed && !r.Managed:
		return r.ID + " has failed, and is not managed"
	case r.Failed:
		return r.ID + " has failed"
	case s.IsDisabled(a.Resource):
		return r.ID + " is disabled (target-role)"
	case !r.Managed:
		return r.ID + " is not managed"
	case r.Kind == model.Primitive && to == status.NoNode:
		return r.ID + " cannot run anywhere"
	case a.Reason != "":
		return r.ID + ": " + a.Reason
	case r.Kind != model.Primitive:
		return r.ID + " changes"
	case !r.IsActive():
		return r.ID + " starts on " + s.Nodes[to].Name
	case !r.ActiveOn(to):
		return r.ID + " moves to " + s.Nodes[to].Name
	}
	return r.ID + " restarts"
}
