package controller

import (
	"slices"
	"strconv"
	"time"

	"systole/crm/cib"
	"systole/crm/transition"
	"systole/resources"
)

// This file takes over the operations that a node is still running for an earlier DC, or from before a hiccup. It must never order one again.

// Unfinished is an ordered operation that a node has accepted, and that has no result yet.
type Unfinished struct {
	Key      string           `json:"key"`
	Instance string           `json:"instance"`
	Action   resources.Action `json:"action"`
	Timeout  time.Duration    `json:"timeout_ns"`
	// Source and Target are the ends of a live migration.
	Source string `json:"source,omitempty"`
	Target string `json:"target,omitempty"`
}

// inquiry is an [Inquire] without an answer. No plan is made meanwhile.
type inquiry struct {
	id int
	// abandoned says that this DC has given up its own orders to the node.
	abandoned bool
	// written are the results since then; the answer may still name their operations.
	written []Written
}

func (c *Controller) inquire(node string, abandoned bool) {
	c.inquiryID++
	c.inquiries[node] = &inquiry{id: c.inquiryID, abandoned: abandoned}
	c.effects = append(c.effects, Inquire{ID: c.inquiryID, Node: node})
}

func (c *Controller) handleAnswer(e Answered) {
	asked := c.inquiries[e.Node]
	if asked == nil || asked.id != e.ID {
		return
	}
	delete(c.inquiries, e.Node)
	c.adopt(e.Node, e.Unfinished)
	c.written = slices.Concat(asked.written, c.written)
	c.cancelOldRecords(e.Node, asked.abandoned)
}

// adopt waits for operations as for those of an aborted transition.
func (c *Controller) adopt(node string, operations []Unfinished) {
	g := &transition.Graph{Options: transition.Options{ClusterDelay: c.options().Text("cluster-delay"), MigrationLimit: -1}}
	keys := map[string]transition.ActionID{}
	for _, u := range operations {
		if !c.awaits(u.Key) {
			keys[u.Key] = transition.ActionID(len(g.Synapses) + 1)
			g.Synapses = append(g.Synapses, transition.Synapse{Action: u.action(keys[u.Key], node)})
		}
	}
	if g.Empty() {
		return
	}
	r := c.beginRun(g, adopted)
	r.keys = keys
	r.superseded = true
	for a := range r.Ready(c.now) {
		c.log(Info, "waiting for an operation that was ordered earlier", "action", describe(a))
	}
	c.requestPlan("node " + node + " is still carrying out earlier actions")
}

func (u Unfinished) action(id transition.ActionID, node string) *transition.Action {
	return &transition.Action{ID: id, Kind: transition.KindResource, Task: string(u.Action), Key: transition.OpKey(u.Instance, string(u.Action), 0),
		Node: node, Resource: &transition.Resource{ID: u.Instance},
		Attributes: []cib.Attr{
			{Name: "CRM_meta_migrate_source", Value: u.Source},
			{Name: "CRM_meta_migrate_target", Value: u.Target},
			{Name: "CRM_meta_timeout", Value: strconv.FormatInt(u.Timeout.Milliseconds(), 10)},
		}}
}

// cancelOldRecords cancels what earlier DCs recorded as pending on a node, unless it is known to be running. The node has
// acknowledged this term, so it refuses their orders from now on. An operation that was recorded
// but not ordered will never run. One that the node could not tell of writes its result itself, or the probe that
// follows finds out what it did. abandoned says that the same holds for the orders of this DC.
func (c *Controller) cancelOldRecords(node string, abandoned bool) {
	for h := range c.record(node).Histories() {
		for op := range h.Operations() {
			if !op.Pending() || c.awaits(op.Key()) {
				continue
			}
			if k, err := transition.ParseKey(op.Key()); err == nil && k.UUID == c.uuid && !abandoned {
				continue
			}
			if op.Action() == resources.ActionMigrateTo {
				c.reprobeTarget(h.Resource(), op.MigrationTarget())
			}
			c.propose(CancelPending{Node: node, Resource: h.Resource(), Operation: string(op.Action()), Interval: op.Interval(), Key: op.Key()}, nil)
		}
	}
}
