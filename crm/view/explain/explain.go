// Package explain implements "crm explain". It says in sentences why a resource is where it is, what keeps it from
// running, and which single change would start or move it.
//
// It is pure, and every answer comes from the scheduler: the scores from the notes of [scheduler.Explainer], and the
// suggestions from simulating the changed CIB. A change that does not lead to the promised placement is not suggested.
package explain

import (
	"slices"
	"time"

	"systole/crm/api/exit"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// DefaultTries is the most changed CIBs that a search simulates. If a scheduler run takes 0.1 s, an answer takes seconds.
const DefaultTries = 64

// Question asks about one resource in the CIB Root, at the time Now.
type Question struct {
	Root *cib.Element
	Now  time.Time
	// Resource is a configured id, or that of one instance ("web:1").
	Resource string
	// Node limits the answer to one node; "" asks about all.
	Node string
	// Tries limits how many changes are simulated to find suggestions. 0 means [DefaultTries]; a negative value turns the search
	// off.
	Tries int
}

// Answer is an explanation of where a resource runs, or why it does not run.
//
// Its JSON form is stable.
type Answer struct {
	Resource string `json:"resource"`
	// Pair is a sentence that describes the state of a two-node cluster when the peer is missing.
	//
	// The caller adds it, because it is not in the CIB.
	Pair string `json:"pair,omitempty"`
	// Problems are the current problems that affect the resource, in a live cluster only.
	//
	// The caller adds them too.
	Problems []problem.Problem `json:"problems,omitempty"`
	// Waits are sentences that name the running operations that the resource is waiting for, in a live cluster only.
	//
	// The caller adds them too.
	Waits []string `json:"waits,omitempty"`
	// Findings are the main conclusions: what is wrong or about to change, and why. There are none if all is well.
	Findings []Finding `json:"findings,omitempty"`
	// Accounts are the details for each primitive in the resource, including each clone instance.
	Accounts []Account `json:"accounts"`
	// Blocking are sentences that describe what prevents the resource from running.
	Blocking []string `json:"blocking,omitempty"`
	// Fencings are the nodes that must be fenced before the resource can proceed.
	Fencings []Fencing `json:"fencings,omitempty"`
	// Suggestions are the suggested changes, at most one for each desired outcome, such as running on a given node. Each
	// is a single change that has been verified by simulation.
	Suggestions []Suggestion `json:"suggestions,omitempty"`
	// Unsolved are the nodes for which no single change was found that would make the resource run there. An empty string in the list means
	// that no change was found to start the resource anywhere.
	Unsolved []string `json:"unsolved,omitempty"`
	// Incomplete is true if the search for suggestions reached its limit before it finished.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Account is an explanation of the placement of one primitive.
type Account struct {
	Resource string `json:"resource"`
	// Now is a list of the primitive's current roles and locations, such as "Started on a".
	Now []string `json:"now"`
	// Planned are the changes that the cluster would make now.
	Planned []string `json:"planned,omitempty"`
	// Node is the node chosen for the primitive; empty if there is none.
	Node string `json:"node,omitempty"`
	// Why is the deciding factor in the choice of node.
	Why string `json:"why"`
	// RoleWhy is the deciding factor in the choice of role, if there was a specific one.
	RoleWhy string        `json:"role_why,omitempty"`
	Nodes   []NodeAccount `json:"nodes"`
}

// NodeAccount is an assessment of one node as a location for a primitive.
type NodeAccount struct {
	Node string `json:"node"`
	// Score is the score on which the decision was based; empty if the resource is not allowed on the node at all.
	Score  string `json:"score,omitempty"`
	Chosen bool   `json:"chosen,omitempty"`
	// Verdict is a short phrase that says why the node was not chosen, or that it was.
	Verdict string `json:"verdict"`
	// Reasons are the factors that contributed to the score.
	Reasons []Reason `json:"reasons,omitempty"`
}

// Reason is a factor that contributes to a node's score or rules the node out.
type Reason struct {
	// Source is the ID of the constraint, or a short description of any other factor.
	Source string `json:"source"`
	// Score is the amount added to or subtracted from the score; empty if the factor rules the node out by other means.
	Score string `json:"score,omitempty"`
	Text  string `json:"text"`
}

// Suggestion is a suggested change that has been verified by simulation.
type Suggestion struct {
	// Node is the node on which the resource will run after the change.
	Node string `json:"node"`
	// Promoted is true if an instance will be promoted on that node.
	Promoted bool `json:"promoted,omitempty"`
	// Command is the command that makes the change.
	Command string `json:"command"`
	// Text is a description of what the command changes.
	Text string `json:"text"`

	edit edit
}

// Apply makes the suggested change in a document, as the command would.
func (s Suggestion) Apply(root *cib.Element) *cib.Element { return s.edit.apply(root) }

// Ask answers a question. Its errors carry [exit.NoSuch] for an unknown resource or node.
func Ask(q Question) (Answer, error) {
	plan := planner.Make(status.Unpack(q.Root, q.Now), scheduler.Options{})
	result := plan.Result
	subject := find(result.Status, q.Resource)
	if len(subject) == 0 {
		if e := cib.FindID(q.Root.Path("configuration", "resources"), q.Resource); e != nil && cib.IsResource(e.Name()) {
			return Answer{}, exit.Errorf(exit.NoSuch, "the %s %s contains nothing that can run; crm verify shows what is missing", e.Name(), q.Resource)
		}
		return Answer{}, exit.Errorf(exit.NoSuch, "there is no resource %q", q.Resource)
	}
	if _, ok := result.Status.Node(q.Node); q.Node != "" && !ok {
		return Answer{}, exit.Errorf(exit.NoSuch, "there is no node %q", q.Node)
	}
	a := Answer{Resource: q.Resource}
	rep := newReporter(result, subject)
	rep.promotionWaits = plan.Waits
	for _, id := range subject {
		for _, leaf := range leaves(rep.explained(id)) {
			a.Accounts = append(a.Accounts, rep.account(leaf, q.Node))
		}
	}
	a.Findings = rep.findings(q.Node)
	a.Fencings = rep.fencings()
	a.Blocking = rep.blocking(subject)
	if q.Tries >= 0 {
		search(q, result, subject, &a)
	}
	return a, nil
}

// find returns the resource with this exact ID or, for the configured ID of a cloned resource, all its instances.
func find(s *status.Status, name string) []status.ResID {
	if r, ok := s.Resource(name); ok {
		return []status.ResID{r.Index}
	}
	var all []status.ResID
	for i := range s.Resources {
		r := &s.Resources[i]
		if (r.BaseID == name || r.HistoryID == name) && !slices.Contains(all, r.Parent) {
			all = append(all, r.Index)
		}
	}
	return all
}

func leaves(e scheduler.Explanation) []scheduler.Explanation {
	if len(e.Members) == 0 {
		return []scheduler.Explanation{e}
	}
	var all []scheduler.Explanation
	for _, m := range e.Members {
		all = append(all, leaves(m)...)
	}
	return all
}
