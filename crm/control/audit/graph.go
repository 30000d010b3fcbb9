package audit

import (
	"slices"

	"systole/crm/control/activity"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file indexes a transition graph for the safety rules in audit.go, and answers which action waits for which.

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

func read(s *status.Status, g *transition.Graph) *auditor {
	a := &auditor{s: s, inputs: map[transition.ActionID][]transition.ActionID{}, operationsOf: map[status.ResID][]operation{}, fencings: map[string]transition.ActionID{}}
	for _, synapse := range g.Synapses {
		x := synapse.Action
		a.inputs[x.ID] = synapse.Inputs
		if x.Fences() {
			a.fencings[x.Node] = x.ID
		}
		name, _, _, _ := transition.SplitOpKey(x.UniqueKey())
		rsc, known := s.Resource(name)
		if node, there := s.Node(x.Node); x.Kind == transition.KindResource && known && there {
			op := operation{x, rsc, node.Index}
			a.operations, a.operationsOf[rsc.Index] = append(a.operations, op), append(a.operationsOf[rsc.Index], op)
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

// ended reports whether resource r is sure to have ended on node n when the operation by begins: by waits for one of the tasks
// there (a stop or demote), or for the node's fencing. A resource that needs no fencing counts as ended as soon as its node is
// lost, unless the cluster still waits for other proof that the node has stopped (Unproven).
func (a *auditor) ended(by operation, r *status.Resource, n status.NodeID, tasks ...resources.Action) bool {
	node := &a.s.Nodes[n]
	fencing, planned := a.fencings[node.Name]
	lost := (node.Unclean || !node.Online) && !node.Unproven
	endsWithNode := !r.NeedsFencing && (planned || lost)
	if endsWithNode || planned && a.waitsFor(by, fencing) {
		return true
	}
	return slices.ContainsFunc(a.operationsOf[r.Index], func(op operation) bool { return op.node == n && op.is(tasks...) && a.waitsFor(by, op.ID) })
}

// waitsFor reports whether an operation waits for an action, directly or not. It searches breadth first, as most are near.
func (a *auditor) waitsFor(op operation, first transition.ActionID) bool {
	seen := map[transition.ActionID]bool{}
	for queue := []transition.ActionID{op.ID}; len(queue) > 0; queue = queue[1:] {
		inputs := a.inputs[queue[0]]
		if slices.Contains(inputs, first) {
			return true
		}
		for _, id := range inputs {
			if !seen[id] {
				seen[id], queue = true, append(queue, id)
			}
		}
	}
	return false
}
