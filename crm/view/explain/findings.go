package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// Finding is a problem or pending change that affects one or more resources, with its causes.
type Finding struct {
	// Resources are the resources that are affected in the same way and for the same reasons.
	Resources []string `json:"resources"`
	// State is a short description of their state, such as "cannot start".
	State string `json:"state"`
	// Causes are the causes, one sentence each. A cause that applies only to some nodes begins with the names of those
	// nodes.
	Causes []string `json:"causes"`
}

// unknownCause is the fallback text for a cause. No case that needs it is known.
const unknownCause = "a prerequisite is not met"

// findings returns the conclusions at the top of an answer, for the resources that the user asked about (t.subject). Healthy
// resources have none. If onlyNode is set, the findings say why the resources are not on that node.
func (t *reporter) findings(onlyNode string) []Finding {
	var out []Finding
	add := func(id status.ResID, state string, causes []string) {
		if len(causes) == 0 {
			return
		}
		name := t.name(id)
		at := slices.IndexFunc(out, func(f Finding) bool { return f.State == state && slices.Equal(f.Causes, causes) })
		if at < 0 {
			out = append(out, Finding{State: state, Causes: causes})
			at = len(out) - 1
		}
		if !slices.Contains(out[at].Resources, name) {
			out[at].Resources = append(out[at].Resources, name)
		}
	}
	s := t.result.Status
	counted := map[string]bool{} // the clones that have a finding
	for _, id := range t.subject {
		r := &s.Resources[id]
		if r.Parent != status.NoRes && s.Resources[r.Parent].Kind == model.Bundle && !r.ReplicaContainer {
			continue // only a bundle's containers are reported
		}
		if t.isUnplacedInstance(id) {
			if !counted[r.BaseID] {
				counted[r.BaseID] = true
				add(s.Top(id), t.instanceCount(id), t.blockersByNode(id))
			}
			continue
		}
		n, nodeGiven := s.Node(onlyNode)
		if nodeGiven && r.Instance != "" {
			continue // a clone instance need not be on that node, because another instance may be
		}
		if nodeGiven && t.target[id] != n.Index {
			if o, ok := t.findBlocker(id, n.Index); ok {
				add(id, "cannot be on "+onlyNode, slices.Concat(t.fencingCauses(id), t.globalBlockers(id), []string{t.describeBlocker(id, o)}))
				continue
			}
			if t.target[id] != status.NoNode {
				continue // nothing forbids the node; another one just has a higher score
			}
		}
		state, causes := t.outcome(id)
		add(id, state, append(t.fencingCauses(id), causes...))
	}
	for _, id := range t.subject {
		if clone := &s.Resources[s.Top(id)]; clone.Promotable && !counted[clone.ID] {
			counted[clone.ID] = true
			add(clone.Index, "has no promoted instance", t.unpromoted(clone.Index))
		}
	}
	return out
}

// outcome returns a resource's state, such as "cannot start" or "is scheduled to stop", and its causes.
func (t *reporter) outcome(id status.ResID) (state string, causes []string) {
	s, r := t.result.Status, &t.result.Status.Resources[id]
	from, to := s.CurrentNode(id), t.result.Placement.Node[id]
	c, planned := t.change(id)
	causes = t.globalBlockers(id)
	switch {
	case r.Orphan && r.IsActive() && (!planned || c.Blocked):
		return "cannot stop", append(causes, "it is no longer configured")
	case r.Orphan:
		return "is scheduled to stop", append(causes, "it is no longer configured")
	case planned && c.Blocked:
		state = "cannot " + strings.ToLower(c.Verb)
		if causes == nil {
			causes = t.waitCauses(c)
		}
	case to == status.NoNode && from == status.NoNode:
		state, causes = "is stopped", append(causes, t.blockersByNode(id)...)
	case to == status.NoNode:
		state, causes = "is scheduled to stop", append(causes, t.blockersByNode(id)...)
		if clone := &s.Resources[s.Top(id)]; causes == nil && clone.Clone != nil {
			causes = []string{fmt.Sprintf("%s already has its maximum number of instances (clone-max %d, clone-node-max %d)", clone.ID, clone.Clone.Max, clone.Clone.NodeMax)}
		}
	case !planned:
		state = "is stopped"
		if from != status.NoNode {
			state = "is on " + s.Nodes[from].Name
		}
		if from != status.NoNode && r.Failed {
			state = "has failed on " + s.Nodes[from].Name
		}
	case c.Verb == "Stop":
		state, causes = "is scheduled to stop", append(causes, t.waitCauses(c)...)
	case from == status.NoNode:
		state = "is scheduled to start on " + s.Nodes[to].Name
	case from != to:
		state, causes = "is scheduled to move from "+s.Nodes[from].Name+" to "+s.Nodes[to].Name, append(causes, t.changeCauses(c, from, to)...)
	default:
		state, causes = "is scheduled to "+strings.ToLower(c.Verb)+" on "+s.Nodes[to].Name, append(causes, t.changeCauses(c, from, to)...)
	}
	return state, causes
}

