package explain

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/consensus/command"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// This file lists single changes that might start or move a resource. They are guesses: search.go simulates each, and drops those
// that do not work. The subject is the resource that the user asked about.

// maxRelated bounds how many dependencies are followed. Longer chains are rare, and a change that far away is of no use.
const maxRelated = 12

// collector gathers the candidate edits for one question.
type collector struct {
	q       Question
	result  *scheduler.Result
	s       *status.Status
	subject []status.ResID  // the resources that were asked about
	target  []status.NodeID // by resource, the node on which it will run
	// names has the configured IDs of the subject, its parents and its members. related has the IDs of the resources they need.
	names, related []string
	edits          []edit
}

// candidates returns the edits that may bring a resource to a node (to any for ""), cheapest first.
func candidates(q Question, result *scheduler.Result, subject []status.ResID, node string) []edit {
	m := &collector{q: q, result: result, s: result.Status, subject: subject, target: result.Goes()}
	m.names = m.family(subject)
	m.related = m.dependencies()
	m.addClusterEdits()
	m.addNodeEdits(node)
	for _, name := range append(slices.Clone(m.names), m.related...) {
		m.addMetaEdits(name)
	}
	m.addCleanups(node)
	m.addConstraintEdits(node)
	m.addMoves(node)
	slices.SortStableFunc(m.edits, func(a, b edit) int { return a.cost - b.cost })
	seen := map[string]bool{}
	return slices.DeleteFunc(m.edits, func(e edit) bool {
		duplicate := seen[e.command]
		seen[e.command] = true
		return duplicate
	})
}

func (m *collector) add(cost int, apply func(*cib.Element) *cib.Element, text, command string) {
	m.edits = append(m.edits, edit{cost: cost, command: command, text: text, apply: apply})
}

// family returns the configured IDs of these resources, of their parents and members, and of their groups' other members.
func (m *collector) family(ids []status.ResID) []string {
	var names []string
	add := func(id status.ResID) {
		if r := &m.s.Resources[id]; !r.Internal && !slices.Contains(names, r.BaseID) {
			names = append(names, r.BaseID)
		}
	}
	for _, id := range ids {
		add(id)
		for p := m.s.Resources[id].Parent; p != status.NoRes; p = m.s.Resources[p].Parent {
			add(p)
			if m.s.Resources[p].Kind == model.Group { // a member starts only after the earlier members of its group
				for _, c := range m.s.Resources[p].Children {
					add(c)
				}
			}
		}
		var addMembers func(status.ResID)
		addMembers = func(id status.ResID) {
			for _, c := range m.s.Resources[id].Children {
				add(c)
				addMembers(c)
			}
		}
		addMembers(id)
	}
	return names
}

// dependencies returns the IDs of the resources that the subject must run with or start after, transitively, and those
// of the containers of guest nodes that will not run.
func (m *collector) dependencies() []string {
	known := slices.Clone(m.names)
	for i := range m.s.Nodes {
		host := hostOf(m.s, &m.s.Nodes[i])
		hostIsDown := host != status.NoRes && m.target[host] == status.NoNode
		if hostIsDown && !slices.Contains(known, m.s.Resources[host].BaseID) {
			known = append(known, m.s.Resources[host].BaseID)
		}
	}
	for i := 0; i < len(known) && len(known)-len(m.names) < maxRelated; i++ {
		for _, c := range m.s.Config.Constraints {
			var need string
			switch c := c.(type) {
			case *model.Colocation:
				if c.Dependent == known[i] && score.ParseOr(c.Score, 0) >= score.Infinity {
					need = c.Primary
				}
			case *model.Order:
				if c.Then == known[i] && c.Kind != "Optional" {
					need = c.First
				}
			}
			if need == "" || slices.Contains(known, need) {
				continue
			}
			for _, n := range m.family(find(m.s, need)) {
				if !slices.Contains(known, n) {
					known = append(known, n)
				}
			}
		}
	}
	return known[len(m.names):]
}

