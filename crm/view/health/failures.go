package health

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/crm/view/lists"
	"systole/resources"
)

// This file reports failed operations: those that block a resource, that keep recurring, or that have not healed.

const fixAndClean = "Fix the cause, then run %s."

func cleanupFix(resource string) problem.Fix {
	return problem.Fix{Action: problem.Cleanup, Target: resource}
}

// markRecovering marks a problem as one that the cluster is about to solve, and removes its advice.
func markRecovering(p *problem.Problem) {
	p.Handling = problem.Recovering
	p.Remedy = ""
	p.Command = ""
	p.Fix = problem.Fix{}
}

// findBlocked reports the resources that the cluster cannot recover: they have failed, or are active on several nodes.
func (c *finder) findBlocked() {
	for _, prim := range c.primitives {
		i := slices.IndexFunc(prim.instances, func(r *status.Resource) bool {
			current := !c.cutOff || slices.ContainsFunc(r.Active, c.isCurrent) // ignore outdated data about other nodes
			return current && r.Blocked && (r.Failed || len(r.Active) > 1)
		})
		if i < 0 {
			continue
		}
		p := problem.Problem{Kind: problem.Blocked, Subject: prim.name, Severity: problem.Critical, Handling: problem.NeedsPerson,
			Resources: []string{prim.name}, Fix: cleanupFix(prim.name), Cause: c.describeAll(c.failuresOf(prim.name))}
		for _, n := range prim.instances[i].Active {
			p.Nodes = append(p.Nodes, c.s.NameOf(n))
		}
		p.Summary = c.titleOf(prim) + " is blocked on " + listNames(p.Nodes)
		name := c.index.UnitOrID(prim.name)
		effect := name + " may still be active on " + listNames(p.Nodes) + ", so the cluster does not start it elsewhere"
		if promoted := c.mayBePromoted(prim.name, p.Nodes); promoted != nil {
			effect = name + " may still be promoted on " + listNames(promoted) + ", so the cluster promotes no other instance"
		}
		p.Cause = sentences(cmp.Or(p.Cause, name+" was found active on more than one node"), effect)
		p.Remedy = "Stop the resource by hand or fix the cause, then run %s."
		c.add(p)
	}
}

// findUnstoppedOrphans reports deleted resources that keep running, because the cluster stops nothing while it lacks a
// fence device.
func (c *finder) findUnstoppedOrphans() {
	if !c.s.LacksFencing() {
		return
	}
	var names []string
	for _, prim := range c.primitives {
		if !slices.ContainsFunc(prim.instances, func(r *status.Resource) bool { return !r.Orphan || !r.Managed }) {
			names = append(names, prim.name)
		}
	}
	if names != nil {
		c.add(problem.Problem{Kind: problem.Blocked, Severity: problem.Warning, Handling: problem.NeedsPerson, Resources: names,
			Summary: namesWithVerb(names, "has been deleted but is", "have been deleted but are") + " still running",
			Cause:   "The cluster does not stop any resources while stonith-enabled is true and there is no fence device",
			Command: "crm configure property stonith-enabled=false", Remedy: "Configure a fence device, or run %s."})
	}
}

// A resource that has failed loopCount times, the last time within loopWindow, is taken to fail again after each recovery.
const (
	loopCount  = 5
	loopWindow = 15 * time.Second
)

// findRestartLoops reports the resources that fail again after every recovery, even if they happen to run right now.
func (c *finder) findRestartLoops() {
	for _, prim := range c.primitives {
		failed := c.failuresOf(prim.name)
		count, last := c.failCount(failed)
		often := count >= loopCount && c.isRecent(last, loopWindow)
		if !often || c.hasCriticalProblem(prim.name) || !slices.ContainsFunc(prim.instances, c.shouldRun) {
			continue
		}
		onlyMonitors := !slices.ContainsFunc(failed, func(f status.Failure) bool { return command.ReadOperation(f.Op).Interval() == 0 })
		if onlyMonitors && c.recentFailures(failed) < recurringCount { // the count has grown over a long time
			continue
		}
		c.add(problem.Problem{Kind: problem.Down, Subject: prim.name, Severity: problem.Critical, Handling: problem.Retrying,
			Summary: c.titleOf(prim) + " keeps failing", Cause: sentences(c.describeAll(failed), fmt.Sprintf("%s has failed %d times", c.index.UnitOrID(prim.name), count)),
			Resources: []string{prim.name}, Nodes: c.nodesOf(failed), Fix: cleanupFix(prim.name), Remedy: fixAndClean})
	}
}

