package controller

import (
	"slices"
	"strconv"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file lets the coordinator (DC) wait for operations that a node is still running for an earlier DC, or from before a short
// outage. The DC asks each node for them when the node joins, and must never order one of them a second time.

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

// inquiry is an [Inquire] that has no answer yet. No plan is made meanwhile.
type inquiry struct {
	id        int
	abandoned bool      // this DC has given up its own orders to the node
	written   []Written // results logged since the question; the answer may still list their operations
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

// adopt tracks a node's unfinished operations as an aborted transition, so that later plans wait for them.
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

// cancelOldRecords cancels the "pending" records that earlier DCs wrote for operations which the node has not reported as
// running. If abandoned is true, it also cancels those of this DC. That is safe because the node has acknowledged this term, and
// so refuses older orders. If an unreported operation does run, its own result or the next probe shows its effect.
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
