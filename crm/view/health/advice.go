package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api/problem"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/crm/view/lists"
	"systole/resources"
)

// This file adds advice to a problem's remedy: what the agent recommends, on which node to act, and what to run.

// adviseRebuild changes p's remedy from a cleanup to a rebuild if a failed database's agent asks for that. It returns true if so.
func (c *finder) adviseRebuild(p *problem.Problem, bans []status.Failure) bool {
	for _, f := range bans {
		site := c.siteOf(f)
		op := command.ReadOperation(f.Op)
		// Agents up to release 1.2 gave this advice only as text, and their records outlast an upgrade.
		inOldText := strings.Contains(op.Reason(), fmt.Sprintf(`"crm database rebuild %s %s"`, site.Resource, site.Node))
		if op.Advice() == resources.AdviceRebuild || op.Advice() == "" && inOldText {
			p.Handling = problem.NeedsPerson
			p.Fix = problem.Fix{}
			p.Command = "crm database rebuild " + site.Resource + " " + site.Node
			p.Remedy = "Run %s, which keeps the old files."
			return true
		}
	}
	return false
}

// adviseOnStandby names the nodes that could end an outage if they were not in standby.
func (sched schedule) adviseOnStandby(p *problem.Problem, r *status.Resource) {
	nodes := sched.InStandby(r.Index)
	if nodes == nil {
		return
	}
	p.Summary += "; " + namesWithVerb(nodes, "is", "are") + " in standby"
	p.Remedy = sentences(`If `+nodes[0]+` is ready for work, run "crm node online `+nodes[0]+`"`, p.Remedy)
	others := lists.Filter(p.Nodes, func(n string) bool { return !slices.Contains(nodes, n) })
	p.ActOn = cmp.Or(p.ActOn, soleName(others))
}

// locateFault adds to a problem the node on which to repair the failure. For a service with its own storage that is the
// node that has it mounted, because elsewhere the same paths show other files.
func (c *finder) locateFault(p *problem.Problem) {
	p.ActOn = cmp.Or(p.ActOn, soleName(p.Nodes))
	failed := c.primitive(p.Fix.Target)
	if len(failed.instances) > 0 && failed.instances[0].FenceDevice {
		p.Remedy = sentences(p.Remedy, c.passwordAdvice(failed.name))
		return
	}
	v, _ := c.index.Of(failed.name)
	mounts := slices.DeleteFunc(v.Primitives(), func(r *status.Resource) bool { return !isOwnMount(r) })
	mountFailed := slices.ContainsFunc(mounts, func(r *status.Resource) bool { return r.BaseID == failed.name })
	if p.Kind != problem.Down || len(mounts) == 0 || mountFailed {
		return
	}
	switch node := soleName(c.servingNodes(c.primitive(mounts[0].BaseID))); {
	case node != "":
		p.ActOn, p.Remedy = node, sentences("The files of "+v.Name+" are on "+node+" now", p.Remedy)
	case !c.cutOff && !slices.ContainsFunc(mounts, (*status.Resource).IsActive):
		p.Remedy = sentences("The files of "+v.Name+" are mounted on no node now", p.Remedy)
	}
}

// isOwnMount reports whether a primitive mounts a file system on one node at a time.
func isOwnMount(r *status.Resource) bool {
	return r.Config != nil && r.Instance == "" && (r.Config.Type == "Filesystem" || strings.HasSuffix(r.Config.Type, ".mount"))
}

// passwordAdvice says how to correct the password of the fence device named in text; "" if no device with a password is named.
func (c *finder) passwordAdvice(text string) string {
	advice := "If the login fails, correct the password"
	if strings.Contains(text, "Unable to obtain correct plug status") || strings.Contains(text, "Unable to connect/login") {
		advice = "The error of the fence agent means that the password is wrong, or that the device does not answer. Correct the password"
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(` :;,()"`, r) })
	for _, r := range c.ev.View.Resources() {
		if r.Kind != model.Primitive || r.Agent().Class != resources.ClassStonith || !slices.Contains(words, r.ID) {
			continue
		}
		for _, name := range []string{"password", "passwd"} {
			if _, has := c.ev.View.Params(r, nil)[name]; has {
				return advice + ` with "crm resource secret set ` + r.ID + " " + name + `".`
			}
		}
	}
	return ""
}

// adviseOnLongStart explains how to end a start whose timeout was extended. Only a person can judge its progress.
func (c *finder) adviseOnLongStart(p *problem.Problem, v *primitive) {
	i := slices.IndexFunc(v.instances, func(r *status.Resource) bool { return r.Progress != "" && r.IsActive() })
	if i < 0 {
		return
	}
	r := v.instances[i]
	standby := `"crm node standby ` + c.s.NameOf(r.Active[0]) + `"`
	p.Cause = sentences(p.Cause, "The start is "+r.Progress)
	p.Fix = problem.Fix{}
	p.Command = "crm resource stop " + r.BaseID
	p.Remedy = "If the start is stuck, run %s, or " + standby + " to move everything off that node. " +
		"Either ends the start in about a minute; a move of the resource does not."
}