// failCount returns how often and when last a resource has failed, on the nodes that are below migration-threshold.
func (c *finder) failCount(failed []status.Failure) (count int32, last time.Time) {
	counted := map[status.NodeID]bool{}
	for _, f := range failed {
		n, at := c.ev.FailCount(f.Res, f.Node, true, false, nil)
		if counted[f.Node] || n >= c.s.Resources[f.Res].MigrationThreshold {
			continue
		}
		counted[f.Node] = true
		count += n
		if at.After(last) {
			last = at
		}
	}
	return count, last
}

// findFailures reports the failures that still have an effect or keep recurring, unless an outage already names them.
func (c *finder) findFailures() {
	for _, prim := range c.primitives {
		failed := slices.DeleteFunc(c.failuresOf(prim.name), func(f status.Failure) bool { return c.s.Nodes[f.Node].Unclean })
		if len(failed) == 0 || c.causesOutage(prim.name) {
			continue
		}
		p := problem.Problem{Kind: problem.Failed, Subject: prim.name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Resources: []string{prim.name}, Nodes: c.nodesOf(failed), Cause: c.describeAll(failed), Fix: cleanupFix(prim.name), Remedy: fixAndClean}
		p.Summary = c.titleOf(prim) + " has failed on " + listNames(p.Nodes)
		mustRun := slices.ContainsFunc(prim.instances, c.shouldRun)
		action, failedAttempts := c.failedTakeover(prim, failed)
		switch bans := c.bans(failed); { // bans are the failures that keep the resource off their node
		case !c.nextRetry(bans).IsZero(): // banned, but the cluster will try again
			p.Nodes = c.nodesOf(bans)
			p.Summary = c.titleOf(prim) + " has failed on " + listNames(p.Nodes)
			c.addRetryAdvice(&p, bans)
		case bans != nil:
			p.Nodes = c.nodesOf(bans)
			p.Summary = c.titleOf(prim) + " has failed on " + listNames(p.Nodes) + " and cannot run there"
			p.Cause = sentences(p.Cause, c.describeBans(bans))
			c.softenIfBansExpire(&p, bans)
			if c.adviseRebuild(&p, bans) {
				p.Cause = c.describeAll(bans)
			}
		case c.recentFailures(failed) >= recurringCount:
			p.Summary = c.titleOf(prim) + " keeps failing on " + listNames(p.Nodes)
			p.Cause = sentences(p.Cause, fmt.Sprintf("Counting all causes, %s has failed %d times in the last hour", c.index.UnitOrID(prim.name), c.recentFailures(failed)))
		case failedAttempts != nil: // not banned, but a failover to that node would probably fail again
			p.Nodes = c.nodesOf(failedAttempts)
			p.Summary = fmt.Sprintf("%s may not be able to fail over: its last %s failed on %s", c.titleOf(prim), action, listNames(p.Nodes))
			c.softenIfBansExpire(&p, failedAttempts)
		case !c.unrecovered(failed): // the failure has healed
			continue
		case mustRun: // the cluster is about to restart it
			markRecovering(&p)
		}
		if !mustRun && c.servingNodes(prim) == nil { // an administrator has stopped or unmanaged it since it failed
			p.Kind = problem.Down
			p.Handling = problem.Deliberate
			p.Cause = sentences(p.Cause, c.index.UnitOrID(prim.name)+" is stopped or unmanaged, so the cluster does not recover it")
			if r := prim.instances[0]; disabled(r) {
				p.Summary = c.titleOf(prim) + " is down: it was disabled after it had failed on " + listNames(p.Nodes)
				p.Remedy = sentences(p.Remedy, `To start it again, run "crm resource start `+c.outermostDisabled(r)+`"`)
			}
		}
		c.add(p)
	}
}

// causesOutage reports whether a resource is the root cause of an outage that has been reported already.
func (c *finder) causesOutage(name string) bool {
	return slices.ContainsFunc(c.found, func(p problem.Problem) bool {
		outage := p.Kind == problem.Down || p.Kind == problem.Blocked || p.Kind == problem.NoPrimary
		return outage && p.Resources[0] == name
	})
}

