package health

import (
	"slices"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/control/activity"
	"systole/crm/control/controller"
	"systole/crm/control/planner"
	"systole/crm/planning/status"
)

// This file reports problems that arise because an instance may be running or promoted on a node whose state is
// unknown, for example one that is lost and not yet fenced. crm/control/activity works out what may run where.

// promotedInstances returns the instances that are, or may be, promoted.
func (c *finder) promotedInstances() []activity.Instance {
	if c.cachedPromoted == nil {
		c.cachedPromoted = new(activity.Read(c.s).Promoted())
	}
	return *c.cachedPromoted
}

// mayBePromoted returns those of the given nodes on which a primitive may be promoted.
func (c *finder) mayBePromoted(primitive string, among []string) (nodes []string) {
	for _, i := range c.promotedInstances() {
		if i.Resource.BaseID == primitive && slices.Contains(among, i.Node.Name) {
			nodes = append(nodes, i.Node.Name)
		}
	}
	return slices.Compact(nodes)
}

// explainWait rewrites p, the problem of a clone without a promoted instance, if the promotion is held back because the instance
// on another node may still be promoted.
func (sched schedule) explainWait(p *problem.Problem, clone *status.Resource) {
	waits := slices.Clone(sched.waits)
	promotes := slices.ContainsFunc(sched.leaves(clone), func(r *status.Resource) bool {
		return sched.plan.Placement.Role[r.Index] == status.RolePromoted
	})
	for _, instance := range sched.promotedInstances() {
		if instance.Node.Unproven || instance.Unprobed && promotes { // the scheduler itself waits for these
			waits = append(waits, planner.Wait{Instance: instance, Withheld: instance.Node.Unproven})
		}
	}
	i := slices.IndexFunc(waits, func(w planner.Wait) bool { return sched.s.Top(w.Resource.Index) == clone.Index })
	if i < 0 {
		return
	}
	w := waits[i]
	node, name := w.Node.Name, w.Resource.BaseID
	failures := sched.describeAll(sched.failuresOf(name))
	p.Nodes = []string{node}
	p.Cause = sentences(failures, w.String())
	markRecovering(p)
	switch {
	case !w.Node.Online:
		p.Cause = sentences(p.Cause, "The wait ends when "+node+" is back or is known to be off")
		if w.Withheld && w.Node.ProofBy.IsZero() {
			p.Handling = problem.NeedsPerson
			p.Fix = confirmFix(node)
			p.Remedy = "Bring " + node + " back, or make sure that it is off and run %s."
		}
	case w.Withheld: // waiting will not help: the other instance must be stopped by hand
		p.Handling = problem.NeedsPerson
		p.Fix = cleanupFix(name)
		p.Remedy = "Demote or stop " + name + " on " + node + " by hand or fix the cause, then run %s."
	case w.Unprobed:
		p.Cause = sentences(p.Cause, "The wait ends when the probe on "+node+" has answered or timed out")
	default:
		p.Cause = sentences(p.Cause, "The wait ends when the instance on "+node+" has stopped")
	}
}

// findSurplusPromoted reports the clones with more promoted instances than promoted-max, if on-fail=ignore keeps the
// cluster from repairing that.
func (c *finder) findSurplusPromoted() {
	for _, prim := range c.primitives {
		first := prim.instances[0]
		recovered := slices.ContainsFunc(prim.instances, func(r *status.Resource) bool { return r.Failed })
		ignored := slices.ContainsFunc(prim.instances, func(r *status.Resource) bool { return r.FailureIgnored })
		if !first.Promotable || first.Orphan || recovered || !ignored {
			continue
		}
		var nodes []string
		for _, i := range c.promotedInstances() {
			if i.Resource.BaseID == prim.name && i.Node.Online && !i.Unprobed {
				nodes = append(nodes, i.Node.Name)
			}
		}
		if clone := c.s.Resources[c.s.Top(first.Index)].Clone; clone != nil && len(nodes) > clone.PromotedMax {
			c.add(problem.Problem{Kind: problem.Blocked, Subject: prim.name, Severity: problem.Critical, Handling: problem.NeedsPerson,
				Summary: c.titleOf(prim) + " may be promoted on " + listNames(nodes), Cause: "The cluster does not demote it, because of on-fail=ignore",
				Resources: []string{prim.name}, Nodes: nodes, Fix: cleanupFix(prim.name), Remedy: "Demote the surplus instance by hand, then run %s."})
		}
	}
}

// findFencingStillNeeded reports the nodes with needs-fencing=false that run a resource which requires fencing anyway.
func (c *finder) findFencingStillNeeded() {
	for _, id := range c.s.NodesByName {
		n := &c.s.Nodes[id]
		if !n.Online || n.Unclean || controller.WantsFencing(n.Attributes) {
			continue
		}
		doc, err := cib.FromRoot(c.s.Source)
		if err != nil {
			return
		}
		names := controller.NeedsProofFor(doc, n.Name, c.Now)
		if names == nil {
			continue
		}
		p := problem.Problem{Kind: problem.NoFailover, Subject: controller.NeedsFencing + "/" + n.Name,
			Severity: problem.Warning, Handling: problem.NeedsPerson, Nodes: []string{n.Name}, Resources: names}
		p.Summary = "Node " + n.Name + " would need fencing despite needs-fencing=false, because it may run " + listNames(c.index.NamesOf(names))
		p.Cause = "If " + n.Name + " fails, " + listNames(names) + " cannot start elsewhere until the node is known to be off"
		if c.s.Options.Fencing {
			p.Cause = sentences(p.Cause, "No other resource that requires fencing is recovered before that either")
		}
		c.adviseLocation(&p, n, names[0])
		c.add(p)
	}
}

// adviseLocation adds the remedy: a location rule that keeps the primitive off nodes with needs-fencing=false, or a cleanup.
func (c *finder) adviseLocation(p *problem.Problem, n *status.Node, primitive string) {
	i := slices.IndexFunc(n.Active, func(id status.ResID) bool { return c.s.Resources[id].BaseID == primitive })
	if i < 0 || c.s.Resources[n.Active[i]].Orphan || c.s.Resources[n.Active[i]].Blocked {
		p.Fix = cleanupFix(primitive)
		p.Remedy = "Make sure that " + primitive + " is stopped on " + n.Name + ", then run %s."
		return
	}
	whole := c.s.Resources[c.s.Top(n.Active[i])].ID
	p.Command = "crm configure location " + whole + "-needs-fencing " + whole + " rule -inf: needs-fencing eq " +
		n.Attributes[controller.NeedsFencing]
	p.Remedy = "Run %s to keep " + whole + " off such nodes, or give " + n.Name + " a fence device and remove the attribute."
}
