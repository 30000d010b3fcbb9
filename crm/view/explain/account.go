package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/control/catalog"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// reporter turns the reasons that one scheduler run has recorded into the sentences of an [Answer]. This file has the methods
// that describe how each node was scored, and what keeps a resource from running on any node.
type reporter struct {
	result    *scheduler.Result
	explainer scheduler.Explainer
	ev        *status.Evaluator
	// target has, by resource, the node on which the resource will run after the plan is carried out, or NoNode.
	target []status.NodeID
	// notes caches the scheduler's explanations.
	notes map[status.ResID]scheduler.Explanation
	// visiting has the resources on the current path to a root cause, so that a cycle of constraints ends.
	visiting map[status.ResID]bool
	// subject has the primitives that the user has asked about.
	subject []status.ResID
	// promotionWaits lists the clone instances that a promotion has to wait for.
	promotionWaits []planner.Wait
	// index is nil until [reporter.services] is called.
	index *catalog.Index
}

func newReporter(result *scheduler.Result, subject []status.ResID) *reporter {
	return &reporter{result: result, explainer: scheduler.NewExplainer(result), ev: result.Status.Evaluator(), target: result.Goes(),
		notes: map[status.ResID]scheduler.Explanation{}, visiting: map[status.ResID]bool{}, subject: primitives(result.Status, subject)}
}

// explained returns the scheduler's explanation of a resource's placement.
func (t *reporter) explained(id status.ResID) scheduler.Explanation {
	e, known := t.notes[id]
	if !known {
		e, _ = t.explainer.Explain(t.result.Status.Resources[id].ID)
		t.notes[id] = e
	}
	return e
}

// account describes a primitive's state, its planned changes, and every node, or just onlyNode.
func (t *reporter) account(e scheduler.Explanation, onlyNode string) Account {
	s := t.result.Status
	rsc, _ := s.Resource(e.Resource)
	a := Account{Resource: e.Resource, Now: whereNow(s, rsc), Node: e.Node, Why: e.Why, RoleWhy: e.RoleWhy}
	for _, c := range t.result.Plan.Changes {
		if c.Resource == rsc.Index {
			text := changeText(c)
			if cause := t.rootCause(c); cause != "" {
				text += "; " + cause
			}
			a.Planned = append(a.Planned, text)
		}
	}
	chosenScore := int32(0)
	for _, n := range e.Nodes {
		if n.Node == e.Node {
			chosenScore = n.Score
		}
	}
	for _, n := range e.Nodes {
		node, _ := s.Node(n.Node)
		eligible := node.BundleOnly == t.insideBundle(rsc.Index) // only a bundle's own resources run on its container nodes
		if onlyNode == n.Node || onlyNode == "" && eligible {
			a.Nodes = append(a.Nodes, t.nodeAccount(e, n, chosenScore))
		}
	}
	return a
}

// nodeAccount explains why a node was chosen or not. best is the score of the chosen node.
func (t *reporter) nodeAccount(e scheduler.Explanation, n scheduler.NodeExplanation, best int32) NodeAccount {
	a := NodeAccount{Node: n.Node, Chosen: n.Node == e.Node, Reasons: t.reasons(n)}
	if n.Considered {
		a.Score = score.Score(n.Score).String()
	}
	forbidding := slices.DeleteFunc(slices.Clone(a.Reasons), func(r Reason) bool { return r.Score != "-INFINITY" && r.Score != "" })
	switch {
	case a.Chosen && e.Role > status.RoleStopped:
		a.Verdict = e.Resource + " is placed here"
	case a.Chosen:
		a.Verdict = e.Resource + " is here, but will be stopped"
	case len(forbidding) > 0:
		a.Verdict = e.Resource + " cannot be here: " + texts(forbidding)
	case n.Score < 0:
		a.Verdict = "its score is negative, " + a.Score
	case e.Node == "":
		a.Verdict = e.Resource + " could run here, but will not be started"
	case n.Score < best:
		a.Verdict = fmt.Sprintf("its score is %s, compared with %s on %s", a.Score, score.Score(best), e.Node)
	case n.Score > best:
		a.Verdict = fmt.Sprintf("its score is %s, higher than on %s, but another factor takes precedence", a.Score, e.Node)
	default:
		a.Verdict = fmt.Sprintf("its score is %s, the same as on %s, which wins the tie", a.Score, e.Node)
	}
	return a
}

// reasons lists a node's score contributions, summed by source, and then anything else that rules the node out.
func (t *reporter) reasons(n scheduler.NodeExplanation) []Reason {
	var out []Reason
	sums := map[placement.Reason]score.Score{}
	var sources []placement.Reason
	for _, c := range n.Contributions {
		if _, ok := sums[c.Reason]; !ok {
			sources = append(sources, c.Reason)
		}
		sums[c.Reason] = sums[c.Reason].Add(score.Score(c.Score))
	}
	for _, why := range sources {
		if sums[why] != 0 {
			points := sums[why].String()
			out = append(out, Reason{Source: why.Text, Score: points, Text: t.describeContribution(why, points)})
		}
	}
	for _, why := range n.Against {
		if _, ok := sums[why]; !ok {
			out = append(out, Reason{Source: why.Text, Text: why.Text})
		}
	}
	return out
}

// describeContribution describes one contribution to a score, such as "location web-on-a 100".
func (t *reporter) describeContribution(why placement.Reason, points string) string {
	switch why.Kind {
	case placement.ByLocation:
		return "location " + why.ID + " " + points
	case placement.ByStickiness, placement.ByPromotionScore: // the text already names what the number is
		return why.Text + " " + points
	}
	for _, k := range t.result.Status.Config.Constraints {
		c, ok := k.(*model.Colocation)
		switch {
		case !ok || c.ID != why.ID:
		case why.Kind == placement.ByColocation:
			return t.describeColocation(c, points)
		case why.Kind == placement.ByDependent:
			return "colocation " + c.ID + " " + points + strings.TrimPrefix(why.Text, c.ID)
		}
	}
	return why.Text + " (score " + points + ")"
}

