package events

import (
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/consensus/command"
)

// CleanupStep is the client name of the log entries of one cleanup, of which there is one per resource and node. They
// produce no events of their own, because [Cleaned] covers all of them.
const CleanupStep = "cleanup"

// Cleaned returns the event of a cleanup or refresh. e is the request, and done lists where it has taken effect.
func Cleaned(e command.Entry, done []api.ResourceOnNode) command.Told {
	t := command.Told{Kind: string(api.EventChange), Time: e.Time, User: e.User}
	for _, d := range done {
		if d.Node != "" && !slices.Contains(t.Nodes, d.Node) {
			t.Nodes = append(t.Nodes, d.Node)
		}
		if d.Resource != "" && !slices.Contains(t.Resources, d.Resource) {
			t.Resources = append(t.Resources, d.Resource)
		}
	}
	verb, object := " refreshed the state of ", "all resources"
	if e.Cleanup.FailedOnly || e.Cleanup.FailuresOnly {
		verb = " cleaned up the failures of "
	}
	if t.Resources != nil {
		object = strings.Join(abbreviate(maxNamed, t.Resources), ", ")
	}
	t.Text = requester(e) + verb + object
	if e.Cleanup.Node != "" {
		t.Text += " on node " + e.Cleanup.Node
	}
	return t
}
