package planner

import (
	"fmt"
	"maps"
	"slices"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/activity"
	"systole/crm/control/audit"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file keeps a clone instance from being promoted while another one may still be.
//
// Like Pacemaker's, the scheduler assumes that an instance is unpromoted after a failed demote, and stopped while it has no
// history. So each promotion must wait for the probe, stop or fencing that would confirm the assumption. If the plan has no such
// action, it is made again without that promotion, so that nothing is demoted or notified in vain.

// Wait is an instance that may be promoted, and that holds up the promotion of another one.
type Wait struct {
	activity.Instance
	Withheld bool // the plan cannot end the uncertainty, and so lacks the promotion
}

// String is a sentence without its full stop.
func (w Wait) String() string {
	return fmt.Sprintf("%s may still be promoted on %s, so the cluster promotes no other instance", w.ID, w.Node.Name)
}

// scheduleSafePromotions is [scheduler.ScheduleStatus] under this file's rule.
func scheduleSafePromotions(s *status.Status, options scheduler.Options) (*scheduler.Result, []Wait) {
	if !slices.ContainsFunc(s.Resources, func(r status.Resource) bool { return r.Promotable }) {
		return scheduler.ScheduleStatus(s, options), nil
	}
	options.PlanOnly = false
	var waits []Wait
	input, err := cib.FromRoot(s.Source)
	banned := map[command.Ban]bool{}
	for {
		plan := scheduler.ScheduleStatus(s, options)
		awaited, unresolved := awaitResolvers(plan)
		withheld := withhold(plan, unresolved, banned)
		if withheld == nil || err != nil { // the audit leaves out what is still unsafe
			return plan, appendWaits(waits, awaited, false)
		}
		waits = appendWaits(waits, withheld, true)
		s = status.Unpack(command.WithoutPromotions(input, slices.Collect(maps.Keys(banned))).Root(), s.Now)
		options.Memory = nil
	}
}

// appendWaits adds the instances that are not among the waits yet.
func appendWaits(waits []Wait, uncertain []audit.UncertainInstance, withheld bool) []Wait {
	for _, d := range uncertain {
		if !slices.ContainsFunc(waits, func(w Wait) bool { return w.ID == d.ID && w.Node.Index == d.Node.Index }) {
			waits = append(waits, Wait{d.Instance, withheld})
		}
	}
	return waits
}

// awaitResolvers makes each promotion, and the notifications that announce it, wait for an action that resolves each
// uncertain instance. It returns the instances for which there is such an action, and the others.
func awaitResolvers(plan *scheduler.Result) (awaited, unresolved []audit.UncertainInstance) {
	g := plan.Graph
	if !slices.ContainsFunc(g.Synapses, func(s transition.Synapse) bool { return s.Action.Is(resources.ActionPromote) }) {
		return nil, nil
	}
	synapses := indexed(g)
	for _, d := range audit.UncertainInstances(plan.Status, g) {
		i := slices.IndexFunc(d.Resolvers, func(id transition.ActionID) bool { return !synapses.before(id)[d.Promotion.ID] })
		if i < 0 {
			unresolved = append(unresolved, d)
			continue
		}
		awaited = append(awaited, d)
		earlier := synapses.before(d.Resolvers[i]) // these cannot wait for it
		for k := range g.Synapses {
			x := &g.Synapses[k]
			if (x.Action == d.Promotion || announces(x.Action, d.Promotion)) && !earlier[x.Action.ID] {
				x.Inputs = append(slices.Clip(x.Inputs), d.Resolvers[i])
			}
		}
	}
	return awaited, unresolved
}

func announces(a, promotion *transition.Action) bool {
	before := a.Meta("notify_type") == "pre" && a.Meta("notify_operation") == promotion.Task
	return a.Is(resources.ActionNotify) && before && a.Resource.ID == promotion.Resource.ID
}

// withhold adds bans for the next attempt, and returns the instances that are the reason; nil if the plan is safe. It
// bans one promotion of each clone, because promoted-max may leave room for the others. The uncertain instance is
// banned too, or it would be promoted instead. Each attempt has more bans than the last, so the attempts end.
func withhold(plan *scheduler.Result, unresolved []audit.UncertainInstance, banned map[command.Ban]bool) []audit.UncertainInstance {
	if len(unresolved) == 0 {
		return nil
	}
	s := plan.Status
	unsafe := map[transition.ActionID]bool{}
	for _, o := range audit.Check(s, plan.Graph) {
		unsafe[o.Action] = o.Unforeseen
	}
	var reasons []audit.UncertainInstance
	chosen := map[string]*transition.Action{} // by clone
	for _, d := range slices.Backward(unresolved) {
		clone := outermost(s, d.Resource).ID
		promotion, uncertain := command.Ban{Resource: clone, Node: d.Promotion.Node}, command.Ban{Resource: clone, Node: d.Node.Name}
		if chosen[clone] == nil && unsafe[d.Promotion.ID] && !banned[promotion] {
			chosen[clone] = d.Promotion
		}
		if chosen[clone] == d.Promotion {
			banned[promotion], banned[uncertain] = true, true
			reasons = slices.Insert(reasons, 0, d)
		}
	}
	return reasons
}

func outermost(s *status.Status, r *status.Resource) *status.Resource {
	for r.Parent != status.NoRes {
		r = &s.Resources[r.Parent]
	}
	return r
}
