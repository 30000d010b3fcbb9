package controller

import (
	"maps"
	"slices"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file keeps a resource off a node that has refused its start or probe, or has not answered it, while another node can
// run it. It only changes where the scheduler puts the resource: what may run on that node is still probed or stopped first.

// noteMissedOrder records that a node has not carried out a start or a probe.
func (c *Controller) noteMissedOrder(o Order) {
	if o.Op.Action == resources.ActionStart || o.Op.IsProbe() {
		c.misses[command.Ban{Resource: o.Op.Resource, Node: o.Op.Node}] = true
	}
}

// forgetMisses gives a node a new chance with all resources.
func (c *Controller) forgetMisses(node string) {
	maps.DeleteFunc(c.misses, func(b command.Ban, _ bool) bool { return b.Node == node })
}

// planAroundMisses makes a plan, and returns it with its input. If the usual plan repeats a start that a node has missed, it
// plans again with the resource banned from that node. It drops a ban that would leave the resource with fewer instances.
func (c *Controller) planAroundMisses(frozen *cib.CIB) (Plan, *cib.CIB, error) {
	usual, err := c.callPlanner(frozen)
	if err == nil {
		c.forgetHomes(usual)
		c.avoidStalled(usual)
	}
	if err != nil || len(c.misses) == 0 {
		return usual, frozen, err
	}
	maps.DeleteFunc(c.misses, func(b command.Ban, _ bool) bool { return c.record(b.Node).History(b.Resource).Last().Running() })
	want := c.instanceGains(usual)
	for c.repeatsMiss(usual) {
		input := command.WithBans(frozen, slices.Collect(maps.Keys(c.misses)))
		p, err := c.callPlanner(input)
		if err != nil {
			break
		}
		got, before := c.instanceGains(p), len(c.misses)
		maps.DeleteFunc(c.misses, func(b command.Ban, _ bool) bool { return got[b.Resource] < want[b.Resource] })
		if len(c.misses) == before {
			return p, input, nil
		}
	}
	return usual, frozen, nil
}

func (c *Controller) repeatsMiss(p Plan) bool {
	return slices.ContainsFunc(p.Graph.Synapses, func(s transition.Synapse) bool {
		return s.Action.Task == string(resources.ActionStart) && c.wasMissed(s.Action)
	})
}

func (c *Controller) wasMissed(a *transition.Action) bool {
	return a.Resource != nil && c.misses[command.Ban{Resource: a.Resource.Name(), Node: a.Node}]
}

// instanceGains returns by resource how many more instances run after a plan. A missed start counts as not running.
func (c *Controller) instanceGains(p Plan) map[string]int {
	gains := map[string]int{}
	for _, s := range p.Graph.Synapses {
		switch a := s.Action; {
		case a.Resource == nil:
		case a.Task == string(resources.ActionStart), a.Task == string(resources.ActionMigrateFrom):
			gains[a.Resource.Name()]++
		case a.Task == string(resources.ActionStop) && !c.wasMissed(a):
			gains[a.Resource.Name()]--
		}
	}
	return gains
}
