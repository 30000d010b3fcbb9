package health

import (
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/crm/view/explain"
)

// This file reports the resources that should run but run nowhere, or have no promoted instance. It runs the scheduler
// to learn whether the cluster will recover by itself, and if not, why.

// maxExplained limits how many stopped primitives are traced to a root cause. The rest are added to the first problem.
const maxExplained = 100

// schedule is a finder with the result of one scheduler run.
type schedule struct {
	*finder
	explain.Outages
	plan    *scheduler.Result
	targets []status.NodeID // the node on which each resource will run, by its index
	waits   []planner.Wait  // promotions that wait for another node
}

// schedule runs the scheduler on first use. A cluster in which everything runs never needs it.
func (c *finder) schedule() schedule {
	if c.cachedSchedule == nil {
		plan := planner.Make(c.s, scheduler.Options{PlanOnly: true})
		c.cachedSchedule = &schedule{c, explain.NewOutages(plan.Result), plan.Result, plan.Goes(), plan.Waits}
	}
	return *c.cachedSchedule
}

// findOutages adds one problem for each root cause. It begins with the primitives that have the most failures.
func (c *finder) findOutages() {
	missing := slices.DeleteFunc(c.unservedPrimitives(), func(prim *primitive) bool { return c.hasCriticalProblem(prim.name) })
	unpromoted := c.clonesWithoutPrimary()
	if len(missing) == 0 && len(unpromoted) == 0 {
		return
	}
	sched, first := c.schedule(), len(c.found)
	for _, clone := range unpromoted {
		sched.addNoPrimary(clone)
	}
	slices.SortStableFunc(missing, func(a, b *primitive) int { return len(c.failuresOf(b.name)) - len(c.failuresOf(a.name)) })
	for i, prim := range missing {
		if i >= maxExplained && len(c.found) > first {
			c.addAffected(first, prim.name)
		} else if !c.hasCriticalProblem(prim.name) {
			sched.findOutage(prim)
		}
	}
	c.nameDependents()
}

// nameDependents appends to the text of each outage which other services are down because of it.
func (c *finder) nameDependents() {
	for i := range c.found {
		p := &c.found[i]
		switch waiting := c.awaitFencing[i]; {
		case waiting != nil:
			p.Summary += "; " + namesWithVerb(c.index.NamesOf(waiting), "is", "are") + " down"
			p.Cause = sentences(p.Cause, listNames(c.captions(waiting))+" cannot start until the node is known to be off")
		case p.Kind != problem.Unfenced && len(p.Resources) > 1:
			if others := c.index.NamesOf(p.Resources)[1:]; len(others) > 0 {
				p.Summary += "; " + namesWithVerb(others, "is", "are") + " down too"
			}
			p.Cause = sentences(p.Cause, c.describeAffected(*p))
		}
	}
}

// describeAffected lists what an outage takes down: the addresses and units or, if there are none, the IDs after the
// first. It returns "" if the summary already begins with the only service.
func (c *finder) describeAffected(p problem.Problem) string {
	switch names, captions := c.index.NamesOf(p.Resources), c.captions(p.Resources); {
	case slices.Equal(captions, names):
		return namesWithVerb(p.Resources[1:], "is", "are") + " down too"
	case len(names) == 1 && strings.HasPrefix(p.Summary, names[0]+" "):
		return ""
	default:
		return "This affects " + listNames(captions)
	}
}

// addAffected adds a primitive to the resources of the problem found[at].
func (c *finder) addAffected(at int, name string) {
	if p := &c.found[at]; !slices.Contains(p.Resources, name) {
		p.Resources = append(p.Resources, name)
		if p.Kind == problem.Unfenced {
			c.awaitFencing[at] = append(c.awaitFencing[at], name)
		}
	}
}

