package scheduler_test

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/control/audit"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/integration/scheduler/world"
)

var now = world.Now

// fataler is what a test of either kind can do.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// parseWorld is the CIB that a text describes; see [world.Parse].
func parseWorld(t fataler, text string) *cib.Element {
	t.Helper()
	root, err := world.Parse(text)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return root
}

// lines are a plan as text: the summary, then the graph, each action with those it waits for.
func lines(r *scheduler.Result) string {
	var b strings.Builder
	for _, c := range r.Plan.Changes {
		fmt.Fprintf(&b, "%s %s", c.Verb, c.Subject)
		if c.Detail != "" {
			fmt.Fprintf(&b, " (%s)", c.Detail)
		}
		if c.Reason != "" {
			fmt.Fprintf(&b, " due to %s", c.Reason)
		}
		if c.Blocked {
			b.WriteString(" blocked")
		}
		b.WriteByte('\n')
	}
	name := func(a *scheduler.Action) string {
		if a.Node == status.NoNode {
			return a.Key
		}
		if a.Task == "cancel" {
			return "cancel " + a.Key + "@" + r.Status.Nodes[a.Node].Name
		}
		return a.Key + "@" + r.Status.Nodes[a.Node].Name
	}
	urgent := map[transition.ActionID]bool{}
	for _, s := range r.Graph.Synapses {
		urgent[s.Action.ID] = s.Priority == transition.Infinity && s.Action.Kind == transition.KindResource && s.Action.Task != "notify"
	}
	for i := range r.Plan.Actions {
		a := &r.Plan.Actions[i]
		if !a.InGraph {
			continue
		}
		fmt.Fprintf(&b, "  %s", name(a))
		if delay := r.Graph.Action(a.ID).Attribute("CRM_meta_priority_fencing_delay"); delay != "" && delay != "0" {
			fmt.Fprintf(&b, " delayed by %s s", delay)
		}
		if urgent[a.ID] {
			b.WriteString(" urgent")
		}
		var after []string
		for _, id := range a.Before {
			if first := &r.Plan.Actions[id-1]; first.InGraph {
				after = append(after, name(first))
			}
		}
		if len(after) > 0 {
			slices.Sort(after)
			fmt.Fprintf(&b, " after %s", strings.Join(after, " "))
		}
		b.WriteByte('\n')
	}
	if b.Len() == 0 {
		return "nothing to do\n"
	}
	return b.String()
}

// safe fails if the second opinion objects to a plan.
func safe(t fataler, what string, r *scheduler.Result) {
	t.Helper()
	if objections := audit.Faults(r.Status, r.Graph); len(objections) > 0 {
		t.Fatalf("%s\nunsafe: %v\n%s", what, objections, lines(r))
	}
}