func (t *reporter) describeColocation(c *model.Colocation, points string) string {
	if c.Primary == "" {
		return "colocation " + c.ID + " " + points
	}
	verb := "with "
	if strings.HasPrefix(c.Score, "-") {
		verb = "apart from "
	}
	return "colocation " + c.ID + " " + points + " (" + verb + c.Primary + t.placementClause(c.Primary) + ")"
}

// placementClause returns a clause such as ", which is placed on a".
func (t *reporter) placementClause(name string) string {
	s := t.result.Status
	var at []string
	for _, id := range primitives(s, find(s, name)) {
		if n := t.result.Placement.Node[id]; n != status.NoNode && !slices.Contains(at, s.Nodes[n].Name) {
			at = append(at, s.Nodes[n].Name)
		}
	}
	slices.SortFunc(at, status.CompareNames)
	switch {
	case len(at) == 0:
		return ", which is not placed on any node"
	case len(at) > 3:
		return fmt.Sprintf(", which is placed on %d nodes", len(at))
	}
	return ", which is placed on " + strings.Join(at, ", ")
}

// primitives returns the primitives in these resources, at any depth.
func primitives(s *status.Status, ids []status.ResID) []status.ResID {
	var out []status.ResID
	for _, id := range ids {
		if r := &s.Resources[id]; r.Kind == model.Primitive {
			out = append(out, id)
		} else {
			out = append(out, primitives(s, r.Children)...)
		}
	}
	return out
}

func texts(reasons []Reason) string {
	var out []string
	for _, r := range reasons {
		out = append(out, r.Text)
	}
	return strings.Join(out, "; ")
}

func whereNow(s *status.Status, r *status.Resource) []string {
	var now []string
	for _, n := range r.Active {
		now = append(now, fmt.Sprintf("%s on %s", r.Role, s.Nodes[n].Name))
	}
	if now == nil {
		now = []string{"Stopped"}
	}
	if r.PendingTask != "" {
		where := ""
		if r.PendingNode != status.NoNode {
			where = " on " + s.Nodes[r.PendingNode].Name
		}
		now = append(now, r.PendingTask+where+" in progress")
	}
	if r.Failed {
		now = append(now, "failed")
	}
	return now
}

func changeText(c scheduler.Change) string {
	text := strings.ToLower(c.Verb)
	if c.Detail != "" {
		text += " (" + c.Detail + ")"
	}
	if c.Reason != "" {
		text += " due to " + c.Reason
	}
	if c.Blocked {
		text += ", but blocked"
	}
	return text
}

// blocking returns the reasons why the cluster does not let these resources run, the cluster-wide ones first.
func (t *reporter) blocking(subject []status.ResID) []string {
	var out []string
	for _, id := range primitives(t.result.Status, subject) {
		for _, text := range t.globalBlockers(id) {
			if !slices.Contains(out, text) {
				out = append(out, text)
			}
		}
	}
	return append(out, t.blockedActions(subject)...)
}

// globalBlockers returns what keeps a resource from running, or from being managed, on every node.
func (t *reporter) globalBlockers(id status.ResID) []string {
	s, r := t.result.Status, &t.result.Status.Resources[id]
	var out []string
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	switch {
	case s.Options.Maintenance:
		add("The whole cluster is in maintenance, so no resources are started or stopped.")
	case s.Options.StopAll:
		add("Property stop-all-resources is true.")
	case s.LacksFencing():
		add("The property stonith-enabled is true, but there is no fence device, so no resources are started or stopped.")
	}
	if !s.Quorum && r.NeedsQuorum && s.Options.NoQuorum != status.NoQuorumIgnore {
		add("This part of the cluster has no quorum.")
	}
	if s.IsDisabled(id) {
		owner := id // the outermost resource with the setting, which the others inherit
		for p := id; p != status.NoRes; p = s.Resources[p].Parent {
			if strings.EqualFold(s.Resources[p].Meta["target-role"], "Stopped") {
				owner = p
			}
		}
		add("The target-role meta attribute of %s is %s.", s.Resources[owner].BaseID, s.Resources[owner].Meta["target-role"])
	}
	switch {
	case s.Options.Maintenance: // reported above
	case r.Blocked:
		add("%s is blocked until its failure is cleaned up%s.", r.ID, t.lastFailure(id, s.CurrentNode(id)))
	case r.Maintenance:
		add("%s is in maintenance.", r.ID)
	case !r.Managed:
		add("%s is not managed.", r.ID)
	}
	return out
}

// blockedActions reports starts and stops that are needed and cannot run.
func (t *reporter) blockedActions(subject []status.ResID) []string {
	s := t.result.Status
	var out []string
	for _, id := range primitives(s, subject) {
		for _, a := range t.result.Plan.Actions {
			if a.Resource != id || a.Node == status.NoNode || a.Optional || a.Runnable || a.Pseudo {
				continue
			}
			switch a.Task {
			case "start", "stop", "promote", "demote":
			default:
				continue
			}
			text := fmt.Sprintf("The %s of %s on %s cannot run: %s.", a.Task, s.Resources[id].ID, s.Nodes[a.Node].Name, cmp.Or(t.result.Reason(&a), unknownCause))
			if !slices.Contains(out, text) {
				out = append(out, text)
			}
		}
	}
	return out
}
