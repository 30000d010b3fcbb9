package health

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"systole/crm/command"
	"systole/crm/problem"
	"systole/crm/status"
	"systole/resources"
)

// This file finds what agents have reported: failures that block a resource, and failures that are still on record.

const fixAndClean = "Fix the cause, then run %s."

func (c *cluster) blocked() {
	for _, v := range c.services {
		i := slices.IndexFunc(v.instances, func(r *status.Resource) bool { return r.Blocked && (r.Failed || len(r.Active) > 1) })
		if i < 0 {
			continue
		}
		p := problem.Problem{Kind: problem.Blocked, Subject: v.name, Severity: problem.Critical, Handling: problem.NeedsPerson,
			Resources: []string{v.name}, Command: "crm resource cleanup " + v.name, Cause: c.describeAll(c.failuresOf(v.name))}
		for _, n := range v.instances[i].Active {
			p.Nodes = append(p.Nodes, c.s.NameOf(n))
		}
		p.Summary = v.name + " is blocked on " + some(p.Nodes)
		p.Cause = sentences(cmp.Or(p.Cause, v.name+" was found active on more than one node"), v.name+" may still be active on "+some(p.Nodes)+", so the cluster does not start it elsewhere")
		p.Remedy = "Stop the resource by hand or fix the cause, then run %s."
		c.add(p)
	}
}

// leftOver are the deleted resources that the cluster does not stop, because it could not fence a node on which a stop fails.
func (c *cluster) leftOver() {
	if !c.s.LacksFencing() {
		return
	}
	var names []string
	for _, v := range c.services {
		if !slices.ContainsFunc(v.instances, func(r *status.Resource) bool { return !r.Orphan || !r.Managed }) {
			names = append(names, v.name)
		}
	}
	if names != nil {
		c.add(problem.Problem{Kind: problem.Blocked, Severity: problem.Warning, Handling: problem.NeedsPerson, Resources: names,
			Summary: subject(names, "has been deleted but is", "have been deleted but are") + " still running",
			Cause:   "The cluster does not stop any resources while stonith-enabled is true and there is no fence device",
			Command: "crm configure property stonith-enabled=false", Remedy: "Configure a fence device, or run %s."})
	}
}

// A resource that has failed loopCount times, the last time within loopWithin, is taken to fail again after each recovery.
const (
	loopCount  = 5
	loopWithin = 15 * time.Second
)

// loops are the resources that the cluster recovers over and over. That they run at this moment means nothing.
func (c *cluster) loops() {
	for _, v := range c.services {
		failed := c.failuresOf(v.name)
		if count, last := c.failCount(failed); count >= loopCount && c.Now.Sub(last) < loopWithin && !c.critical(v.name) && slices.ContainsFunc(v.instances, c.wanted) {
			c.add(problem.Problem{Kind: problem.Down, Subject: v.name, Severity: problem.Critical, Handling: problem.Retrying,
				Summary: v.name + " keeps failing", Cause: sentences(c.describeAll(failed), fmt.Sprintf("%s has failed %d times", v.name, count)),
				Resources: []string{v.name}, Nodes: c.nodesOf(failed), Command: "crm resource cleanup " + v.name, Remedy: fixAndClean})
		}
	}
}

// failCount is how often a service has failed, and when last, on the nodes that it may still use.
func (c *cluster) failCount(failed []status.Failure) (count int32, last time.Time) {
	counted := map[status.NodeID]bool{}
	for _, f := range failed {
		n, at := c.s.Evaluator().FailCount(f.Res, f.Node, true, false, nil)
		if !counted[f.Node] && n < c.s.Resources[f.Res].MigrationThreshold {
			if counted[f.Node], count = true, count+n; at.After(last) {
				last = at
			}
		}
	}
	return count, last
}

// failures are those that no graver problem has for its cause.
func (c *cluster) failures() {
	for _, v := range c.services {
		failed := c.failuresOf(v.name)
		if failed == nil || c.critical(v.name) || slices.ContainsFunc(c.found, func(p problem.Problem) bool { return p.Subject == v.name && p.Kind == problem.Down }) {
			continue
		}
		p := problem.Problem{Kind: problem.Failed, Subject: v.name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Resources: []string{v.name}, Nodes: c.nodesOf(failed), Command: "crm resource cleanup " + v.name, Remedy: fixAndClean}
		p.Summary, p.Cause = v.name+" has failed on "+some(p.Nodes), c.describeAll(failed)
		if v.instances[0].FailureTimeout > 0 {
			p.Handling = problem.Retrying
		}
		switch nodes := c.places(v); {
		case nodes != nil:
			p.Cause = sentences(p.Cause, v.name+" is running on "+some(nodes)+" now")
		case !slices.ContainsFunc(v.instances, c.wanted): // it stays the problem that it was before somebody took it in hand
			p.Kind, p.Handling, p.Cause = problem.Down, problem.Deliberate, sentences(p.Cause, v.name+" is stopped or unmanaged, so the cluster does not recover it")
		}
		for _, f := range failed {
			if n := &c.s.Nodes[f.Node]; n.StandbyOnFail && !strings.Contains(p.Cause, n.Name+" is in standby") {
				p.Cause = sentences(p.Cause, "Node "+n.Name+" is in standby until the failure is cleaned up (on-fail=standby)")
			}
		}
		c.add(p)
	}
}

// failuresOf returns the failed operations of a service that are on record and count.
func (c *cluster) failuresOf(name string) (all []status.Failure) {
	for _, f := range c.s.Failures {
		if r := &c.s.Resources[f.Res]; r.BaseID == name && !r.FailureIgnored && !isDegraded(command.ReadOperation(f.Op)) {
			all = append(all, f)
		}
	}
	return all
}

func (c *cluster) nodesOf(failed []status.Failure) (nodes []string) {
	for _, f := range failed {
		nodes = append(nodes, c.s.NameOf(f.Node))
	}
	slices.SortFunc(nodes, status.CompareNames)
	return slices.Compact(nodes)
}

// timesAndPids are what makes the same message of a server differ from node to node: "03:14:15.92", "[pid 653]", "[653]", "653#653".
var timesAndPids = regexp.MustCompile(`\d\d:\d\d:\d\d(\.\d+)?|\b(pid|tid|PID)\W\d+|\[\d+\]|\d+#\d+`)

// describeAll describes failures; those that differ only in the node, together.
func (c *cluster) describeAll(failed []status.Failure) string {
	var texts []string
	gist := func(f status.Failure) string { return timesAndPids.ReplaceAllString(c.describe(f, ""), "") }
	for _, f := range failed {
		alike := slices.DeleteFunc(slices.Clone(failed), func(g status.Failure) bool { return gist(g) != gist(f) })
		if text := c.describe(alike[0], some(c.nodesOf(alike))); !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return sentences(texts...)
}

// describe says how an operation has failed on some nodes, with the agent's own words.
func (c *cluster) describe(f status.Failure, nodes string) string {
	op, name := command.ReadOperation(f.Op), c.s.Resources[f.Res].BaseID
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

func isDegraded(op command.Operation) bool { return op.Code() != op.Code().Plain() }
