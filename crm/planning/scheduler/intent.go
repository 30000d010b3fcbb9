package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// verbs translates the verbs of the transition summary into plain sentences. %s is the node, or "n1 to n2".
var verbs = map[string]string{
	"Start": "starts on %s", "Stop": "stops on %s", "Move": "moves from %s", "Restart": "restarts on %s", "Reload": "reloads its parameters on %s",
	"Promote": "is promoted on %s", "Re-promote": "is promoted again on %s", "Demote": "is demoted on %s", "Migrate": "live-migrates from %s",
}

// Intents describes the plan in plain sentences, such as "db moves from n1 to n2". It includes blocked changes.
func (r *Result) Intents() (out []transition.Intent) {
	for _, c := range r.Plan.Changes {
		i := transition.Intent{Blocked: c.Blocked, Nodes: involved(c)}
		if c.Resource == status.NoRes {
			i.Text = fmt.Sprintf("node %s is fenced (%s)", c.Subject, c.FenceAction)
			if c.FenceAction == "on" {
				i.Text = "node " + c.Subject + " is unfenced"
			}
			out = append(out, i)
			continue
		}
		i.Resource = r.Status.Resources[c.Resource].ID
		if c.Verb == "Restart" && r.Status.Resources[c.Resource].StartPending && !r.stops(c.Resource) {
			continue // the summary says "Restart" when a pending start is merely requested again
		}
		verb := c.Verb
		if verb == "Recover" { // a recovery is a restart, or a move if the node changes
			verb = "Restart"
			if len(i.Nodes) > 1 {
				verb = "Move"
			}
		}
		where := strings.Join(i.Nodes, " to ")
		i.Text = c.Subject + " " + fmt.Sprintf(verbs[verb], where)
		if c.Blocked {
			i.Text = fmt.Sprintf("%s cannot %s", c.Subject, blocked[verb])
			if c.Reason != "" {
				i.Text += " (" + c.Reason + ")"
			}
		}
		out = append(out, i)
	}
	for i := range r.Status.Resources {
		if s := &r.Status.Resources[i]; s.Blocked && len(s.Children) == 0 {
			out = append(out, transition.Intent{Blocked: true, Resource: s.ID,
				Text: s.ID + " is blocked because of a failure: fix the cause, then run \"crm resource cleanup " + s.ID + "\""})
		}
	}
	return out
}

// stops reports whether the plan needs a stop of the resource.
func (r *Result) stops(id status.ResID) bool {
	return slices.ContainsFunc(r.Plan.Actions, func(a Action) bool { return a.Resource == id && a.Task == "stop" && !a.Optional })
}

// blocked has the wording of each verb after "cannot".
var blocked = map[string]string{
	"Start": "start", "Stop": "stop", "Move": "move", "Restart": "restart", "Reload": "take new parameters",
	"Promote": "be promoted", "Re-promote": "be promoted again", "Demote": "be demoted", "Migrate": "move while it runs",
}

// involved returns the nodes of a change, the source first.
func involved(c Change) []string {
	return slices.DeleteFunc(slices.Compact([]string{c.From, c.To}), func(name string) bool { return name == "" })
}
