package inquiry

import (
	"context"
	"slices"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/view/explain"
)

// This file answers why a resource is where it is. Package explain sees only the CIB, so its suggestions are checked
// here against the problems of the running cluster, and the unsafe ones are removed.

// Subject is what to explain. Its fields are those of [explain.Question].
type Subject struct {
	Resource, Node string
	Tries          int
	// Problems are the open ones of a running cluster.
	Problems []problem.Problem
}

// Explanation asks why a resource is where it is.
var Explanation = Question[Subject, explain.Answer]{"explanation", func(_ context.Context, c Case, s Subject) (explain.Answer, error) {
	q := explain.Question{Root: c.Before, Now: c.Now, Resource: s.Resource, Node: s.Node, Tries: s.Tries}
	answer, err := explain.Ask(q)
	dropConfirmations(answer.Fencings, s.Problems)
	reasons := dropUnready(&answer, q, s.Problems)
	answer.Problems = slices.DeleteFunc(s.Problems, func(p problem.Problem) bool {
		affects := func(a explain.Account) bool { return slices.Contains(p.Resources, status.BaseName(a.Resource)) }
		relevant := p.Kind == problem.NoQuorum || reasons[p.ID()] || slices.ContainsFunc(answer.Accounts, affects)
		return !relevant
	})
	return answer, err
}}

// dropConfirmations removes the suggestion to confirm a node's fencing by hand, unless one of the daemon's problems suggests the
// same. Only the daemon knows whether the lost node still answers, in which case confirming would be unsafe.
func dropConfirmations(fencings []explain.Fencing, problems []problem.Problem) {
	for i, f := range fencings {
		offers := func(p problem.Problem) bool { return p.Fix == problem.Fix{Action: problem.Confirm, Target: f.Node} }
		if len(problems) > 0 && !slices.ContainsFunc(problems, offers) {
			fencings[i].Command = ""
		}
	}
}

// dropUnready removes the suggestions that would move a resource to a node that is not ready for it. It returns the IDs
// of the problems that were the reason.
func dropUnready(answer *explain.Answer, q explain.Question, problems []problem.Problem) map[string]bool {
	reasons := map[string]bool{}
	answer.Suggestions = slices.DeleteFunc(answer.Suggestions, func(s explain.Suggestion) bool {
		objections := slices.DeleteFunc(slices.Clone(problems), func(p problem.Problem) bool { return !p.SpeaksAgainst(p.Subject, s.Node) })
		if len(objections) == 0 {
			return false
		}
		move, _ := readiness.PredictMove(q.Root, s.Apply(q.Root), q.Now)
		unready := false
		for _, p := range objections {
			cloned := isCloned(q.Root, p.Subject) // the clone already runs there, but the move would send clients to it
			if slices.Contains(move.Starts[s.Node], p.Subject) || cloned {
				reasons[p.ID()] = true
				unready = true
			}
		}
		return unready && len(move.Stops) > 0 // keep a suggestion that stops nothing
	})
	return reasons
}

func isCloned(root *cib.Element, primitive string) bool {
	return slices.ContainsFunc(root.Path("configuration", "resources").Children(), func(top *cib.Element) bool {
		return top.Name() != "primitive" && top.Name() != "group" && cib.FindID(top, primitive) != nil
	})
}
