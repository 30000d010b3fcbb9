package health

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/catalog"
	"systole/crm/control/pair"
	"systole/crm/options"
	"systole/crm/problem"
	"systole/crm/status"
)

// This file finds the nodes without data that have a vote and should have none, and describes the pair to an auxiliary.

func (c *cluster) votes() {
	doc, err := cib.FromRoot(c.s.Source)
	if err != nil {
		return
	}
	spare, needed := pair.Dataless(c.s.Source, c.Now)
	if spare == nil {
		return
	}
	o, outdated := c.ev.View.Options(), command.Outdated(doc)
	_, chosen := o.Lookup("voting-nodes")
	switch {
	case !chosen && !needed && outdated == nil && slices.ContainsFunc(c.index.Services, catalog.Service.IsFarm):
		c.add(c.onActiveNode(votingFarm(spare)))
	case o.VotingNodes() == options.AllNodesVote:
	case needed && o.Fencing() && o.ReliesOnWatchdog():
		c.add(withoutEffect("Watchdog fencing needs three voters, so "+keep(spare), "crm cluster join --witness",
			"Add a witness with %s on another machine, or set voting-nodes=all."))
	case needed:
		c.add(withoutEffect("Every node has the attribute needs-fencing=false",
			"crm node attribute NODE delete needs-fencing", "Run %s for the nodes that have the data."))
	case c.Node == "" || len(c.Auxiliaries) > 0: // a file does not say what is in force
	case outdated != nil:
		c.add(withoutEffect(subject(outdated, "runs", "run")+" an earlier release, so "+keep(spare), "",
			"Upgrade Systole on "+some(outdated)+"."))
	default:
		c.awaitedForVotes(spare)
	}
}

func keep(spare []string) string { return subject(spare, "keeps its vote", "keep their votes") }

func (c *cluster) awaitedForVotes(spare []string) {
	var absent []string
	for _, id := range c.s.NodesByName {
		if n := &c.s.Nodes[id]; n.Kind == status.Member && !n.Online && !slices.Contains(spare, n.Name) {
			absent = append(absent, n.Name)
		}
	}
	if absent != nil {
		c.add(withoutEffect(keep(spare)+" while "+subject(absent, "is", "are")+" offline", "",
			"Bring "+some(absent)+" back."))
	}
}

func withoutEffect(cause, command, remedy string) problem.Problem {
	return problem.Problem{
		Kind: problem.Votes, Subject: "voting-nodes", Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "voting-nodes=data has no effect", Cause: cause, Command: command, Remedy: remedy,
	}
}

func votingFarm(spare []string) problem.Problem {
	return problem.Problem{
		Kind: problem.Votes, Subject: catalog.Lamp.Group(), Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "The farm depends on machines without data",
		Cause:   subject(spare, "has a vote", "have votes") + ", so the site stops when half of the voters are off",
		Command: catalog.Lamp.Command("--update"),
		Remedy:  "Run %s on the active machine.",
	}
}

// reportedServing says whether another node reports that it still provides a service while the pair is apart.
func (c *cluster) reportedServing(v *service) bool {
	return c.lastRanOn(v, func(node string) bool { return slices.Contains(c.Serving[node], v.name) })
}

func (c *cluster) isSilent(node string) bool { return slices.Contains(c.Silent, node) }

// lastRanOn says whether one of some nodes provided a service when the CIB was last current.
func (c *cluster) lastRanOn(v *service, isOne func(node string) bool) bool {
	counts := func(n status.NodeID) bool { return isOne(c.s.NameOf(n)) }
	return slices.ContainsFunc(v.instances, func(r *status.Resource) bool {
		provides := r.Role == status.RolePromoted || !c.s.Resources[c.s.Top(r.Index)].Promotable
		return provides && !r.Failed && slices.ContainsFunc(r.Active, counts)
	})
}

// pairIsApart is the problem of an auxiliary that has no DC. The machines of the pair announce theirs, so it does not.
func (c *cluster) pairIsApart() {
	machines := c.Unled
	p := problem.Problem{
		Kind: problem.PairWaits, Subject: machines[0], Severity: problem.Warning, Handling: problem.NeedsPerson,
		Nodes: machines, Summary: some(machines) + " have not agreed on a DC", Command: "crm health",
		Remedy: "Run %s on " + machines[0] + " and on " + machines[1] + ".",
		Cause: sentences(c.Node+" has no vote. It keeps its resources, but starts nothing and takes no changes",
			"Resources on other nodes are shown in their last known state"),
	}
	answering := slices.DeleteFunc(slices.Clone(machines), c.isSilent)
	if len(answering) == 1 {
		lost := c.Silent[0]
		p.Subject, p.Summary = lost, lost+" is not responding"
		p.ActOn = answering[0]
		p.Remedy = "Run %s on " + answering[0] + ". If that waits for you, make sure that " + lost +
			` is off, and run "` + confirm(lost).Command() + `" on ` + answering[0] + "."
	}
	anywhere := func(string) bool { return true }
	isAnswering := func(node string) bool { return slices.Contains(answering, node) }
	for _, v := range c.services {
		served := c.lastRanOn(v, isAnswering) || c.reportedServing(v)
		if c.lastRanOn(v, anywhere) && !served && !v.instances[0].FenceDevice {
			p.Resources = append(p.Resources, v.name)
		}
	}
	if p.Resources != nil {
		p.Severity = problem.Critical
		p.Summary = some(c.index.NamesOf(p.Resources)) + " may be down: " + p.Summary
	}
	c.add(p)
}
