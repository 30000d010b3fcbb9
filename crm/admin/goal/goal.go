// Package goal waits until the cluster has carried out a change, and checks the result, for "crm -w" and the templates.
package goal

import (
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/planning/status"
)

// Goal checks that the cluster has reached the state that a command asked for. It returns a message for each deviation.
type Goal func(*status.Status) []string

// OfRole maps each value of the meta attribute target-role to its goal.
var OfRole = map[status.Role]func(id string) Goal{
	status.RoleStarted: Started, status.RoleStopped: Stopped, status.RolePromoted: Promoted, status.RoleUnpromoted: Demoted,
}

// WithExplainHint returns a message about a resource that ends with a pointer to "crm explain".
func WithExplainHint(id, what string) string {
	return id + " " + what + "; run crm explain " + id + " to see why"
}

// AllOf returns the goal that goalFor(id) is reached for every ID. ids is a pointer, because the caller fills the list later,
// while it edits the CIB.
func AllOf(ids *[]string, goalFor func(id string) Goal) Goal {
	return func(s *status.Status) (missed []string) {
		for _, id := range *ids {
			check := goalFor(id)
			missed = append(missed, check(s)...)
		}
		return missed
	}
}

// Started requires every primitive in a resource to be healthy. Of a clone, one instance is enough.
func Started(id string) Goal {
	return func(s *status.Status) (missed []string) {
		for _, p := range primitivesIn(s, id) {
			if !p.healthy() {
				missed = append(missed, WithExplainHint(p.id, "is not running"))
			}
		}
		return missed
	}
}

// Stopped requires that no primitive in a resource is active.
func Stopped(id string) Goal {
	return func(s *status.Status) []string {
		if nodes := primitivesIn(s, id).nodes(); len(nodes) > 0 {
			return []string{WithExplainHint(id, "is still running on "+strings.Join(nodes, ", "))}
		}
		return nil
	}
}

// Promoted requires a promoted instance of a clone.
func Promoted(id string) Goal {
	return func(s *status.Status) []string {
		if !primitivesIn(s, id).promoted() {
			return []string{WithExplainHint(id, "is not promoted")}
		}
		return nil
	}
}

// Demoted requires that no instance of a clone is promoted.
func Demoted(id string) Goal {
	return func(s *status.Status) []string {
		if primitivesIn(s, id).promoted() {
			return []string{WithExplainHint(id, "is still promoted")}
		}
		return nil
	}
}

// MovedTo requires the enabled primitives in a resource to be healthy on node, or on any node if node is "".
func MovedTo(id, node string) Goal {
	return func(s *status.Status) []string {
		for _, p := range primitivesIn(s, id) {
			elsewhere := node != "" && !slices.Contains(primitiveStates{p}.nodes(), node)
			if !p.disabled() && (!p.healthy() || elsewhere) {
				return []string{WithExplainHint(id, strings.TrimSuffix("is not running on "+node, " on "))}
			}
		}
		return nil
	}
}

// NotRunningOn requires that no primitive in a resource is active on node.
func NotRunningOn(id, node string) Goal {
	return func(s *status.Status) []string {
		if slices.Contains(primitivesIn(s, id).nodes(), node) {
			return []string{WithExplainHint(id, "is still running on "+node)}
		}
		return nil
	}
}

// Recovered requires that no primitive in a resource is down because of a failure. The id "" means all resources.
func Recovered(id string) Goal {
	return func(s *status.Status) (missed []string) {
		for _, p := range primitivesIn(s, id) {
			if p.down() && p.failures() > 0 {
				missed = append(missed, WithExplainHint(p.id, "has failed again"))
			}
		}
		return missed
	}
}

// Evacuated requires that no resource is active on node.
func Evacuated(node string) Goal {
	return func(s *status.Status) (missed []string) {
		for _, p := range primitivesIn(s, "") {
			if n := change.Node(s.Source, node); n != nil && slices.Contains(primitiveStates{p}.nodes(), n.Get("uname")) {
				missed = append(missed, WithExplainHint(p.id, "is still running on "+node))
			}
		}
		return missed
	}
}

// Fenced requires that node is no longer unclean, that is, no longer waiting to be fenced.
func Fenced(node string) Goal {
	return func(s *status.Status) []string {
		if n, ok := s.Node(node); ok && n.Unclean {
			return []string{node + " has not been fenced; run stonith_admin --history " + node + " to see why"}
		}
		return nil
	}
}

// regressions compares the status before and after a change. It reports each resource that a new failure has brought
// down, and each that was disabled or deleted but still runs. Problems that existed before are not reported.
func regressions(oldStatus, newStatus *status.Status) (missed []string) {
	before := primitivesIn(oldStatus, "").byID()
	for _, p := range primitivesIn(newStatus, "") {
		old, known := before[p.id]
		switch {
		case p.down() && !old.down() && p.failures() > old.failures():
			missed = append(missed, WithExplainHint(p.id, "has failed"))
		case p.failedToStop() && known && (!old.failedToStop() || p.deleted() && !old.deleted()):
			missed = append(missed, WithExplainHint(p.id, "is still running on "+strings.Join(primitiveStates{p}.nodes(), ", ")))
		}
	}
	return missed
}

// NewButNotRunning returns the new, enabled resources that do not run. That is no error: constraints may forbid it.
func NewButNotRunning(oldStatus, newStatus *status.Status) (ids []string) {
	before := primitivesIn(oldStatus, "").byID()
	for _, p := range primitivesIn(newStatus, "") {
		if _, known := before[p.id]; !known && !p.disabled() && !p.healthy() {
			ids = append(ids, p.id)
		}
	}
	return ids
}
