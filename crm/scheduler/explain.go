package scheduler

import (
	"strings"

	"systole/crm/model"
	"systole/crm/scheduler/placement"
	"systole/crm/status"
)

// Explanation tells why a resource is where it is to be, and what is to happen to it.
type Explanation struct {
	Resource string
	// Node is where it is to be, "" for nowhere; Role in which role.
	Node string
	Role status.Role
	// Why says in one sentence what decided: why this node, or why none.
	Why string
	// RoleWhy says what decided about the role last; "" if nothing special did.
	RoleWhy string
	// Nodes are in order of name.
	Nodes []NodeExplanation
	// Actions are those that are needed, in order of creation.
	Actions []ActionExplanation
	// Members are the explanations of a group's, clone's or bundle's parts; such a resource has no place of its own.
	Members []Explanation
}

// NodeExplanation is what made a resource's score on a node.
type NodeExplanation = placement.NodeExplanation

// Contribution is one thing that changed a resource's score on a node.
type Contribution = placement.Wish

// ActionExplanation is one action that a resource needs.
type ActionExplanation struct {
	Task, Node     string
	IntervalMillis uint32
	// Blocked tells that the action cannot run.
	Blocked bool
	// Reason says why it is needed, or why it is blocked; "" if nobody said.
	Reason string
	// Because is the chain of actions that led to it, the nearest first: "db start n1".
	Because []string
}

// Explainer answers any number of questions about one scheduling run.
type Explainer struct {
	*Result
	notes *placement.Placement
}

// NewExplainer places everything once more, this time taking notes.
func NewExplainer(result *Result) Explainer {
	return Explainer{result, placement.Place(result.Status, placement.Options{Notes: true})}
}

// Explain tells why the run decided about a resource as it did. ok is false if the cluster has no resource of that name.
func (x Explainer) Explain(resource string) (e Explanation, ok bool) {
	r, ok := x.Status.Resource(resource)
	if ok {
		e = x.explain(r)
	}
	return e, ok
}

func (x Explainer) explain(r *status.Resource) Explanation {
	e := Explanation{Resource: r.ID, Role: x.Placement.Role[r.Index], Node: x.Status.NameOf(x.Placement.Node[r.Index])}
	for _, c := range r.Children {
		e.Members = append(e.Members, x.explain(&x.Status.Resources[c]))
	}
	if r.Kind != model.Primitive {
		return e
	}
	e.Why, e.Nodes = x.notes.Explain(r.Index)
	if e.Node != "" {
		e.RoleWhy = r.NextRoleReason
	}
	for i := range x.Plan.Actions {
		if a := &x.Plan.Actions[i]; a.Resource == r.Index && !a.Optional {
			e.Actions = append(e.Actions, ActionExplanation{Task: a.Task, Node: x.Status.NameOf(a.Node), IntervalMillis: a.IntervalMillis,
				Blocked: !a.Runnable, Reason: x.Reason(a), Because: x.because(a)})
		}
	}
	return e
}

// because names an action's causes, back to the first.
func (x Explainer) because(a *Action) (out []string) {
	for _, c := range x.Causes(a) {
		subject := c.Key
		if c.Resource != status.NoRes {
			subject = x.Status.Resources[c.Resource].ID + " " + c.Task
		}
		out = append(out, strings.TrimSpace(subject+" "+x.Status.NameOf(c.Node)))
	}
	return out
}

// Reason says why an action is needed, or why it cannot run, also where the summary says nothing; "" if nobody knows.
func (r *Result) Reason(a *Action) string {
	switch {
	case a.Reason != "" || a.Runnable:
		return a.Reason
	case a.Node != status.NoNode && !r.Status.Nodes[a.Node].Online:
		return r.Status.Nodes[a.Node].Name + " is offline"
	case !r.Status.Quorum:
		return "no quorum"
	}
	for i := range r.Status.Nodes {
		if n := &r.Status.Nodes[i]; n.Pending && a.Resource != status.NoRes && !r.Status.Resources[a.Resource].Known.Has(n.Index) {
			return n.Name + " is still joining, and has not yet reported which resources it is running"
		}
	}
	return ""
}

// Obstacle says why a blocked change cannot be made; "" if nobody knows.
func (r *Result) Obstacle(c Change) string {
	for i := range r.Plan.Actions {
		a := &r.Plan.Actions[i]
		if c.Reason == "" && a.Resource == c.Resource && !a.Runnable {
			c.Reason = r.Reason(a)
		}
	}
	return c.Reason
}

// Causes follows what led to an action, back to the first. Causes may go round: what stops cannot start, and what cannot start stops.
func (r *Result) Causes(a *Action) (out []*Action) {
	for seen := map[*Action]bool{a: true}; a.Cause != 0; seen[a] = true {
		if a = &r.Plan.Actions[a.Cause-1]; seen[a] {
			break
		}
		out = append(out, a)
	}
	return out
}
