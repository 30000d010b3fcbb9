package problem

import (
	"slices"
	"strings"
)

// This file relates a list of problems to one resource or node, so that all screens mark the same things.

// Of returns the first problem in a list that is about one of the resources. If the list is sorted, that is the worst one.
func Of(all []Problem, resources ...string) (Problem, bool) {
	return first(all, func(p Problem) bool {
		return slices.ContainsFunc(resources, func(id string) bool { return slices.Contains(p.Resources, id) })
	})
}

// SpeaksAgainst reports whether the problem is a reason not to move a primitive to a node.
func (p Problem) SpeaksAgainst(resource, node string) bool {
	return p.Kind.Traits().Move == DiscouragesMove && p.SeenBy == node && p.Subject == resource
}

// ComingUp reports whether the problem is only that the cluster has yet to start or promote something.
func (p Problem) ComingUp() bool {
	return (p.Kind == Down || p.Kind == NoPrimary) && p.Handling == Recovering
}

// IsOutage reports whether the problem keeps its resources from serving, or may.
func (p Problem) IsOutage() bool {
	return len(p.Resources) > 0 && (p.Severity == Critical || p.Kind == Down || p.Kind == NoPrimary)
}

// SharesService reports whether two problems affect the same service.
func (p Problem) SharesService(q Problem) bool {
	return overlap(p.Services, q.Services) || overlap(p.Resources, q.Resources)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// Obscuring returns the problem, such as a lost quorum, because of which the node self has only stale information about another
// node.
func Obscuring(all []Problem, self, node string) (Problem, bool) {
	return first(all, func(p Problem) bool {
		return node != self && (p.Kind == NoQuorum || p.Kind == PairWaits && p.Subject == node)
	})
}

// Unquoted returns the daemon's warnings without those that a problem already covers, so that a screen shows each text
// once. A problem covers a warning that it quotes in full. An outage also covers a warning that recommends the same command.
func Unquoted(all []Problem, warnings []string) []string {
	return slices.DeleteFunc(slices.Clone(warnings), func(w string) bool {
		return slices.ContainsFunc(all, func(p Problem) bool {
			return strings.Contains(p.Cause, w) || p.IsOutage() && p.Command != "" && strings.Contains(w, `"`+p.Command+`"`)
		})
	})
}

func first(all []Problem, matches func(Problem) bool) (Problem, bool) {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i], true
	}
	return Problem{}, false
}