// unrecovered reports whether a resource is still in the state in which one of these failures has left it.
func (c *finder) unrecovered(failed []status.Failure) bool {
	return slices.ContainsFunc(failed, func(f status.Failure) bool {
		r := &c.s.Resources[f.Res]
		return r.Failed && r.ActiveOn(f.Node)
	})
}

// whatFailed is a failure in a few words, for a headline.
func whatFailed(f status.Failure) string {
	switch op := command.ReadOperation(f.Op); {
	case op.Status() == resources.StatusTimeout:
		return fmt.Sprintf("its %s timed out", op.Action())
	case op.Action() == resources.ActionMonitor && op.Code() == resources.NotRunning:
		return "it stopped unexpectedly"
	default:
		return fmt.Sprintf("its %s failed", op.Action())
	}
}

// summarize describes the first failure with all nodes that have the same one: "its start failed on a and b".
func (c *finder) summarize(failed []status.Failure) string {
	alike := lists.Filter(failed, func(f status.Failure) bool { return whatFailed(f) == whatFailed(failed[0]) })
	return whatFailed(failed[0]) + " on " + listNames(c.nodesOf(alike))
}

// failuresOf returns the recorded failures of a primitive, except for ignored, degraded and possibly outdated ones.
func (c *finder) failuresOf(name string) []status.Failure {
	return lists.Filter(c.s.Failures, func(f status.Failure) bool {
		r := &c.s.Resources[f.Res]
		return r.BaseID == name && c.isCurrent(f.Node) && !r.FailureIgnored && !command.ReadOperation(f.Op).Degraded()
	})
}

func (c *finder) nodesOf(failed []status.Failure) (nodes []string) {
	for _, f := range failed {
		nodes = append(nodes, c.s.NameOf(f.Node))
	}
	return sortedNodes(nodes)
}

// timesAndPids matches the parts of a log message that differ between nodes: "03:14:15.92", "[pid 653]", "[653]", "653#653".
var timesAndPids = regexp.MustCompile(`\d\d:\d\d:\d\d(\.\d+)?|\b(pid|tid|PID)\W\d+|\[\d+\]|\d+#\d+`)

// describeAll describes failures in sentences. It merges those that differ only in the node, and quotes a unit's log once.
func (c *finder) describeAll(failed []status.Failure) string {
	var texts, quoted []string
	normalized := func(f status.Failure) string { return timesAndPids.ReplaceAllString(c.describe(f, ""), "") }
	for i, f := range failed {
		isAlike := func(g status.Failure) bool { return normalized(g) == normalized(f) }
		if slices.ContainsFunc(failed[:i], isAlike) {
			continue
		}
		alike := lists.Filter(failed, isAlike)
		text, log := c.describe(f, listNames(c.nodesOf(alike))), logOf(f)
		plain := timesAndPids.ReplaceAllString(log, "")
		if log != "" && slices.Contains(quoted, plain) {
			text = strings.TrimSuffix(text, ": "+log) + ", with the same messages"
		}
		texts, quoted = append(texts, text), append(quoted, plain)
	}
	return sentences(texts...)
}

// logOf returns what the reason of a unit's failure quotes from its log; "" for other failures.
func logOf(f status.Failure) string {
	reason := command.ReadOperation(f.Op).Reason()
	if _, log, _ := strings.Cut(reason, ": "); strings.HasPrefix(reason, "unit ") {
		return log
	}
	return ""
}

// describe describes how an operation has failed on some nodes, with the agent's own words.
func (c *finder) describe(f status.Failure, nodes string) string {
	op, name := command.ReadOperation(f.Op), c.index.UnitOrID(c.s.Resources[f.Res].BaseID)
	text := fmt.Sprintf("The %s of %s failed on %s", op.Action(), name, nodes)
	switch {
	case op.Status() == resources.StatusTimeout:
		text = fmt.Sprintf("The %s of %s timed out on %s", op.Action(), name, nodes)
	case op.Action() == resources.ActionMonitor && op.Code() == resources.NotRunning:
		text = fmt.Sprintf("The monitor found %s stopped on %s", name, nodes)
	case op.Reason() == "":
		text += fmt.Sprintf(" with exit status %d", op.Code())
	}
	return strings.TrimSuffix(text+": "+op.Reason(), ": ")
}
