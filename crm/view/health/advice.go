package health

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/command"
	"systole/crm/model"
	"systole/crm/problem"
	"systole/crm/status"
	"systole/resources"
)

// This file adds to a remedy: what agents advise, where to act, and how to correct a password.

// adviseRebuild replaces the advice to clean up if the agent of a banned database asks for a rebuild, which includes the cleanup.
func (c *finder) adviseRebuild(p *problem.Problem, bans []status.Failure) bool {
	for _, f := range bans {
		site := c.siteOf(f)
		op := command.ReadOperation(f.Op)
		if cmp.Or(op.Advice(), formerAdvice(op, site.Resource, site.Node)) == resources.AdviceRebuild {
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
func (o schedule) adviseOnStandby(p *problem.Problem, r *status.Resource) {
	nodes := o.InStandby(r.Index)
	if nodes == nil {
		return
	}
	p.Summary += "; " + namesWithVerb(nodes, "is", "are") + " in standby"
	p.Remedy = sentences(`If `+nodes[0]+` is ready for work, run "crm node online `+nodes[0]+`"`, p.Remedy)
	p.ActOn = cmp.Or(p.ActOn, soleName(slices.DeleteFunc(slices.Clone(p.Nodes), func(n string) bool { return slices.Contains(nodes, n) })))
}

// locateFault says on which node to repair what has failed. The files of a service with storage are on one node at most:
// elsewhere the same paths show something else.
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

// isOwnMount says whether a primitive mounts a file system on one node at a time.
func isOwnMount(r *status.Resource) bool {
	return r.Config != nil && r.Instance == "" && (r.Config.Type == "Filesystem" || strings.HasSuffix(r.Config.Type, ".mount"))
}

// passwordAdvice says how to correct the password of the fence device that a text names. It is "" if that has none.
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