func (t *reporter) change(id status.ResID) (scheduler.Change, bool) {
	for _, c := range t.result.Plan.Changes {
		if c.Resource == id {
			return c, true
		}
	}
	return scheduler.Change{}, false
}

// changeCauses returns why a running resource is moved, restarted, promoted or demoted.
func (t *reporter) changeCauses(c scheduler.Change, from, to status.NodeID) []string {
	s, r := t.result.Status, &t.result.Status.Resources[c.Resource]
	if from != to {
		if o, ok := t.findBlocker(c.Resource, from); ok {
			return []string{s.Nodes[from].Name + ": " + t.describeBlocker(c.Resource, o)}
		}
	}
	switch cause := t.rootCause(c); {
	case cause != "":
		return []string{cause}
	case r.Failed:
		return []string{s.Nodes[from].Name + ": " + t.name(c.Resource) + " has failed" + t.lastFailure(c.Resource, from)}
	case c.Reason != "":
		return []string{c.Reason}
	case from != to:
		return []string{t.describeScore(c.Resource, to), t.describeScore(c.Resource, from)}
	}
	return nil
}

// describeScore returns a node's score for a resource, with its contributions.
func (t *reporter) describeScore(id status.ResID, n status.NodeID) string {
	name := t.result.Status.Nodes[n].Name
	e := t.explained(id)
	for _, x := range e.Nodes {
		if x.Node == name {
			a := t.nodeAccount(e, x, 0)
			if contributions := texts(a.Reasons); contributions != "" {
				return fmt.Sprintf("%s: score %s (%s)", name, a.Score, contributions)
			}
			return name + ": score " + a.Score
		}
	}
	return name
}

// waitCauses returns why a change is blocked, or why a resource stops although it was assigned a node. Usually a dependency is
// down.
func (t *reporter) waitCauses(c scheduler.Change) []string {
	text, dependency := t.causePath(c, waitingFor)
	t.visiting[c.Resource] = true
	defer delete(t.visiting, c.Resource)
	if text == "" {
		text, dependency = t.stoppedDependency(c)
	}
	if text == "" {
		return []string{cmp.Or(t.result.Obstacle(c), unknownCause)}
	}
	state, causes := t.outcome(dependency)
	if slices.Contains(t.subject, dependency) {
		causes = nil // that resource has its own finding
	}
	return append([]string{text + ", which " + state}, causes...)
}

// stoppedDependency finds a resource that will not run, although c's resource is colocated with it or ordered after it. text
// describes the link, and is "" if there is no such resource.
func (t *reporter) stoppedDependency(c scheduler.Change) (text string, dependency status.ResID) {
	stoppedPrimitive := func(name string) status.ResID {
		for _, p := range primitives(t.result.Status, find(t.result.Status, name)) {
			if t.target[p] == status.NoNode && !t.visiting[p] {
				return p
			}
		}
		return status.NoRes
	}
	if c.With != "" && stoppedPrimitive(c.With) != status.NoRes {
		return "tied to " + c.With, stoppedPrimitive(c.With)
	}
	for _, k := range t.result.Status.Config.Constraints {
		o, isOrder := k.(*model.Order)
		mustWait := isOrder && o.Kind != "Optional" && t.isPartOf(o.Then, c.Resource)
		if mustWait && stoppedPrimitive(o.First) != status.NoRes {
			return waitingFor + " " + o.First + " (order " + o.ID + ")", stoppedPrimitive(o.First)
		}
	}
	return "", status.NoRes
}

// orderClause returns " (order ID)" if a constraint directly orders first before then, and otherwise "".
func (t *reporter) orderClause(first, then status.ResID) string {
	for _, c := range t.result.Status.Config.Constraints {
		if o, is := c.(*model.Order); is && t.isPartOf(o.First, first) && t.isPartOf(o.Then, then) {
			return " (order " + o.ID + ")"
		}
	}
	return ""
}

