package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/forecast"
)

// This file watches the links: the network paths from this node to each address of another node. It reports broken links, and
// machines that are clones of a member. It also saves the addresses that the other nodes announce.

// LinkChange describes links that have failed (Broken) or recovered. Nodes are the peers at their far ends.
type LinkChange struct {
	Text   string
	Nodes  []string
	Broken bool
}

// linkDebounce is how long a link's new state must last to be reported. A starting node's links do not come up together.
const linkDebounce = 1500 * time.Millisecond

type linkKey struct{ node, addr string }

var faultTexts = map[transport.LinkState]string{
	transport.LinkDown:      "is down",
	transport.LinkNoUDP:     "does not carry UDP",
	transport.LinkNoTCP:     "does not carry TCP",
	transport.LinkSmallOnly: "loses large packets",
}

// works reports whether a link carries any traffic, even if only TCP or only UDP.
func works(l transport.Link) bool {
	return l.State != transport.LinkDown && l.State != transport.LinkUnknown
}

// linkStates returns the state of each link. It omits nodes without any working link, which are reported as lost instead.
func (s *Server) linkStates() map[linkKey]transport.LinkState {
	states := map[linkKey]transport.LinkState{}
	for _, node := range s.o.Network.Peers() {
		if links := s.o.Network.Peer(node).Links; slices.ContainsFunc(links, works) {
			for _, l := range links {
				states[linkKey{node, l.Addr}] = l.State
			}
		}
	}
	return states
}

// WatchLinks reports each link that breaks or works again, until ctx is done.
func (s *Server) WatchLinks(ctx context.Context, report func(LinkChange)) {
	broken := map[linkKey]transport.LinkState{}
	for {
		before := s.linkStates()
		if !wake.Sleep(ctx, linkDebounce) {
			return
		}
		now := s.linkStates()
		for _, change := range diffLinks(s.o.Dir.Identity().Node, broken, before, now) {
			report(change)
		}
		s.broken.Store(new(maps.Clone(broken)))
		s.saveAddresses(ctx)
		if maps.Equal(before, now) { // the states are stable, so sleep until something changes
			select {
			case <-s.o.Network.Changed():
			case <-time.After(maxReconcileInterval):
			case <-ctx.Done():
				return
			}
		}
	}
}

// diffLinks updates broken with the states that are the same in two samples, before and now. It returns at most two
// changes: one for all newly broken links, and one for all recovered links.
func diffLinks(self string, broken, before, now map[linkKey]transport.LinkState) (all []LinkChange) {
	failed, recovered := LinkChange{Broken: true}, LinkChange{}
	add := func(n *LinkChange, k linkKey, what string) {
		n.Text = strings.TrimSpace(fmt.Sprintf("%s The link from %s to %s at %s %s.", n.Text, self, k.node, k.addr, what))
		n.Nodes = slices.Compact(append(n.Nodes, k.node))
	}
	for _, k := range sortedLinks(now) {
		switch state := now[k]; {
		case state != before[k] || state == transport.LinkUnknown: // not stable yet
		case state != transport.LinkUp:
			if broken[k] == "" {
				add(&failed, k, faultTexts[state])
			}
			broken[k] = state
		case broken[k] != "":
			add(&recovered, k, "works again")
			delete(broken, k)
		}
	}
	return slices.DeleteFunc([]LinkChange{failed, recovered}, func(n LinkChange) bool { return n.Text == "" })
}

func sortedLinks(states map[linkKey]transport.LinkState) []linkKey {
	return slices.SortedFunc(maps.Keys(states), func(a, b linkKey) int { return strings.Compare(a.node+" "+a.addr, b.node+" "+b.addr) })
}

// saveAddresses stores the peers' addresses on disk, and makes the network forget nodes that were removed.
func (s *Server) saveAddresses(ctx context.Context) {
	members, err := s.knownMembers(ctx)
	dc, _ := s.o.Host.DC()
	addrs := Addresses{}
	for _, node := range s.o.Network.Peers() {
		_, member := find(members, node)
		_, revoked := s.o.Dir.Trust().Revoked[node]
		peer := s.o.Network.Peer(node)
		wasRemoved := !member && revoked && err == nil && dc != "" // without a DC, the member list may be stale
		if wasRemoved && !slices.ContainsFunc(peer.Links, func(l transport.Link) bool { return l.State == transport.LinkUp }) {
			s.o.Network.Forget(node)
			continue
		}
		for _, l := range peer.Links {
			addrs[node] = append(addrs[node], l.Addr)
		}
	}
	if err := s.o.Dir.setAddresses(addrs); err != nil {
		s.o.Log.Debug("the addresses of the other nodes could not be saved", "err", err) // the next poll tries again
	}
}

// LinkProblems returns one problem for all broken links from this node; none if they all work.
func (s *Server) LinkProblems() []problem.Problem {
	warnings, nodes := s.brokenLinks()
	if warnings == nil {
		return nil
	}
	self := s.o.Dir.Identity().Node
	subject := ""
	if slices.Contains(slices.Collect(maps.Values(s.linkStates())), transport.LinkSmallOnly) { // the clients' pages would be lost too
		subject = forecast.PacketSizeSubject
	}
	return []problem.Problem{{Kind: problem.Link, Subject: subject, SeenBy: self, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "A cluster link on node " + self + " is broken", Cause: strings.Join(warnings, " "), Command: "crm cluster link list", Nodes: append(nodes, self)}}
}

// brokenLinks returns a sentence for each broken link, and the nodes at their far ends.
func (s *Server) brokenLinks() (warnings, nodes []string) {
	broken := s.broken.Load()
	if broken == nil || len(*broken) == 0 {
		return nil, nil
	}
	self, now := s.o.Dir.Identity().Node, s.linkStates()
	for _, k := range sortedLinks(*broken) {
		if text := faultTexts[now[k]]; text != "" {
			warnings = append(warnings, fmt.Sprintf("The link from %s to %s at %s %s: check that the firewalls on %[1]s and %[2]s admit that port for TCP and UDP, "+
				"then the cable, switch and MTU. \"crm cluster link list\" shows all links.", self, k.node, k.addr, text))
			nodes = append(nodes, k.node)
		}
	}
	return warnings, slices.Compact(nodes)
}

func (s *Server) linkWarnings() []string {
	if s.o.Network == nil {
		return nil
	}
	self := s.o.Dir.Identity().Node
	warnings, _ := s.brokenLinks()
	for _, node := range s.o.Network.Peers() {
		p := s.o.Network.Peer(node)
		if p.Copy != "" {
			warnings = append(warnings, fmt.Sprintf("Two machines have the name %s: the cluster member at %s, and a copy of it at %s. The cluster ignores the copy. Stop systoled on the copy and delete its cluster directory.", node, p.Addr(), p.Copy))
		}
		if p.Disowns {
			warnings = append(warnings, fmt.Sprintf("Node %s is ignoring this machine, because another machine already uses the same node name (%s). Stop systoled here and delete %s.", node, self, s.o.Dir.Path()))
		}
	}
	return warnings
}
