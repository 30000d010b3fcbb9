package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/status"
	"systole/crm/transition"
)

// verbs are the words of the transition summary for people who do not read graphs; %s is the
// node, or from where to where.
var verbs = map[string]string{
	"Start": "starts on %s", "Stop": "stops on %s", "Move": "moves from %s", "Restart": "restarts on %s", "Reload": "reloads its parameters on %s",
	"Promote": "is promoted on %s", "Re-promote": "is promoted again on %s", "Demote": "is demoted on %s", "Migrate": "live-migrates from %s",
}

// Intents are what the plan does, and what it would do if it could, in words.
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
			continue // the summary has this word for a start that is under way and is only ordered again
		}
		verb := c.Verb
		if verb == "Recover" { // a failure is mended here, or elsewhere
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

// stops says whether the plan needs a stop of the resource.
func (r *Result) stops(id status.ResID) bool {
	return slices.ContainsFunc(r.Plan.Actions, func(a Action) bool { return a.Resource == id && a.Task == "stop" && !a.Optional })
}

// blocked are the same verbs for what cannot be done.
var blocked = map[string]string{
	"Start": "start", "Stop": "stop", "Move": "move", "Restart": "restart", "Reload": "take new parameters",
	"Promote": "be promoted", "Re-promote": "be promoted again", "Demote": "be demoted", "Migrate": "move while it runs",
}

// involved are the nodes of a change, the source first.
func involved(c Change) []string {
	return slices.DeleteFunc(slices.Compact([]string{c.From, c.To}), func(name string) bool { return name == "" })
}