// findOutage reports why a primitive does not run. It follows the dependencies to the root cause r: if a web server
// waits for a failed file system, r is the file system. If r has a problem already, prim is added to it.
func (sched schedule) findOutage(prim *primitive) {
	r := sched.representative(prim)
	starts := slices.ContainsFunc(prim.instances, func(r *status.Resource) bool { return sched.targets[r.Index] != status.NoNode })
	if !starts {
		r = &sched.s.Resources[sched.First(r.Index)]
	}
	failed, rootCause := sched.failuresOf(r.BaseID), r
	r = sched.leaves(r)[0] // the root cause may be a whole group or clone: name its first primitive
	isPlaced := sched.plan.Placement.Node[rootCause.Index] != status.NoNode
	needsFencingFirst := r.NeedsFencing && sched.s.Options.Fencing && !r.IsActive()
	awaitsFencing := isPlaced && !r.StartPending && (failed == nil || needsFencingFirst)
	sameCause := func(p problem.Problem) bool {
		isAboutRoot := p.Subject == rootCause.BaseID && p.Kind != problem.NodeOffline
		listsRoot := p.Severity == problem.Critical && slices.Contains(p.Resources, r.BaseID)
		return p.Kind == problem.Unfenced && awaitsFencing || isAboutRoot || listsRoot
	}
	if at := slices.IndexFunc(sched.found, sameCause); at >= 0 {
		sched.addAffected(at, prim.name)
		return
	}
	p := problem.Problem{Kind: problem.Down, Subject: r.BaseID, Severity: problem.Critical, Handling: problem.NeedsPerson,
		Summary: sched.index.Title(r.BaseID) + " is down", Resources: []string{r.BaseID}, Nodes: sched.nodesOf(failed),
		Command: "crm explain " + r.BaseID, Remedy: "%s shows what to change so that the resource can start."}
	switch bans := sched.bans(failed); {
	case starts && sched.startsDespite(prim, bans): // a retry: keep the same problem open between attempts
		p.Summary += ": " + sched.summarize(bans)
		p.Cause = sched.describeAll(failed)
		sched.addRetryAdvice(&p, bans)
	case starts:
		markRecovering(&p)
		p.Summary += ", and is being started"
		p.Cause = sched.describeAll(failed)
	case sched.LacksTicket(r.Index): // stopped on purpose: this site does not hold the resource's ticket
		return
	case sched.s.IsDisabled(r.Index) && r.BaseID != prim.name:
		p.Severity, p.Handling, p.Summary = problem.Warning, problem.Deliberate, sched.index.Title(r.BaseID)+" was stopped, and other resources depend on it"
		p.Fix = problem.Fix{Action: problem.Start, Target: sched.outermostDisabled(r)}
		p.Remedy = "%s starts them all."
	case r.FenceDevice && failed == nil && sched.Awaits(r.Index) != nil:
		p.Handling, p.Remedy, p.Command = problem.Deliberate, "", ""
		p.Summary = r.BaseID + " is not running anywhere"
		p.Cause = sentences("The device will start again when "+namesWithVerb(sched.Awaits(r.Index), "is", "are")+" back", "None of the online nodes is allowed to run it")
	default:
		failed = sched.explainNoStart(&p, r, failed)
	}
	if starts {
		sched.adviseOnLongStart(&p, prim)
	}
	if p.Handling == problem.NeedsPerson || p.Handling == problem.Retrying {
		sched.adviseOnStandby(&p, r)
	}
	if r.FenceDevice {
		p.Severity, p.Summary = problem.Warning, "The fence device "+p.Summary
	}
	at := slices.IndexFunc(sched.found, func(q problem.Problem) bool { // merge equal causes, such as "is being started"
		return failed == nil && q.Kind == p.Kind && q.Cause == p.Cause && q.Severity == p.Severity && p.Handling != problem.Deliberate
	})
	if at < 0 {
		at = len(sched.found)
		sched.add(p)
	}
	sched.addAffected(at, r.BaseID)
	sched.addAffected(at, prim.name)
}

// startsDespite reports whether a service is about to be retried on a node from which it was banned.
func (sched schedule) startsDespite(prim *primitive, bans []status.Failure) bool {
	return slices.ContainsFunc(bans, func(f status.Failure) bool {
		return slices.ContainsFunc(prim.instances, func(r *status.Resource) bool { return sched.targets[r.Index] == f.Node })
	})
}

