package controller

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/command"
	"systole/crm/transition"
)

// This file reports the DC's decisions to people, as sentences for "crm events".

// mostIntents is how many decisions one sentence lists.
const mostIntents = 8

// tell has a sentence written into the replicated log.
func (c *Controller) tell(t command.Told) {
	t.Time = c.now
	for _, names := range []*[]string{&t.Nodes, &t.Resources} {
		*names = slices.Compact(slices.Sorted(slices.Values(*names)))
	}
	c.effects = append(c.effects, Tell{t})
}

// tellDecision says what is going to be done, and why. A transition that only probes is not reported.
func (c *Controller) tellDecision(intents []transition.Intent) {
	t := command.Told{Kind: "decision"}
	var texts []string
	more := 0
	for _, i := range intents {
		switch {
		case i.Blocked:
		case i.Resource == "" && c.mayBeJoining(i.Nodes): // if it never comes, its fencing is reported
		case len(texts) == mostIntents:
			more++
		default:
			texts = append(texts, i.Text)
			t.Nodes, t.Resources = append(t.Nodes, i.Nodes...), append(t.Resources, named(i.Resource)...)
		}
	}
	if texts == nil || c.trigger == fenceRetry {
		return
	}
	if more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", more))
	}
	t.Text = fmt.Sprintf("Decision: %s. Cause: %s", strings.Join(texts, ", "), c.trigger)
	c.tell(t)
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