func (m *collector) addClusterEdits() {
	if m.s.Options.Maintenance {
		m.add(costUndo, withProperty("maintenance-mode", "false"), "take the cluster out of maintenance", "crm maintenance off")
	}
	if m.s.Options.StopAll {
		m.add(costUndo, withProperty("stop-all-resources", "false"), "let resources run again", "crm configure property stop-all-resources=false")
	}
	if m.s.LacksFencing() {
		m.add(costDangerous, withProperty("stonith-enabled", "false"), "disable fencing (this risks data corruption; it is better to configure a fence device)", "crm configure property stonith-enabled=false")
	}
}

func (m *collector) addNodeEdits(onlyNode string) {
	for _, id := range m.s.NodesByName {
		n := &m.s.Nodes[id]
		if onlyNode != "" && n.Name != onlyNode {
			continue
		}
		if n.Standby && !n.StandbyOnFail {
			if m.hasTransient(n, "standby") {
				m.add(costUndo, withTransient(n.Name, "standby", "off"), "end standby for "+n.Name, "crm node online "+n.Name+" reboot")
			} else {
				m.add(costUndo, withNodePair(n.Name, "instance_attributes", "standby", "off"), "end standby for "+n.Name, "crm node online "+n.Name)
			}
		}
		if name, more := m.missingCapacity(id); name != "" {
			to := fmt.Sprint(n.Utilization[name] + more)
			m.add(costDangerous, withNodePair(n.Name, "utilization", name, to), "add "+name+" capacity to "+n.Name+" (or stop another resource there), then update the node's utilization", "crm node utilization "+n.Name+" set "+name+" "+to)
		}
		if n.Maintenance {
			m.add(costUndo, withNodePair(n.Name, "instance_attributes", "maintenance", "off"), "end maintenance for "+n.Name, "crm node ready "+n.Name)
		}
	}
}

// missingCapacity returns a utilization attribute of which a node has too little for the subject, and the shortfall.
func (m *collector) missingCapacity(n status.NodeID) (name string, more int) {
	t := reporter{result: m.result} // enough for missingUtilization
	if m.s.Options.Placement == "" || m.s.Options.Placement == "default" {
		return "", 0
	}
	for _, id := range primitives(m.s, m.subject) {
		if m.target[id] == status.NoNode {
			name, need, free := t.missingUtilization(id, n)
			return name, need - free
		}
	}
	return "", 0
}

func (m *collector) hasTransient(n *status.Node, name string) bool {
	for set := range command.ReadRecord(n.State).Attributes() {
		if set == name {
			return true
		}
	}
	return false
}

// addMetaEdits proposes to change the meta attributes that keep a resource from running or moving.
func (m *collector) addMetaEdits(name string) {
	ids := find(m.s, name)
	if len(ids) == 0 {
		return
	}
	r := &m.s.Resources[ids[0]]
	owner := m.owner(ids[0])
	if m.s.IsDisabled(ids[0]) || strings.EqualFold(r.Meta["target-role"], "Unpromoted") || strings.EqualFold(r.Meta["target-role"], "Slave") {
		m.add(costUndo, withMeta(owner, "target-role", "Started"), "let "+owner+" run", "crm resource start "+owner)
	}
	if v, set := r.Meta["is-managed"]; set && !cib.True(v) {
		m.add(costUndo, withMeta(owner, "is-managed", "true", "maintenance"), "let the cluster manage "+owner, "crm resource manage "+owner)
	}
	if cib.True(r.Meta["maintenance"]) {
		m.add(costUndo, withMeta(owner, "maintenance", "false"), "end maintenance for "+owner, "crm resource maintenance "+owner+" off")
	}
	if r.Stickiness > 0 {
		m.add(costScore, withMeta(name, "resource-stickiness", "0"), "let "+name+" move freely", "crm resource meta "+name+" set resource-stickiness 0")
	}
	if c := r.Clone; c != nil && slices.Contains(m.names, name) {
		if usable := len(m.s.Nodes); c.Max < usable {
			to := fmt.Sprint(c.Max + 1)
			m.add(costResize, withMeta(name, "clone-max", to), "allow one more instance of "+name, "crm resource meta "+name+" set clone-max "+to)
		}
	}
}

