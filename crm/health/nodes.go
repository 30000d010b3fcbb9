package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/command"
	"systole/crm/pair"
	"systole/crm/problem"
	"systole/crm/status"
)

// This file finds the problems of nodes: no quorum, a pair that is apart, a node that is not fenced, a node that is offline.

const ridingOut = "If contact returns within ride-out, nobody is fenced and no database stops"

func (c *cluster) noQuorum() {
	p := problem.Problem{Kind: problem.NoQuorum, SeenBy: c.Node, Severity: problem.Critical, Handling: problem.NeedsPerson,
		Summary: "The cluster has no quorum", Nodes: c.Silent, Command: "crm cluster status",
		Remedy: "Bring back a majority of the nodes, or repair the network between them. If the nodes are permanently lost, %s shows what to do."}
	if c.Starting || c.RidingOut {
		p.Handling, p.Remedy = problem.Recovering, "Wait a few seconds, then check again with %s."
	}
	if c.Node == "" {
		c.add(p)
		return
	}
	why := "Quorum is lost: the nodes that are in contact with a DC do not form a majority"
	if c.Silent != nil {
		why = "Quorum is lost: there is no majority, because " + subject(c.Silent, "does", "do") + " not answer"
	}
	var runs []string
	for _, v := range c.services {
		if slices.Contains(c.places(v), c.Node) {
			runs = append(runs, v.name)
		} else if slices.ContainsFunc(v.instances, c.wanted) {
			p.Resources = append(p.Resources, v.name)
		}
	}
	here := c.Node + " has stopped everything, and will not start anything"
	if runs != nil {
		here = c.Node + " is still running " + some(runs) + ", but will not start anything"
	}
	p.Summary, p.Nodes = "Node "+c.Node+" has no quorum", append([]string{c.Node}, c.Silent...)
	p.Cause = sentences(why, here, "Resources on other nodes are shown in their last known state")
	if c.Starting {
		p.Cause = "The daemon has only just started, and is still establishing quorum"
	}
	if c.RidingOut {
		p.Severity = problem.Warning
		p.Cause = ridingOut
	}
	c.add(p)
}

func (c *cluster) pairWaits() {
	r := c.Pair
	p := problem.Problem{Kind: problem.PairWaits, Subject: r.Peer, SeenBy: r.Node, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: fmt.Sprintf("Node %s has lost contact with its peer %s, and is waiting for proof that the peer is off", r.Node, r.Peer),
		Cause:   r.Sentence(), Nodes: []string{r.Node, r.Peer}, Command: "stonith_admin --confirm " + r.Peer}
	if r.Facts.RidingOut {
		p.Summary = fmt.Sprintf("Node %s has lost contact with its peer %s, and is waiting for it to return", r.Node, r.Peer)
		p.Handling, p.Command = problem.Recovering, ""
		p.Cause = ridingOut
		c.add(p)
		return
	}
	if r.Replaced() {
		p.Summary, p.Command = fmt.Sprintf("Node %s runs nothing, because %s has continued without it", r.Node, r.Peer), ""
	}
	for _, v := range c.services {
		if slices.ContainsFunc(v.instances, c.wanted) && !v.instances[0].FenceDevice && !c.servesOn(v, r.Node) {
			p.Resources = append(p.Resources, v.name)
		}
	}
	if p.Resources != nil {
		p.Severity, p.Cause = problem.Critical, sentences(p.Cause, subject(p.Resources, "is", "are")+" not served by "+r.Node)
	}
	switch {
	case r.Failure != "":
		p.Handling = problem.Retrying
	case c.Starting, r.ByItself():
		p.Handling = problem.Recovering
	}
	c.add(p)
}

// servesOn says whether a node alone provides a service: of a promotable clone it must have the promoted instance.
func (c *cluster) servesOn(v *service, node string) bool {
	return slices.ContainsFunc(v.instances, func(r *status.Resource) bool {
		return c.serving(r) && c.s.NameOf(r.Active[0]) == node && (r.Role == status.RolePromoted || !c.s.Resources[c.s.Top(r.Index)].Promotable)
	})
}

func (c *cluster) nodes() {
	for _, id := range c.s.NodesByName {
		switch n := &c.s.Nodes[id]; {
		case n.Kind != status.Member:
		case n.Unclean && c.s.Options.Fencing, (n.Unclean || n.Unproven) && len(n.Active) > 0:
			c.unfenced(n)
		case !n.Online:
			c.offline(n)
		}
	}
}

