package controller

import (
	"cmp"
	"maps"
	"slices"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/score"
	"systole/crm/transition"
	"systole/resources"
)

// This file keeps a hiccup from upsetting the balance. The scheduler spreads resources without stickiness by their number, so an
// address that leaves a silent node could push a database off a healthy one. Therefore such resources get one point for staying
// while a node rides out, and the quick ones get one for going back afterwards. The same goes for the time in which a new DC has
// yet to learn what a node runs, as when the two machines of a pair have met.

// noteHomes remembers where the end of a lease has stopped quick resources.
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

func stoppedUnordered(op command.Operation) bool {
	if op.Action() != resources.ActionStop {
		return false
	}
	key, _ := transition.ParseKey(op.Key())
	return key.UUID == NoTransition
}

// nodeRunning returns a node on which a primitive runs, or "".
func (c *Controller) nodeRunning(id string) string {
	for r := range command.Records(c.cib) {
		if r.History(id).Last().Running() {
			return r.Name
		}
	}
	return ""
}

// withBalanceKept adds the points to the input of a plan.
func (c *Controller) withBalanceKept(input *cib.CIB) *cib.CIB {
	maps.DeleteFunc(c.homes, func(id, node string) bool { return c.nodeRunning(id) == node || !c.record(node).Online })
	silence := false
	for r := range command.Records(c.cib) {
		c.noteHomes(r)
		silence = silence || c.stateOf(r.Name).ridesOut()
	}
	if !silence && !c.awaitingProbes && len(c.homes) == 0 {
		return input
	}
	places := map[string]string{}
	for _, id := range withoutStickiness(effective.Read(c.cib.Root(), c.now)) {
		place := c.homes[id]
		if !c.stateOf(place).present() {
			place = c.nodeRunning(id)
		}
		if place != "" {
			places[id] = place
		}
	}
	c.awaitingProbes = c.awaitingProbes && len(places) > 0
	return command.WithPreferences(input, places)
}

// hasUnknownNode says that some node has no history at all, so that the scheduler takes it for empty.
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

// withoutStickiness lists such primitives, apart from those of clones.
func withoutStickiness(v *effective.View) (ids []string) {
	for _, r := range v.Resources() {
		_, cloned := v.Cloned(r)
		if r.Kind == model.Primitive && !cloned && score.ParseOr(v.Meta(r)["resource-stickiness"], 0) == 0 {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// forgetHomes drops those to which a plan does not go back although it could.
func (c *Controller) forgetHomes(p Plan) {
	maps.DeleteFunc(c.homes, func(id, node string) bool {
		goesBack := slices.ContainsFunc(p.Graph.Synapses, func(s transition.Synapse) bool {
			return s.Action.Node == node && s.Action.Resource != nil && s.Action.Resource.ID == id
		})
		return c.stateOf(node).present() && !goesBack
	})
}

// delayFailback keeps addresses from bouncing straight back to a node that was away for a moment, unless one of them has no new place yet.
// Neighbours may ignore an announcement that follows another so closely.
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
