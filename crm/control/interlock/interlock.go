// Package interlock removes from a new plan the actions that must wait for operations which earlier plans have begun.
// For example, while a database is still starting, its file system is not stopped and its web server is not started.
// The controller calls it. It is pure, and never adds or reorders an action. DESIGN.md has the rules I1 to I12.
package interlock

import (
	"slices"

	"systole/crm/control/division"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// Running is an action that has begun and has no result yet.
type Running struct {
	*transition.Action
	Aside      bool // it acts on an independent clone instance, which the new plan has left out
	Unanswered bool // it is a start or a promotion on a node that has fallen silent
}

// Wait is a withheld action, and the running one that is the cause.
type Wait struct{ Action, For *transition.Action }

// Withhold returns the part of a graph that is safe to carry out while the given actions are running, and a Wait for each action
// that it has removed, except for pseudo-actions.
func (t *Ties) Withhold(g *transition.Graph, running []Running, isLost func(node string) bool) (*transition.Graph, []Wait) {
	s := newFilter(t, g, isLost)
	for _, r := range running {
		s.cause = r.Action
		switch {
		case r.Resource == nil:
			s.guardNodeAction(r.Action)
		case r.Unanswered:
			s.guardUnanswered(r.Action)
		default:
			s.guardOperation(r)
		}
	}
	for _, r := range running {
		s.cause = r.Action
		s.skipDuplicateFencing(r.Action)
	}
	return s.remainingGraph(g)
}

// anywhere stands for every node.
const anywhere = ""

// hold forbids the actions with certain effects on a primitive, on one node or anywhere.
type hold struct {
	id      string
	node    string
	effects effect
}

// filter is the state of one call of Withhold.
type filter struct {
	*Ties
	isLost     func(node string) bool
	ofResource map[string][]*transition.Action
	onNode     map[string][]*transition.Action
	successors map[transition.ActionID][]*transition.Action

	cause    *transition.Action                         // the running action that is being examined
	withheld map[transition.ActionID]*transition.Action // maps each withheld action to its cause
	// held has the holds in force. passedDown and passedUp have those already applied to dependents, and to prerequisites.
	held, passedDown, passedUp map[hold]bool
}

func newFilter(t *Ties, g *transition.Graph, isLost func(string) bool) *filter {
	s := &filter{Ties: t, isLost: isLost,
		ofResource: map[string][]*transition.Action{}, onNode: map[string][]*transition.Action{}, successors: map[transition.ActionID][]*transition.Action{},
		withheld: map[transition.ActionID]*transition.Action{}, held: map[hold]bool{}, passedDown: map[hold]bool{}, passedUp: map[hold]bool{}}
	for _, synapse := range g.Synapses {
		a := synapse.Action
		for _, input := range synapse.Inputs {
			s.successors[input] = append(s.successors[input], a)
		}
		if a.Kind == transition.KindPseudo {
			continue
		}
		for _, node := range a.Nodes() {
			s.onNode[node] = append(s.onNode[node], a)
		}
		if a.Resource != nil {
			s.ofResource[primitiveOf(a)] = append(s.ofResource[primitiveOf(a)], a)
		}
	}
	return s
}

func primitiveOf(a *transition.Action) string { return status.BaseName(a.Resource.ID) }

// guardOperation withholds what conflicts with a running operation: actions on the same resource, starts of its
// dependents, stops of its prerequisites, and the shutdown of its node (rules I1 to I6).
func (s *filter) guardOperation(r Running) {
	id := primitiveOf(r.Action)
	for _, node := range r.Nodes() {
		s.hold(hold{id, node, anyEffect})
		s.withholdOn(node, func(a *transition.Action) bool { return a.Task == transition.TaskShutdown })
	}
	if effectOf(r.Action)&(up|down|notifies) == 0 {
		return
	}
	reach := anywhere
	if r.Aside {
		reach = r.Node
	}
	s.holdAll(s.cloneMembers(id), reach, anyChange)
	s.holdDependents(hold{id, reach, up})
	s.holdPrerequisites(hold{id, anywhere, down})
	for other := range s.Serialized.From(division.IDs{id: true}) {
		s.hold(hold{other, anywhere, up | down})
	}
	usesUnplannedCapacity := r.Aside || len(r.Nodes()) > 1
	for _, node := range r.Nodes() {
		s.holdPrerequisites(hold{id, node, up})
		s.holdAll(s.Apart[id], node, up)
		if usesUnplannedCapacity {
			s.holdAll(s.consumers, node, up)
		}
	}
}

// guardUnanswered withholds the starts of what depends on an unanswered start or promotion (rule I12). After the start
// of a clone instance, that applies only on its node.
func (s *filter) guardUnanswered(a *transition.Action) {
	id, reach := primitiveOf(a), anywhere
	if r, configured := s.View.Resource(id); configured && a.Is(resources.ActionStart) {
		if _, cloned := s.View.Cloned(r); cloned {
			reach = a.Node
		}
	}
	s.holdDependents(hold{id, reach, up})
}

// guardNodeAction withholds actions on a node that is being fenced, unfenced or shut down (rule I9). The node may be
// back before its fence device has answered.
func (s *filter) guardNodeAction(r *transition.Action) {
	s.withholdOn(r.Node, func(a *transition.Action) bool {
		if r.Unfences() {
			return a.Unfences()
		}
		return !a.Fences()
	})
}

// skipDuplicateFencing withholds a second fencing of the same node, and what waits for it (rule I9). All else goes on.
func (s *filter) skipDuplicateFencing(r *transition.Action) {
	if !r.Fences() {
		return
	}
	for _, a := range s.onNode[r.Node] {
		if a.Fences() {
			s.withholdWithSuccessors(a, func(*transition.Action) {})
		}
	}
}

func (s *filter) withholdOn(node string, matches func(*transition.Action) bool) {
	for _, a := range s.onNode[node] {
		if matches(a) {
			s.withholdWithSuccessors(a, s.guardWithheld)
		}
	}
}

// withholdWithSuccessors calls then for each action that it withholds. It stops at the fencing of a lost node, which is urgent.
func (s *filter) withholdWithSuccessors(a *transition.Action, then func(*transition.Action)) {
	if s.withheld[a.ID] != nil {
		return
	}
	s.withheld[a.ID] = s.cause
	then(a)
	for _, next := range s.successors[a.ID] {
		urgent := next.Fences() && s.isLost(next.Node)
		if !urgent {
			s.withholdWithSuccessors(next, then)
		}
	}
}

// guardWithheld withholds what must not overtake a withheld start or stop of a resource (rule I8).
func (s *filter) guardWithheld(a *transition.Action) {
	if a.Kind != transition.KindResource || effectOf(a)&(up|down) == 0 {
		return
	}
	id := primitiveOf(a)
	s.holdAll(s.cloneMembers(id), anywhere, anyChange)
	s.holdDependents(hold{id, s.affectedNode(a), up})
	if effectOf(a)&down != 0 {
		s.holdPrerequisites(hold{id, anywhere, up | down})
	}
}

// affectedNode returns where dependents rely on an action's resource: its node for a replicated one, or else anywhere.
func (s *filter) affectedNode(a *transition.Action) string {
	if r, configured := s.View.Resource(primitiveOf(a)); configured && s.Replicated(r) && len(a.Nodes()) == 1 {
		return a.Node
	}
	return anywhere
}

func (s *filter) hold(h hold) {
	if s.held[h] {
		return
	}
	s.held[h] = true
	for _, a := range s.ofResource[h.id] {
		there := h.node == anywhere || slices.Contains(a.Nodes(), h.node)
		if there && effectOf(a)&h.effects != 0 {
			s.withholdWithSuccessors(a, s.guardWithheld)
		}
	}
}

func (s *filter) holdAll(ids []string, node string, effects effect) {
	for _, id := range ids {
		s.hold(hold{id, node, effects})
	}
}

func (s *filter) holdDependents(of hold)    { s.propagate(of, s.Dependents, s.passedDown) }
func (s *filter) holdPrerequisites(of hold) { s.propagate(of, s.Needs, s.passedUp) }

// propagate applies a hold to all primitives that the edges lead to, directly or not.
func (s *filter) propagate(h hold, edges division.Edges, passed map[hold]bool) {
	if passed[h] {
		return
	}
	passed[h] = true
	for _, h.id = range edges[h.id] {
		s.hold(h)
		s.propagate(h, edges, passed)
	}
}

// remainingGraph is the graph without what is withheld. It is empty if only pseudo-actions are left.
func (s *filter) remainingGraph(g *transition.Graph) (_ *transition.Graph, waits []Wait) {
	remaining := *g
	remaining.Synapses = nil
	isWithheld := func(id transition.ActionID) bool { return s.withheld[id] != nil }
	for _, synapse := range g.Synapses {
		switch a := synapse.Action; {
		case !isWithheld(a.ID):
			synapse.Inputs = slices.DeleteFunc(slices.Clone(synapse.Inputs), isWithheld)
			remaining.Synapses = append(remaining.Synapses, synapse)
		case a.Kind != transition.KindPseudo:
			waits = append(waits, Wait{a, s.withheld[a.ID]})
		}
	}
	if !slices.ContainsFunc(remaining.Synapses, func(s transition.Synapse) bool { return s.Action.Kind != transition.KindPseudo }) {
		remaining.Synapses = nil
	}
	return &remaining, waits
}
