package controller

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// This file reports the DC's decisions to people, as sentences for "crm history events".

const (
	// maxIntents is how many decisions one sentence lists.
	maxIntents = 8
	// maxParts is how many events one decision may have. The text of the last one ends with "and N more".
	maxParts = 32
)

// report adds an event for users to the replicated log.
func (c *Controller) report(t command.Told) {
	t.Time = c.now
	t.Nodes = slices.Compact(slices.Sorted(slices.Values(t.Nodes)))
	t.Resources = slices.Compact(slices.Sorted(slices.Values(t.Resources)))
	c.effects = append(c.effects, ReportEvent{t})
}

// reportDecision reports what is going to be done, and why. An intent is one planned change, such as a move; probes are none.
// nodes are the nodes that c.reason mentions. A large decision is split into several events.
func (c *Controller) reportDecision(intents []transition.Intent, nodes []string) {
	intents = slices.DeleteFunc(slices.Clone(intents), func(i transition.Intent) bool {
		fencesNewNode := i.Resource == "" && c.mayBeJoining(i.Nodes) // reported only if it happens: the node may yet answer
		return i.Blocked || fencesNewNode
	})
	if c.trigger == fenceRetry { // the decision was reported at the first attempt
		return
	}
	parts := slices.Collect(slices.Chunk(intents, maxIntents))
	if len(parts) > maxParts {
		remainder := intents[(maxParts-1)*maxIntents:]
		parts = append(parts[:maxParts-1], remainder)
	}
	for n, part := range parts {
		t := command.Told{Kind: "decision", Nodes: slices.Clone(nodes)}
		var texts []string
		for _, i := range part {
			texts = append(texts, i.Text)
			t.Nodes = append(t.Nodes, i.Nodes...)
			t.Resources = append(t.Resources, listOf(status.BaseName(i.Resource))...)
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

func listOf(id string) []string {
	if id == "" {
		return nil
	}
	return []string{id}
}
