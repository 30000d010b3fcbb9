package placement

import (
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// NodeExplanation lists what contributed to a resource's score on one node.
type NodeExplanation struct {
	Node string
	// Score is what the contributions came to; Considered is false for nodes the resource may not use at all.
	Score         int32
	Considered    bool
	Contributions []Wish
	Refusals      []string // why the resource cannot run on the node; empty if it can
	Against       []Reason // the same reasons, in a form for programs
}

// Explain returns one sentence on why a resource got its node, and the scores on each node in order of name. The placement
// must have been made with Options.Notes. For a group, clone or bundle the sentence is empty.
func (p *Placement) Explain(r status.ResID) (why string, nodes []NodeExplanation) {
	s, byNode := p.s, make([][]Wish, len(p.s.Nodes))
	for _, w := range p.Wishes {
		if w.Resource == r {
			byNode[w.Node] = append(byNode[w.Node], w)
		}
	}
	for _, n := range s.NodesByName {
		v := p.tables[r][n]
		if s.Nodes[n].Kind == status.Ping {
			continue
		}
		e := NodeExplanation{Node: s.Nodes[n].Name, Considered: v != absent, Contributions: byNode[n]}
		if e.Considered {
			e.Score = v
		}
		e.Against = refusals(&s.Nodes[n], &e)
		for _, refusal := range e.Against {
			if !slices.Contains(e.Refusals, refusal.Text) {
				e.Refusals = append(e.Refusals, refusal.Text)
			}
		}
		nodes = append(nodes, e)
	}
	return p.why(r, nodes), nodes
}

func (p *Placement) why(r status.ResID, nodes []NodeExplanation) string {
	s, rsc := p.s, &p.s.Resources[r]
	switch at := p.Node[r]; {
	case rsc.Kind != model.Primitive:
		return ""
	case rsc.Orphan:
		return "it is no longer configured"
	case !p.Managed(r) && at != status.NoNode:
		return "it is not managed, so it stays where it is"
	case !p.Managed(r):
		return "it is not managed, so it is not started"
	case s.Options.StopAll:
		return "all resources must stop (stop-all-resources)"
	case at != status.NoNode:
		return whyChosen(s.Nodes[at].Name, nodes)
	}
	var all []string
	for _, n := range nodes {
		reason := "ruled out by another factor"
		if len(n.Refusals) > 0 {
			reason = n.Refusals[0]
		}
		all = append(all, n.Node+": "+reason)
	}
	if all == nil {
		return "there are no nodes"
	}
	return "no node can run it: " + strings.Join(all, "; ")
}

func whyChosen(name string, nodes []NodeExplanation) string {
	best := nodes[slices.IndexFunc(nodes, func(n NodeExplanation) bool { return n.Node == name })].Score
	why := name + " has the highest score, " + score.Score(best).String()
	for _, n := range nodes {
		if n.Node != name && n.Considered && n.Score == best && len(n.Refusals) == 0 {
			return why + "; ties go to the node with the fewest resources, then to the node where the resource is active, then to the node whose name sorts first"
		}
	}
	return why
}

// refusals returns all reasons why a resource cannot run on n: the bans among e's contributions, and the node's state.
func refusals(n *status.Node, e *NodeExplanation) []Reason {
	var out []Reason
	add := func(applies bool, why Reason) {
		if applies && !slices.Contains(out, why) {
			out = append(out, why)
		}
	}
	add(!e.Considered, reason(NotOptedIn, "nothing allows the resource there"))
	for _, w := range e.Contributions {
		add(w.Score <= banned, w.Reason)
	}
	switch {
	case n.Unproven:
		add(true, reason(NodeUnavailable, "the node is lost, and there is no proof that it has stopped"))
	case n.Unclean:
		add(true, reason(NodeUnavailable, "the node is unclean"))
	case n.Shutdown:
		add(true, reason(NodeUnavailable, "the node is shutting down"))
	case !n.Online && !n.IsRemote():
		add(true, reason(NodeOffline, "the node is offline"))
	}
	add(n.Standby || n.StandbyOnFail, reason(NodeUnavailable, "the node is in standby"))
	add(n.Maintenance, reason(NodeUnavailable, "the node is in maintenance"))
	add(e.Considered && e.Score < 0 && len(out) == 0, reason(OtherReason, "the score is negative"))
	return out
}