// owner returns the ID to name in a start, manage or maintenance command: the clone's for a cloned resource, else its own.
func (m *collector) owner(id status.ResID) string {
	r := &m.s.Resources[id]
	if r.Parent != status.NoRes && m.s.Resources[r.Parent].Kind == model.Clone {
		return m.s.Resources[r.Parent].BaseID
	}
	return r.BaseID
}

// addCleanups proposes to clean up the failures that keep resources off nodes.
func (m *collector) addCleanups(onlyNode string) {
	ev := m.s.Evaluator()
	for _, name := range append(slices.Clone(m.names), m.related...) {
		for _, id := range primitives(m.s, find(m.s, name)) {
			r := &m.s.Resources[id]
			for _, n := range m.s.NodesByName {
				node := m.s.Nodes[n].Name
				count, _ := ev.FailCount(id, n, true, true, nil)
				hasFailed := count > 0 || r.Failed && r.ActiveOn(n)
				isRelevant := onlyNode == "" || node == onlyNode || r.ActiveOn(n)
				if !hasFailed || !isRelevant {
					continue
				}
				m.add(costUndo, cleanedUp(r.BaseID, node, m.q.Now), "clean up the failures of "+r.BaseID+" on "+node+" (after fixing the cause)",
					"crm resource cleanup "+r.BaseID+" "+node)
			}
		}
	}
}

// addConstraintEdits proposes to delete constraints, clear moves and bans, raise scores, and grant tickets.
func (m *collector) addConstraintEdits(node string) {
	all := append(slices.Clone(m.names), m.related...)
	for _, c := range m.s.Config.Constraints {
		id := c.ConstraintID()
		switch c := c.(type) {
		case *model.Location:
			if !m.concerns(all, append(setMembers(c.Sets), c.Resource), c.Pattern) {
				continue
			}
			if model.ByHand(c.Source) {
				at := model.NodeOf(c.Source)
				m.add(costUndo, cleared(c.Resource, at), "clear the move or ban of "+c.Resource+" ("+id+")", "crm resource clear "+c.Resource+" "+at)
				continue
			}
			m.addHigherScore(c, node)
			if points := score.ParseOr(c.Score, 0); len(c.Rules) == 0 && points > 0 && (node == "" || c.Node == node) && c.Discovery != "exclusive" {
				continue // the location attracts the resource, so deleting it cannot help
			}
		case *model.Colocation:
			isDependent := m.concerns(all, append(setMembers(c.Sets), c.Dependent), "")
			if !isDependent && !m.concerns(m.names, []string{c.Primary}, "") {
				continue
			}
		case *model.Order:
			if !m.concerns(all, append(setMembers(c.Sets), c.Then), "") || c.Kind == "Optional" {
				continue
			}
		case *model.Ticket:
			if !m.concerns(all, append(setMembers(c.Sets), c.Resource), "") {
				continue
			}
			m.add(costUndo, withTicket(c.Ticket), "grant ticket "+c.Ticket, "crm -F site ticket grant "+c.Ticket)
		}
		m.add(costDelete, withoutConstraint(id), "delete constraint "+id, "crm configure delete "+id)
	}
}

// concerns reports whether a constraint's members (resources, tags or templates) or its pattern may refer to any of names.
func (m *collector) concerns(names, members []string, pattern string) bool {
	for _, member := range members {
		if slices.Contains(names, member) {
			return true
		}
		for _, tagged := range m.s.Config.Tags[member] {
			if slices.Contains(names, tagged) {
				return true
			}
		}
		if _, template := m.s.Config.Templates[member]; template && member != "" {
			return true
		}
	}
	return pattern != "" // the simulation will show whether it matters
}

func setMembers(sets []model.Set) []string {
	var out []string
	for _, s := range sets {
		out = append(out, s.Members...)
	}
	return out
}

