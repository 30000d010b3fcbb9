package shell

import (
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/status"
)

// This file defines the goals that "crm -w" checks once the cluster is idle. A missed goal gives exit status 113.

// goal checks that the cluster has reached the state that a command asked for. It returns a message for each deviation.
type goal func(*status.Status) []string

// roleGoals maps each value of the meta attribute target-role to its goal.
var roleGoals = map[status.Role]func(id string) goal{
	status.RoleStarted: started, status.RoleStopped: stopped, status.RolePromoted: promoted, status.RoleUnpromoted: demoted,
}

// withExplainHint returns a message about a resource that ends with a pointer to "crm explain".
func withExplainHint(id, what string) string {
	return id + " " + what + "; run crm explain " + id + " to see why"
}

// allOf returns the goal that goalFor(id) is reached for every ID. ids is a pointer, because the caller fills the list later,
// while it edits the CIB.
func allOf(ids *[]string, goalFor func(id string) goal) goal {
	return func(s *status.Status) (missed []string) {
		for _, id := range *ids {
			check := goalFor(id)
			missed = append(missed, check(s)...)
		}
		return missed
	}
}

// started requires every primitive in a resource to be healthy. Of a clone, one instance is enough.
func started(id string) goal {
	return func(s *status.Status) (missed []string) {
		for _, p := range primitivesIn(s, id) {
			if !p.healthy() {
				missed = append(missed, withExplainHint(p.id, "is not running"))
			}
		}
		return missed
	}
}

// stopped requires that no primitive in a resource is active.
func stopped(id string) goal {
	return func(s *status.Status) []string {
		if nodes := primitivesIn(s, id).nodes(); len(nodes) > 0 {
			return []string{withExplainHint(id, "is still running on "+strings.Join(nodes, ", "))}
		}
		return nil
	}
}

// promoted requires a promoted instance of a clone.
func promoted(id string) goal {
	return func(s *status.Status) []string {
		if !primitivesIn(s, id).promoted() {
			return []string{withExplainHint(id, "is not promoted")}
		}
		return nil
	}
}

// demoted requires that no instance of a clone is promoted.
func demoted(id string) goal {
	return func(s *status.Status) []string {
		if primitivesIn(s, id).promoted() {
			return []string{withExplainHint(id, "is still promoted")}
		}
		return nil
	}
}

// movedTo requires the enabled primitives in a resource to be healthy on node, or on any node if node is "".
func movedTo(id, node string) goal {
	return func(s *status.Status) []string {
		for _, p := range primitivesIn(s, id) {
			elsewhere := node != "" && !slices.Contains(primitiveStates{p}.nodes(), node)
			if !p.disabled() && (!p.healthy() || elsewhere) {
				return []string{withExplainHint(id, strings.TrimSuffix("is not running on "+node, " on "))}
			}
		}
		return nil
	}
}

// notRunningOn requires that no primitive in a resource is active on node.
func notRunningOn(id, node string) goal {
	return func(s *status.Status) []string {
		if slices.Contains(primitivesIn(s, id).nodes(), node) {
			return []string{withExplainHint(id, "is still running on "+node)}
		}
		return nil
	}
}

// recovered requires that no primitive in a resource is down because of a failure. The id "" means all resources.
func recovered(id string) goal {
	return func(s *status.Status) (missed []string) {
		for _, p := range primitivesIn(s, id) {
			if p.down() && p.failures() > 0 {
				missed = append(missed, withExplainHint(p.id, "has failed again"))
			}
		}
		return missed
	}
}

// evacuated requires that no resource is active on node.
func evacuated(node string) goal {
	return func(s *status.Status) (missed []string) {
		for _, p := range primitivesIn(s, "") {
			if n := change.Node(s.Source, node); n != nil && slices.Contains(primitiveStates{p}.nodes(), n.Get("uname")) {
				missed = append(missed, withExplainHint(p.id, "is still running on "+node))
			}
		}
		return missed
	}
}

// fenced requires that node is no longer unclean, that is, no longer waiting to be fenced.
func fenced(node string) goal {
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
			missed = append(missed, withExplainHint(p.id, "has failed"))
		case p.failedToStop() && known && (!old.failedToStop() || p.deleted() && !old.deleted()):
			missed = append(missed, withExplainHint(p.id, "is still running on "+strings.Join(primitiveStates{p}.nodes(), ", ")))
		}
	}
	return missed
}

// newButNotRunning returns the new, enabled resources that do not run. That is no error: constraints may forbid it.
func newButNotRunning(oldStatus, newStatus *status.Status) (ids []string) {
	before := primitivesIn(oldStatus, "").byID()
	for _, p := range primitivesIn(newStatus, "") {
		if _, known := before[p.id]; !known && !p.disabled() && !p.healthy() {
			ids = append(ids, p.id)
		}
	}
	return ids
}
