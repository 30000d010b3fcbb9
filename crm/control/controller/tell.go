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
	// mostIntents is how many decisions one sentence lists.
	mostIntents = 8
	// mostParts is how many sentences a decision has. The last one is also found under the resources that it only counts.
	mostParts = 32
)

// tell has a sentence written into the replicated log.
func (c *Controller) tell(t command.Told) {
	t.Time = c.now
	for _, names := range []*[]string{&t.Nodes, &t.Resources} {
		*names = slices.Compact(slices.Sorted(slices.Values(*names)))
	}
	c.effects = append(c.effects, Tell{t})
}

// tellDecision says what is going to be done, and why; nodes are those that the reason names. A large decision is told in
// parts. A transition that only probes is not reported.
func (c *Controller) tellDecision(intents []transition.Intent, nodes []string) {
	intents = slices.DeleteFunc(slices.Clone(intents), func(i transition.Intent) bool {
		return i.Blocked || i.Resource == "" && c.mayBeJoining(i.Nodes) // if it never comes, its fencing is reported
	})
	if c.trigger == fenceRetry {
		return
	}
	parts := slices.Collect(slices.Chunk(intents, mostIntents))
	if len(parts) > mostParts {
		parts = append(parts[:mostParts-1], intents[(mostParts-1)*mostIntents:])
	}
	for n, part := range parts {
		t := command.Told{Kind: "decision", Nodes: slices.Clone(nodes)}
		var texts []string
		for _, i := range part {
			texts = append(texts, i.Text)
			t.Nodes, t.Resources = append(t.Nodes, i.Nodes...), append(t.Resources, named(status.BaseName(i.Resource))...)
		}
		if more := len(texts) - mostIntents; more > 0 {
			texts = append(texts[:mostIntents], fmt.Sprintf("and %d more", more))
		}
		what := strings.Join(texts, ", ")
		if len(parts) > 1 {
			what += fmt.Sprintf(" (part %d of %d)", n+1, len(parts))
		}
		t.Text = fmt.Sprintf("Decision: %s. Cause: %s", what, c.reason)
		c.tell(t)
	}
}

// mayBeJoining says whether nothing was ever heard of the nodes: a node is in the configuration before it first answers.
func (c *Controller) mayBeJoining(nodes []string) bool {
	return !slices.ContainsFunc(nodes, func(n string) bool { return c.record(n).Seen })
}

// tellBlocked reports once what needs an administrator. It reports nothing while the cluster waits for the proof that a lost
// node is silent: most of what is blocked then goes on by itself.
func (c *Controller) tellBlocked(intents []transition.Intent) {
	for _, m := range c.nodes {
		if m.life.unproven() {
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
			c.tell(command.Told{Kind: "resource", Warning: true, Text: i.Text, Nodes: i.Nodes, Resources: named(i.Resource)})
		}
	}
	c.blocked = blocked
}

func (c *Controller) tellNotFenced(e FenceDone, next string) {
	c.tell(command.Told{Kind: "fencing", Warning: true, Nodes: []string{e.Target},
		Text: fmt.Sprintf("Node %s could not be fenced: %s; %s", e.Target, e.Reason, next)})
}

func named(id string) []string {
	if id == "" {
		return nil
	}
	return []string{id}
}
