package controller

import (
	"cmp"
	"maps"
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file keeps a short outage of one node from reshuffling resources. The scheduler spreads resources without stickiness
// evenly, so a virtual IP that leaves a silent node could push a database off a healthy one. To prevent that, each such resource
// gets a score of 1 for its current node while any node is silent, or while a new coordinator waits for probes. A resource that
// had to leave the silent node gets that score for its former node, its home, so that it moves back.

// noteHomes records a node as the home of the resources that it stopped at once when its lease expired (its quick resources).
func (c *Controller) noteHomes(r command.NodeRecord) {
	if !r.Online || r.Promise.RideOut.Quick == 0 {
		return
	}
	for h := range r.Histories() {
		id := h.Resource()
		if c.homes[id] == "" && stoppedUnordered(h.Last()) && c.nodeRunning(id) == "" && c.promisedQuick(r).Has(id) {
			c.homes[id] = r.Name
		}
	}
}

// stoppedUnordered reports whether an operation is a stop that no transition has ordered.
func stoppedUnordered(op command.Operation) bool {
	if op.Action() != resources.ActionStop {
		return false
	}
	key, _ := transition.ParseKey(op.Key())
	return key.UUID == NoTransition
}

func (c *Controller) nodeRunning(id string) string {
	for r := range command.Records(c.cib) {
		if r.History(id).Last().Running() {
			return r.Name
		}
	}
	return ""
}

// withStablePlacement returns the scheduler's input with the scores that keep resources on their current or home nodes.
func (c *Controller) withStablePlacement(input *cib.CIB) *cib.CIB {
	maps.DeleteFunc(c.homes, func(id, node string) bool { return c.nodeRunning(id) == node || !c.record(node).Online })
	anySilent := false
	for r := range command.Records(c.cib) {
		c.noteHomes(r)
		anySilent = anySilent || c.stateOf(r.Name).isSuspect()
	}
	if !anySilent && !c.awaitingProbes && len(c.homes) == 0 {
		return input
	}
	preferredNodes := map[string]string{}
	for _, id := range withoutStickiness(effective.Read(c.cib.Root(), c.now)) {
		node := c.homes[id]
		if !c.stateOf(node).isOnline() {
			node = c.nodeRunning(id)
		}
		if node != "" {
			preferredNodes[id] = node
		}
	}
	c.awaitingProbes = c.awaitingProbes && len(preferredNodes) > 0
	return command.WithPreferences(input, preferredNodes)
}

// hasUnknownNode reports whether some node has no history at all, so that the scheduler assumes that it runs nothing.
func hasUnknownNode(doc *cib.CIB) bool {
	for r := range command.Records(doc) {
		if len(slices.Collect(r.Histories())) == 0 {
			return true
		}
	}
	return false
}

// rebalanceAfterProbes asks for the plan that restores the balance, now that all probes have answered.
func (c *Controller) rebalanceAfterProbes() {
	if c.awaitingProbes {
		c.awaitingProbes = false
		c.cause = cmp.Or(c.cause, "all nodes were probed")
	}
}

// withoutStickiness lists the primitives outside clones whose resource-stickiness is 0.
func withoutStickiness(v *effective.View) (ids []string) {
	for _, r := range v.Resources() {
		_, cloned := v.Cloned(r)
		if r.Kind == model.Primitive && !cloned && score.ParseOr(v.Meta(r)["resource-stickiness"], 0) == 0 {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// forgetHomes forgets the home of each resource that a plan does not move back, although that node is ready.
func (c *Controller) forgetHomes(p Plan) {
	maps.DeleteFunc(c.homes, func(id, node string) bool {
		goesBack := slices.ContainsFunc(p.Graph.Synapses, func(s transition.Synapse) bool {
			return s.Action.Node == node && s.Action.Resource != nil && s.Action.Resource.ID == id
		})
		return c.stateOf(node).isOnline() && !goesBack
	})
}

// delayFailback delays the next plan when a node returns, unless one of its former resources runs nowhere. Hosts may ignore an
// ARP announcement that comes too soon after the last one, so a virtual IP must not move back immediately.
func (c *Controller) delayFailback(node string) {
	records := slices.Collect(command.Records(c.cib))
	moved := false
	for id, home := range c.homes {
		if home != node {
			continue
		}
		moved = slices.ContainsFunc(records, func(r command.NodeRecord) bool { return slices.Contains(r.MayRun(), id) })
		if !moved {
			return
		}
	}
	if moved {
		c.planNotBefore = c.member(node).lostAt.Add(holdOff)
	}
}
