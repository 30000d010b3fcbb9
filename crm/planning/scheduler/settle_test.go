package scheduler_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"systole/crm/config/cib"
	"systole/crm/control/audit"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/integration/scheduler/world"
	"systole/resources"
)

// TestPropSettles carries out one transition after the other. Each comes to its end, and soon nothing is left to do but what is
// blocked, for a reason that is reported.
func TestPropSettles(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := world.Draw(t)
		if err := settles(parseWorld(t, text)); err != "" {
			t.Fatalf("%s\n%s", text, err)
		}
	})
}

func settles(root *cib.Element) string {
	at := now
	var all []string
	for range 10 {
		r := scheduler.Schedule(root, at, scheduler.Options{})
		all = append(all, lines(r))
		if objections := audit.Faults(r.Status, r.Graph); len(objections) > 0 {
			return "unsafe: " + objections[0].Text + "\n" + strings.Join(all, "---\n")
		}
		at = at.Add(time.Minute)
		if !busy(r) {
			if what := unexplained(r); what != "" {
				return "left undone: " + what + "\n" + strings.Join(all, "---\n")
			}
			return ""
		}
		done := simulate.Execute(root, r.Graph, simulate.ExecuteOptions{At: at})
		if len(done.Waiting) > 0 {
			return "gets stuck at " + done.Waiting[0].Key + "\n" + strings.Join(all, "---\n")
		}
		root = done.CIB
	}
	return "does not settle:\n" + strings.Join(all, "---\n")
}

// busy reports whether a plan changes something. On paper, a node that was asked to leave stays and is asked again; and as long as the
// stop of an instance is blocked, the others hear of it in each transition.
func busy(r *scheduler.Result) bool {
	return slices.ContainsFunc(r.Graph.Synapses, func(s transition.Synapse) bool {
		switch s.Action.Task {
		case transition.TaskShutdown, string(resources.ActionNotify):
			return false
		case transition.TaskFence:
			return true // that of a guest node is a pseudo-action
		}
		return s.Action.Kind != transition.KindPseudo
	})
}

// unexplained is a change left that could be made, or of which nobody says why it cannot.
func unexplained(r *scheduler.Result) string {
	for _, c := range r.Plan.Changes {
		if !c.Blocked {
			return c.Verb + " " + c.Subject
		}
		if c.Resource != status.NoRes && r.Obstacle(c) == "" { // the fencing of a guest is blocked by its container
			return "why not " + c.Verb + " " + c.Subject
		}
	}
	return ""
}
