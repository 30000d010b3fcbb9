package controller

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/command"
	"systole/crm/status"
	"systole/crm/transition"
)

// This file reports the DC's decisions to people, as sentences for "crm history events".

const (
	// maxIntents is how many decisions one sentence lists.
	maxIntents = 8
	// maxParts is how many events one decision may have. The last one lists the remaining resources only as its subjects.
	maxParts = 32
)

// report adds an event for users to the replicated log.
func (c *Controller) report(t command.Told) {
	t.Time = c.now
	for _, names := range []*[]string{&t.Nodes, &t.Resources} {
		*names = slices.Compact(slices.Sorted(slices.Values(*names)))
	}
	c.effects = append(c.effects, ReportEvent{t})
}

// reportDecision reports what is going to be done, and why; nodes are those that the reason names. A large decision is
// split into several events. A transition that only probes is not reported.
func (c *Controller) reportDecision(intents []transition.Intent, nodes []string) {
	intents = slices.DeleteFunc(slices.Clone(intents), func(i transition.Intent) bool {
		return i.Blocked || i.Resource == "" && c.mayBeJoining(i.Nodes) // such a fencing is reported only if it happens
	})
	if c.trigger == fenceRetry {
		return
	}
	parts := slices.Collect(slices.Chunk(intents, maxIntents))
	if len(parts) > maxParts {
		parts = append(parts[:maxParts-1], intents[(maxParts-1)*maxIntents:])
	}
	for n, part := range parts {
		t := command.Told{Kind: "decision", Nodes: slices.Clone(nodes)}
		var texts []string
		for _, i := range part {
			texts = append(texts, i.Text)
			t.Nodes, t.Resources = append(t.Nodes, i.Nodes...), append(t.Resources, listOf(status.BaseName(i.Resource))...)
		}
		if more := len(texts) - maxIntents; more > 0 {
			texts = append(texts[:maxIntents], fmt.Sprintf("and %d more", more))
		}
		what := strings.Join(texts, ", ")
		if len(parts) > 1 {
			what += fmt.Sprintf(" (part %d of %d)", n+1, len(parts))
		}
		t.Text = fmt.Sprintf("Decision: %s. Cause: %s", what, c.reason)
		c.report(t)
	}
}

// mayBeJoining reports whether none of the nodes has ever been seen. A new node is in the configuration before it first answers.
func (c *Controller) mayBeJoining(nodes []string) bool {
	return !slices.ContainsFunc(nodes, func(n string) bool { return c.record(n).Seen })
}

// reportBlocked reports, once each, the blocked resources that need an administrator. It reports nothing while a lost node is not
// yet known to be stopped, because most resources are then only blocked until that is known.
func (c *Controller) reportBlocked(intents []transition.Intent) {
	for _, m := range c.nodes {
		if m.state.mayStillRun() {
			return
		}
	}
	var blocked []string
	for _, i := range intents {
		if !i.Blocked {
			continue
		}
		blocked = append(blocked, i.Text)
		if !slices.Contains(c.blocked, i.Text) {
			c.report(command.Told{Kind: "resource", Warning: true, Text: i.Text, Nodes: i.Nodes, Resources: listOf(i.Resource)})
		}
	}
	c.blocked = blocked
}

func (c *Controller) reportNotFenced(e FenceDone, next string) {
	c.report(command.Told{Kind: "fencing", Warning: true, Nodes: []string{e.Target},
		Text: fmt.Sprintf("Node %s could not be fenced: %s; %s", e.Target, e.Reason, next)})
}

// listOf returns a list with one name, or nil for "".
func listOf(id string) []string {
	if id == "" {
		return nil
	}
	return []string{id}
}
