package scheduler

import (
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// Explanation describes why a resource was given its node, and what will happen to it.
type Explanation struct {
	Resource string
	Node     string // the planned node; "" for none
	Role     status.Role
	Why      string // one sentence on why this node was chosen, or why none was
	RoleWhy  string // what has limited the role, such as target-role; "" if nothing has
	// Nodes are in order of name.
	Nodes []NodeExplanation
	// Actions are those that are needed, in order of creation.
	Actions []ActionExplanation
	// Members are the explanations of a group's, clone's or bundle's parts; such a resource has no place of its own.
	Members []Explanation
}

// NodeExplanation lists what contributed to a resource's score on one node.
type NodeExplanation = placement.NodeExplanation

// Contribution is one thing that changed a resource's score on a node.
type Contribution = placement.Wish

// ActionExplanation is one action that a resource needs.
type ActionExplanation struct {
	Task, Node     string
	IntervalMillis uint32
	Blocked        bool // the action cannot run
	// Reason says why it is needed, or why it is blocked; "" if unknown.
	Reason string
	// Because is the chain of actions that led to it, the nearest first: "db start n1".
	Because []string
}

// Explainer answers any number of questions about one scheduling run.
type Explainer struct {
	*Result
	notes *placement.Placement
}

// NewExplainer repeats the placement of a result, this time recording the source of every score.
func NewExplainer(result *Result) Explainer {
	return Explainer{result, placement.Place(result.Status, placement.Options{Notes: true})}
}

// Explain returns the reasons for a resource's placement and actions. ok is false if the cluster has no resource of that name.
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

// because returns a description of each action in the chain that led to a, nearest first.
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

// Reason returns why an action is needed or cannot run, even if the transition summary gives no reason; "" if unknown.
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

// Obstacle returns the reason why a blocked change cannot be made, or "" if it is unknown.
func (r *Result) Obstacle(c Change) string {
	for i := range r.Plan.Actions {
		a := &r.Plan.Actions[i]
		if c.Reason == "" && a.Resource == c.Resource && !a.Runnable {
			c.Reason = r.Reason(a)
		}
	}
	return c.Reason
}

// Causes returns the chain of actions that led to a, nearest first. It stops if the chain forms a cycle.
func (r *Result) Causes(a *Action) (out []*Action) {
	seen := map[*Action]bool{a: true}
	for a.Cause != 0 {
		a = &r.Plan.Actions[a.Cause-1]
		if seen[a] {
			break
		}
		seen[a] = true
		out = append(out, a)
	}
	return out
}
