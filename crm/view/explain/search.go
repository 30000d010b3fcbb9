package explain

import (
	"cmp"
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// This file finds the suggestions of an answer: it simulates each candidate edit, and keeps the first that reaches a goal.

// settleRounds is how many transitions a simulation may take to become idle: probes, then starts, then moves.
const settleRounds = 6

// goal is the placement that a suggestion must achieve: every part of the resource runs on node, or anywhere if node is "".
type goal struct {
	parts    []part
	node     string
	promoted bool // one instance must be promoted
}

// part lists primitives of which one must run: a single configured one, or all containers of a bundle.
type part []string

func partOf(s *status.Status, id status.ResID) part {
	for p := id; p != status.NoRes; p = s.Resources[p].Parent {
		b := s.Resources[p].Bundle
		if b == nil {
			continue
		}
		var containers part
		for _, rep := range b.Replicas {
			containers = append(containers, s.Resources[rep.Container].BaseID)
		}
		return containers
	}
	return part{s.Resources[id].BaseID}
}

// search fills in the suggestions of an answer.
func search(q Question, result *scheduler.Result, subject []status.ResID, a *Answer) {
	tries := cmp.Or(q.Tries, DefaultTries)
	for _, g := range goals(q, result, subject) {
		found := false
		for _, e := range candidates(q, result, subject, g.node) {
			tries--
			if tries < 0 {
				a.Incomplete = true
				break
			}
			if node, ok := g.reachedBy(e.apply(q.Root), q); ok {
				a.Suggestions = append(a.Suggestions, Suggestion{Node: node, Promoted: g.promoted, Command: e.command, Text: e.text, edit: e})
				found = true
				break
			}
		}
		if !found && !g.promoted {
			a.Unsolved = append(a.Unsolved, g.node)
		}
	}
}

// goals returns what to search for. A resource that will not run should start anywhere, and a clone without a promoted
// instance should get one. Otherwise, there is one goal for each other node, or for the node in the question.
func goals(q Question, result *scheduler.Result, subject []status.ResID) []goal {
	s := result.Status
	g := goal{}
	for _, id := range primitives(s, subject) {
		p := partOf(s, id)
		if !s.Resources[id].Orphan && !slices.ContainsFunc(g.parts, func(q part) bool { return slices.Equal(p, q) }) {
			g.parts = append(g.parts, p)
		}
	}
	if len(g.parts) == 0 {
		return nil
	}
	if q.Node == "" && g.placed(result) == "" {
		return []goal{g}
	}
	if top := s.Top(subject[0]); s.Resources[top].Promotable {
		promotedGoal := g
		promotedGoal.promoted = true
		if promotedGoal.placed(result) == "" {
			return []goal{promotedGoal}
		}
	}
	var out []goal
	for _, n := range s.NodesByName {
		node := &s.Nodes[n]
		if q.Node != "" && node.Name != q.Node || q.Node == "" && node.BundleOnly || node.Kind == status.Ping {
			continue
		}
		g.node = node.Name
		if g.placed(result) == "" {
			out = append(out, g)
		}
	}
	return out
}

// placed returns the node on which a scheduler result meets the goal, or "" if it does not meet it.
func (g goal) placed(r *scheduler.Result) string {
	goes := r.Goes()
	return g.onNode(r.Status, func(rsc *status.Resource, n status.NodeID) bool {
		return goes[rsc.Index] == n && !rsc.Blocked && (!g.promoted || r.Placement.Role[rsc.Index] == status.RolePromoted)
	})
}

// active is like placed, but checks where the parts are running now.
func (g goal) active(s *status.Status) string {
	return g.onNode(s, func(rsc *status.Resource, n status.NodeID) bool {
		return rsc.ActiveOn(n) && rsc.Role > status.RoleStopped && !rsc.Failed && (!g.promoted || rsc.Role == status.RolePromoted)
	})
}

// onNode returns g.node if, by the test runsOn, every part has an instance there, and otherwise "". If g.node is "", the parts
// may be on any nodes, and the result is the node of the first part.
func (g goal) onNode(s *status.Status, runsOn func(*status.Resource, status.NodeID) bool) string {
	partRunsOn := func(p part, n status.NodeID) bool {
		for i := range s.Resources {
			if r := &s.Resources[i]; r.Kind == model.Primitive && slices.Contains(p, r.BaseID) && runsOn(r, n) {
				return true
			}
		}
		return false
	}
	if g.node != "" {
		n, ok := s.Node(g.node)
		if !ok || slices.ContainsFunc(g.parts, func(p part) bool { return !partRunsOn(p, n.Index) }) {
			return ""
		}
		return g.node
	}
	first := ""
	for _, p := range g.parts {
		at := slices.IndexFunc(s.NodesByName, func(n status.NodeID) bool { return partRunsOn(p, n) })
		if at < 0 {
			return ""
		}
		if first == "" {
			first = s.Nodes[s.NodesByName[at]].Name
		}
	}
	return first
}

// reachedBy reports whether an edited CIB meets the goal, both in its first plan and once idle, and on which node.
func (g goal) reachedBy(root *cib.Element, q Question) (node string, ok bool) {
	if root == q.Root {
		return "", false
	}
	plan := planner.Make(status.Unpack(root, q.Now), scheduler.Options{})
	if g.placed(plan.Result) == "" {
		return "", false
	}
	rounds := planner.Settle(root, q.Now, settleRounds)
	node = g.active(status.Unpack(rounds[len(rounds)-1].CIB, q.Now))
	return node, node != ""
}