// addHigherScore proposes to raise a location's score until its node just beats the chosen one. This also lifts a ban.
func (m *collector) addHigherScore(c *model.Location, node string) {
	points := score.ParseOr(c.Score, 0)
	if node == "" || c.Node != node || len(c.Rules) > 0 || c.Resource == "" || points >= score.Infinity {
		return
	}
	n, _ := m.s.Node(node)
	for _, id := range primitives(m.s, find(m.s, c.Resource)) {
		chosen := m.result.Placement.Node[id]
		if chosen == status.NoNode || chosen == n.Index {
			continue
		}
		wantedScore, hasWanted := finalScore(m.result, id, n.Index)
		chosenScore, hasChosen := finalScore(m.result, id, chosen)
		if !hasWanted || !hasChosen || chosenScore.IsInfinite() || wantedScore > chosenScore {
			continue
		}
		newScore, cost := chosenScore.Add(wantedScore.Neg()).Add(1).Add(points), costScore // the old score plus the gap plus 1
		switch {
		case points.IsInfinite(): // the location is a ban, and replacing it is as drastic as deleting it
			newScore, cost = chosenScore.Add(1), costDelete
		case wantedScore.IsInfinite():
			continue // something else forbids the node
		}
		to := newScore.String()
		m.add(cost, withConstraint(c.Source.With("score", to)), "raise the score of location "+c.ID+" from "+points.String()+" to "+to,
			fmt.Sprintf("echo 'location %s %s %s: %s' | crm configure load update -", c.ID, c.Resource, to, node))
		return
	}
}

// finalScore returns the last score that the scheduler has considered for a resource on a node.
func finalScore(r *scheduler.Result, id status.ResID, n status.NodeID) (score.Score, bool) {
	for _, rec := range slices.Backward(r.Placement.Scores()) {
		if rec.Resource == id && rec.Node == n && rec.Stage != scheduler.PromotionScore {
			return score.Score(rec.Score), true
		}
	}
	return 0, false
}

// addMoves proposes "crm resource move" for the subject and its dependencies. In an opt-in cluster (symmetric-cluster=false),
// where resources run only on the nodes that a constraint allows, it also proposes such a constraint.
func (m *collector) addMoves(node string) {
	var targets []string
	for _, n := range append(slices.Clone(m.names), m.related...) {
		for _, id := range find(m.s, n) {
			top := &m.s.Resources[m.s.Top(id)]
			if top.Kind != model.Clone && top.Kind != model.Bundle && !slices.Contains(targets, top.BaseID) {
				targets = append(targets, top.BaseID)
			}
		}
	}
	for _, id := range m.s.NodesByName {
		n := &m.s.Nodes[id]
		if node != "" && n.Name != node || node == "" && m.s.Options.Symmetric { // without a wanted node, a move helps only in an opt-in cluster
			continue
		}
		if !m.s.Options.Symmetric {
			for _, name := range m.tops() {
				m.add(costScore, withConstraint(cib.New("rsc_location", "id", name+"-on-"+n.Name, "rsc", name, "node", n.Name, "score", "0")),
					"allow "+name+" there", fmt.Sprintf("crm configure location %s-on-%s %s 0: %s", name, n.Name, name, n.Name))
			}
		}
		for _, name := range targets {
			id := model.MovePrefix + name
			clear := cleared(name, n.Name)
			add := withConstraint(cib.New("rsc_location", "id", id, "rsc", name, "role", "Started", "node", n.Name, "score", "INFINITY"))
			m.add(costScore, func(root *cib.Element) *cib.Element { return add(clear(root)) }, // like the command, it first lifts a ban
				"move "+name+" there (to undo this, run crm resource clear "+name+")", "crm resource move "+name+" "+n.Name)
		}
	}
}

// tops returns the IDs of the top-level resources that contain the subject.
func (m *collector) tops() (out []string) {
	for _, id := range m.subject {
		if name := m.s.Resources[m.s.Top(id)].BaseID; !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}