// explainNoStart writes into p why a resource cannot start. It returns the failures if they are the reason, and nil otherwise.
func (sched schedule) explainNoStart(p *problem.Problem, r *status.Resource, failed []status.Failure) []status.Failure {
	causes, failures := sched.Causes(r.Index)
	others := slices.DeleteFunc(slices.Clone(causes), func(cause string) bool { return failed != nil && slices.Contains(failures, cause) })
	p.Cause = sentence(strings.ReplaceAll(strings.Join(others, "; "), ".; ", "; "))
	onlyOthers := len(causes) > 0 && len(others) == len(causes) // none of the causes is a failure
	if sched.explainMissingPreparedNode(p, r) {
		return nil
	}
	if failed == nil || onlyOthers {
		p.Summary += ": it cannot start on any node"
		return nil
	}
	p.Summary += ": " + sched.summarize(failed)
	p.Cause = sentences(sched.describeAll(failed), p.Cause)
	sched.addRetryAdvice(p, sched.bans(failed))
	return failed
}

// outermostDisabled returns the ID of the outermost stopped group or clone around r, or r's own.
func (c *finder) outermostDisabled(r *status.Resource) string {
	for r.Parent != status.NoRes && disabled(&c.s.Resources[r.Parent]) {
		r = &c.s.Resources[r.Parent]
	}
	return r.BaseID
}

// leaves returns the primitives in a resource; the resource itself if it has no members.
func (c *finder) leaves(r *status.Resource) (all []*status.Resource) {
	if len(r.Children) == 0 {
		return []*status.Resource{r}
	}
	for _, child := range r.Children {
		all = append(all, c.leaves(&c.s.Resources[child])...)
	}
	return all
}

// clonesWithoutPrimary returns the promotable clones that run and should have a promoted instance, but have none.
func (c *finder) clonesWithoutPrimary() (clones []*status.Resource) {
	for _, id := range c.s.Listing {
		clone := &c.s.Resources[id]
		if clone.Clone == nil || clone.Clone.PromotedMax == 0 {
			continue
		}
		parts := c.leaves(clone)
		runs := func(r *status.Resource) bool { return c.isServing(r) && c.shouldRun(r) && !c.s.IsDisabled(r.Index) }
		promotedOrReported := func(r *status.Resource) bool {
			return r.Role == status.RolePromoted && !r.Failed || c.hasCriticalProblem(r.BaseID)
		}
		if slices.ContainsFunc(parts, runs) && !slices.ContainsFunc(parts, promotedOrReported) {
			clones = append(clones, clone)
		}
	}
	return clones
}

// scoreGracePeriod is how long an agent may take after a start or a failover to report that its instance can be promoted.
const scoreGracePeriod = 30 * time.Second

// addNoPrimary reports a clone without a promoted instance; as recovering if an instance has just started or will be promoted.
func (sched schedule) addNoPrimary(clone *status.Resource) {
	parts := sched.leaves(clone)
	name := parts[0].BaseID
	p := problem.Problem{Kind: problem.NoPrimary, Subject: clone.ID, Severity: problem.Critical, Handling: problem.NeedsPerson,
		Summary: sched.index.Title(clone.ID) + " has no promoted instance", Resources: []string{name},
		Cause:   sentences(sched.describeAll(sched.failuresOf(name)), strings.Join(sched.Unpromoted(clone.Index), "; ")),
		Command: "crm explain " + clone.ID, Remedy: "%s shows why each instance cannot be promoted."}
	maySoonBePromoted := func(r *status.Resource) bool {
		fresh := r.IsActive() && sched.isRecent(sched.lastOperation(r, r.Active[0]).Changed(), scoreGracePeriod)
		return fresh || sched.plan.Placement.Role[r.Index] == status.RolePromoted
	}
	if slices.ContainsFunc(parts, maySoonBePromoted) {
		p.Handling = problem.Recovering
	}
	if p.Handling == problem.NeedsPerson && sched.bans(sched.failuresOf(name)) != nil {
		p.Fix, p.Remedy = cleanupFix(name), sentences(fixAndClean, strings.Replace(p.Remedy, "%s", `"`+p.Command+`"`, 1))
	}
	sched.explainWait(&p, clone)
	sched.add(p)
}