// isPartOf reports whether the primitive id is, or is inside, the resource called name.
func (t *reporter) isPartOf(name string, id status.ResID) bool {
	return slices.Contains(primitives(t.result.Status, find(t.result.Status, name)), id)
}

// isUnplacedInstance reports whether id is an enabled clone instance that is not running and gets no node.
func (t *reporter) isUnplacedInstance(id status.ResID) bool {
	s := t.result.Status
	return s.Resources[s.Top(id)].Kind == model.Clone && !s.Resources[id].IsActive() && t.result.Placement.Node[id] == status.NoNode && !s.IsDisabled(id)
}

// instanceCount returns a phrase such as "has 1 of 2 instances".
func (t *reporter) instanceCount(id status.ResID) string {
	s, n := t.result.Status, 0
	clone := &s.Resources[s.Top(id)]
	for i := range s.Resources {
		if s.Resources[i].BaseID == s.Resources[id].BaseID && s.Resources[i].Kind == model.Primitive && t.target[i] != status.NoNode {
			n++
		}
	}
	return fmt.Sprintf("has %d of %d instances", n, clone.Clone.Max)
}

// unpromoted returns why each instance of a clone is not promoted, or nil if one is.
func (t *reporter) unpromoted(clone status.ResID) []string {
	s := t.result.Status
	var all nodeTexts
	for _, id := range primitives(s, []status.ResID{clone}) {
		n := t.result.Placement.Node[id]
		if t.result.Placement.Role[id] == status.RolePromoted {
			return nil
		}
		if n != status.NoNode {
			all.add(s.Nodes[n].Name, t.whyNotPromoted(clone, id, n))
		}
	}
	return all.sentences()
}

// whyNotPromoted returns the first reason that it finds why the instance id, on node n, is not promoted.
func (t *reporter) whyNotPromoted(clone, id status.ResID, n status.NodeID) string {
	s, r := t.result.Status, &t.result.Status.Resources[id]
	if s.IsDisabled(id) {
		return "target-role is " + r.Meta["target-role"]
	}
	if r.NextRole == status.RoleUnpromoted {
		return t.name(id) + " has failed" + t.lastFailure(id, n)
	}
	if !s.Quorum && s.Options.NoQuorum != status.NoQuorumIgnore {
		return "this part of the cluster has no quorum"
	}
	for _, w := range t.promotionWaits {
		if w.Withheld && w.Resource.BaseID == r.BaseID && w.Node.Index != n { // the promotion is held back for an instance on another node
			return w.String()
		}
	}
	for _, c := range s.Config.Constraints {
		if k, is := c.(*model.Ticket); is && k.Resource == s.Resources[clone].BaseID && effective.ParseRole(k.Role) == status.RolePromoted && !t.granted(k.Ticket) {
			return "ticket " + k.Ticket + " is not granted (" + k.ID + ")"
		}
	}
	promotionScore, ok := s.Nodes[n].Attributes["master-"+r.HistoryName()] // agents set the score as this node attribute
	if !ok {
		promotionScore, ok = s.Nodes[n].Attributes["master-"+r.BaseID]
	}
	switch {
	case !ok:
		return "the agent for " + t.name(id) + " has not set a promotion score; the agent sets the score when the instance is ready to be promoted"
	case strings.HasPrefix(promotionScore, "-"):
		return "the agent of " + t.name(id) + " has set the promotion score to " + promotionScore
	}
	var constraints []string
	for _, c := range s.Config.Constraints {
		switch c := c.(type) {
		case *model.Location:
			if c.Resource == s.Resources[clone].BaseID && effective.ParseRole(c.Role) == status.RolePromoted && (c.Node == "" || c.Node == s.Nodes[n].Name) {
				constraints = append(constraints, "location "+c.ID)
			}
		case *model.Colocation:
			if c.Dependent == s.Resources[clone].BaseID && effective.ParseRole(c.DependentRole) == status.RolePromoted {
				constraints = append(constraints, "colocation "+c.ID)
			}
		}
	}
	if constraints == nil {
		return "promotion is blocked, but the cause could not be determined"
	}
	return strings.Join(constraints, ", ") + " prevents promotion"
}

func (t *reporter) granted(ticket string) bool {
	return slices.ContainsFunc(t.result.Status.Tickets, func(k status.Ticket) bool { return k.ID == ticket && k.Granted && !k.Standby })
}
