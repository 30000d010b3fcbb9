package shell

import (
	"slices"
	"strings"

	"systole/crm/cli/change"
	"systole/crm/status"
)

// goal is what a command wants of the cluster. It returns a sentence for everything that is otherwise.
type goal func(*status.Status) []string

// roleGoals are what a target-role wants.
var roleGoals = map[status.Role]func(id string) goal{
	status.RoleStarted: started, status.RoleStopped: stopped, status.RolePromoted: promoted, status.RoleUnpromoted: demoted,
}

// withExplainHint is a sentence about a resource, with the command that tells more.
func withExplainHint(id, what string) string {
	return id + " " + what + "; run crm explain " + id + " to see why"
}

// allOf is the aim that all of the resources or nodes have. ids is read when the aim is checked.
func allOf(ids *[]string, one func(id string) goal) goal {
	return func(s *status.Status) (missed []string) {
		for _, id := range *ids {
			missed = append(missed, one(id)(s)...)
		}
		return missed
	}
}

// started wants every part of a resource to work; of a clone, one instance is enough.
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

// stopped wants nothing of a resource to run.
func stopped(id string) goal {
	return func(s *status.Status) []string {
		if nodes := primitivesIn(s, id).nodes(); len(nodes) > 0 {
			return []string{withExplainHint(id, "is still running on "+strings.Join(nodes, ", "))}
		}
		return nil
	}
}

// promoted wants an instance of a clone to be promoted.
func promoted(id string) goal {
	return func(s *status.Status) []string {
		if !primitivesIn(s, id).promoted() {
			return []string{withExplainHint(id, "is not promoted")}
		}
		return nil
	}
}

// demoted wants no instance of a clone to be promoted.
func demoted(id string) goal {
	return func(s *status.Status) []string {
		if primitivesIn(s, id).promoted() {
			return []string{withExplainHint(id, "is still promoted")}
		}
		return nil
	}
}

// movedTo wants the parts of a resource that are not switched off to work on the node; on any, if that is "".
func movedTo(id, node string) goal {
	return func(s *status.Status) []string {
		for _, p := range primitivesIn(s, id) {
			if !p.disabled() && (!p.healthy() || node != "" && !slices.Contains(primitiveStates{p}.nodes(), node)) {
				return []string{withExplainHint(id, strings.TrimSuffix("is not running on "+node, " on "))}
			}
		}
		return nil
	}
}

// notRunningOn wants nothing of a resource to run on the node.
func notRunningOn(id, node string) goal {
	return func(s *status.Status) []string {
		if slices.Contains(primitivesIn(s, id).nodes(), node) {
			return []string{withExplainHint(id, "is still running on "+node)}
		}
		return nil
	}
}

// recovered wants no part of a resource to be down because of a failure; "" stands for all resources.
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

// evacuated wants nothing to run on a node.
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

// fenced wants a node that was to be fenced to be clean.
func fenced(node string) goal {
	return func(s *status.Status) []string {
		if n, ok := s.Node(node); ok && n.Unclean {
			return []string{node + " has not been fenced; run stonith_admin --history " + node + " to see why"}
		}
		return nil
	}
}

// regressions are what no change wants: a resource that is new or worked is down by a new failure, or one
// that was switched off or deleted runs on. Trouble that was there before is not the fault of the change.
func regressions(was, is *status.Status) (missed []string) {
	before := primitivesIn(was, "").byID()
	for _, p := range primitivesIn(is, "") {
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

// newButNotRunning are the new resources that do not run although they are not switched off. Constraints may want it so.
func newButNotRunning(was, is *status.Status) (ids []string) {
	before := primitivesIn(was, "").byID()
	for _, p := range primitivesIn(is, "") {
		if _, known := before[p.id]; !known && !p.disabled() && !p.healthy() {
			ids = append(ids, p.id)
		}
	}
	return ids
}