func (c *cluster) unfenced(n *status.Node) {
	p := problem.Problem{Kind: problem.Unfenced, Subject: n.Name, Severity: problem.Critical, Handling: problem.Recovering,
		Summary: "Node " + n.Name + " is being fenced", Nodes: []string{n.Name}, Command: "stonith_admin --confirm " + n.Name,
		Remedy: "Bring " + n.Name + " back, or make sure that it is off and run %s."}
	why, tried := "The node is lost", ""
	if n.Online {
		why = "The node must be fenced, because " + cmp.Or(c.failedStop(n), command.ReadRecord(n.State).Attribute(command.AttrTerminateFor), n.UncleanReason)
	}
	switch f := c.Fencings[n.Name]; {
	case f.Failures > 0:
		p.Handling, p.Summary = problem.Retrying, "Node "+n.Name+" cannot be fenced"
		p.Remedy = "Repair the fence device, or make sure that " + n.Name + " is off and run %s."
		tried = "Fencing has failed: " + f.Reason
		if f.GivenUp {
			p.Handling, tried = problem.NeedsPerson, fmt.Sprintf("Fencing was abandoned after %d attempts: %s", f.Failures, f.Reason)
		}
	case c.s.CanFence(n.Index):
		p.Remedy, p.Command = "", ""
	case !n.ProofBy.IsZero():
		p.Summary, tried = "Node "+n.Name+" is lost", "The node may still be stopping its resources, so the cluster waits until "+n.ProofBy.UTC().Format("15:04:05 UTC")
		p.Remedy = "To shorten the wait, make sure that " + n.Name + " is off and run %s."
	default:
		p.Handling, p.Summary, tried = problem.NeedsPerson, "Node "+n.Name+" cannot be fenced", "The cluster has no fence device in use"
	}
	for _, r := range n.Active {
		if name := c.s.Resources[r].BaseID; !slices.Contains(p.Resources, name) && !c.spare(r) {
			p.Resources = append(p.Resources, name)
		}
	}
	waits := ""
	if p.Resources != nil {
		waits = subject(p.Resources, "is", "are") + " blocked and cannot start elsewhere yet"
	}
	p.Cause = sentences(why, tried, waits)
	c.add(p)
}

// spare says whether a resource is an instance of a clone that nothing waits for, as other instances do the same work.
func (c *cluster) spare(id status.ResID) bool {
	r := &c.s.Resources[id]
	return r.Instance != "" && !r.Unique && r.Role != status.RolePromoted && slices.ContainsFunc(c.leaves(&c.s.Resources[c.s.Top(id)]), func(other *status.Resource) bool {
		return other != r && other.BaseID == r.BaseID && c.serving(other)
	})
}

// failedStop describes a stop that has failed on a node; "" if there is none.
func (c *cluster) failedStop(n *status.Node) string {
	for _, f := range c.s.Failures {
		if f.Node == n.Index && f.Op.Get("operation") == "stop" {
			return "the" + strings.TrimPrefix(c.describe(f, n.Name), "The")
		}
	}
	return ""
}

func (c *cluster) offline(n *status.Node) {
	p := problem.Problem{Kind: problem.NodeOffline, Subject: n.Name, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "Node " + n.Name + " is offline", Nodes: []string{n.Name}, Command: "crm history events --node " + n.Name,
		Remedy: "Start the node again; %s shows what happened to it."}
	why, left := "", "The cluster has less redundancy until the node is online"
	switch r := command.ReadRecord(n.State); {
	case !r.Seen || n.Pending:
		p.Handling, why = problem.Recovering, "The node has not joined the cluster yet"
	case slices.Contains(c.Departed, n.Name):
		p.Handling, why = problem.Deliberate, "It was shut down"
	case c.Now.Sub(r.Fenced.At) < time.Hour:
		why = "It was fenced at " + r.Fenced.At.UTC().Format("15:04:05 UTC") + ": " + r.Fenced.Cause
	}
	if c.Pair != nil && c.Pair.Shown() == pair.ShownAlone {
		p.Summary, left = p.Summary+", and "+c.Pair.Node+" is running alone", "There is no redundancy left: if "+c.Pair.Node+" fails too, all services go down"
	}
	p.Cause = sentences(why, left)
	c.add(p)
}
