package audit

import (
	"slices"

	"systole/crm/control/activity"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file indexes a transition graph (the actions that the scheduler has planned, and their order) for the safety
// rules in audit.go. It answers their main question: is a resource sure to have stopped before an operation begins?

// operation is an action that a node carries out for a resource.
type operation struct {
	*transition.Action
	rsc  *status.Resource
	node status.NodeID
}

func (op operation) is(tasks ...resources.Action) bool {
	return slices.Contains(tasks, resources.Action(op.Task))
}

// auditor holds a status and the indexes of its graph.
type auditor struct {
	s            *status.Status
	inputs       map[transition.ActionID][]transition.ActionID // the actions that each one waits for directly
	operations   []operation
	operationsOf map[status.ResID][]operation
	fencings     map[string]transition.ActionID // by the name of the node
	// promoted caches the instances that may be promoted, by the ID of their primitive; nil until it is needed.
	promoted map[string][]activity.Instance
}

func newAuditor(s *status.Status, g *transition.Graph) *auditor {
	a := &auditor{
		s:            s,
		inputs:       map[transition.ActionID][]transition.ActionID{},
		operationsOf: map[status.ResID][]operation{},
		fencings:     map[string]transition.ActionID{},
	}
	for _, synapse := range g.Synapses { // a synapse is an action with the actions that it waits for
		action := synapse.Action
		a.inputs[action.ID] = synapse.Inputs
		if action.Fences() {
			a.fencings[action.Node] = action.ID
		}
		name, _, _, _ := transition.SplitOpKey(action.UniqueKey())
		rsc, isKnownResource := s.Resource(name)
		node, isKnownNode := s.Node(action.Node)
		if action.Kind == transition.KindResource && isKnownResource && isKnownNode {
			op := operation{action, rsc, node.Index}
			a.operations = append(a.operations, op)
			a.operationsOf[rsc.Index] = append(a.operationsOf[rsc.Index], op)
		}
	}
	return a
}

// copies returns the instances of a primitive in all instances of its clone.
func (a *auditor) copies(r *status.Resource) (all []*status.Resource) {
	for _, instance := range a.s.Resources[a.s.Top(r.Index)].Children {
		for _, i := range append([]status.ResID{instance}, a.s.Resources[instance].Children...) {
			if c := &a.s.Resources[i]; c.BaseID == r.BaseID {
				all = append(all, c)
			}
		}
	}
	return all
}

// endsBefore reports whether resource r is sure to have ended on node n before the operation next begins. tasks are
// the operations that count as an end, such as a stop or a demote.
func (a *auditor) endsBefore(next operation, r *status.Resource, n status.NodeID, tasks ...resources.Action) bool {
	node := &a.s.Nodes[n]
	fencing, isFencingPlanned := a.fencings[node.Name]
	// An Unproven node does not count as lost: the cluster still waits for proof that it has stopped.
	isLost := (node.Unclean || !node.Online) && !node.Unproven
	// A resource that needs no fencing counts as ended as soon as its node is given up.
	if endsWithNode := !r.NeedsFencing && (isFencingPlanned || isLost); endsWithNode {
		return true
	}
	if isFencedFirst := isFencingPlanned && a.waitsFor(next, fencing); isFencedFirst {
		return true
	}
	return slices.ContainsFunc(a.operationsOf[r.Index], func(op operation) bool {
		return op.node == n && op.is(tasks...) && a.waitsFor(next, op.ID)
	})
}

// waitsFor reports whether an operation waits for an action, directly or not.
// It searches breadth first, as most are near.
func (a *auditor) waitsFor(op operation, first transition.ActionID) bool {
	seen := map[transition.ActionID]bool{}
	for queue := []transition.ActionID{op.ID}; len(queue) > 0; queue = queue[1:] {
		inputs := a.inputs[queue[0]]
		if slices.Contains(inputs, first) {
			return true
		}
		for _, id := range inputs {
			if !seen[id] {
				seen[id] = true
				queue = append(queue, id)
			}
		}
	}
	return false
}
