package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

// This file lists, adds and removes the links of a running cluster. A link is the network path to one address of a node.

// Network is this node's end of the links.
type Network interface {
	Peers() []string
	Peer(node string) transport.Peer
	Changed() <-chan struct{}
	Forget(node string)
	// Use makes this node listen on new addresses, and announces them to the other nodes.
	Use(addrs []string) error
}

// LinkStatus is the state of a link between two nodes, as seen by the source node.
type LinkStatus struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Addr is the address of the destination node.
	Addr string `json:"addr"`
	// State is one of up, down, no-udp, no-tcp, small-packets-only or unknown.
	State string `json:"state"`
}

// LinkList is the answer of "crm cluster link list".
type LinkList struct {
	Links []LinkStatus `json:"links"`
	// Silent are the nodes that did not say how they see their links: they are down.
	Silent []string `json:"silent,omitempty"`
}

// LinkRequest adds or removes addresses. The name "" means the answering node.
type LinkRequest struct {
	Addrs  Addresses `json:"addrs"`
	Remove bool      `json:"remove,omitempty"`
}

// Links asks all nodes for the state of their links.
func (a Admin) Links(ctx context.Context) (LinkList, error) {
	return call[LinkList](ctx, a.API, pathLinks, struct{}{})
}

// ChangeLinks adds or removes links.
func (a Admin) ChangeLinks(ctx context.Context, r LinkRequest) (Report, error) {
	return call[Report](ctx, a.API, pathLink, r)
}

// ownLinks returns the links from this node to all nodes, including itself.
func (s *Server) ownLinks(context.Context, struct{}) (links []LinkStatus, _ error) {
	self := s.o.Dir.Identity().Node
	for _, node := range append(s.o.Network.Peers(), self) {
		for _, l := range s.o.Network.Peer(node).Links {
			links = append(links, LinkStatus{self, node, l.Addr, string(l.State)})
		}
	}
	return links, nil
}

// links collects the link states of all members, for "crm cluster link list".
func (s *Server) links(ctx context.Context, _ struct{}) (list LinkList, _ error) {
	members, err := s.knownMembers(ctx)
	if err != nil {
		return list, err
	}
	list.Links, _ = s.ownLinks(ctx, struct{}{})
	ctx, cancel := context.WithTimeout(ctx, 3*helloTimeout)
	defer cancel()
	var mu sync.Mutex
	s.eachPeer(ctx, members, func(ctx context.Context, m Member) {
		theirs, err := askPeer(ctx, s, m.Name, linksRoute, struct{}{})
		mu.Lock()
		defer mu.Unlock()
		list.Links = append(list.Links, theirs...)
		if err != nil {
			list.Silent = append(list.Silent, m.Name)
		}
	})
	list.Links = slices.DeleteFunc(list.Links, func(l LinkStatus) bool {
		_, member := find(members, l.To)
		return !member
	})
	slices.SortStableFunc(list.Links, func(a, b LinkStatus) int { return strings.Compare(a.To+" "+a.From, b.To+" "+b.From) })
	slices.Sort(list.Silent)
	return list, nil
}

// after returns all nodes' addresses as they would be after r. It refuses a change that could cut a node off.
func (list LinkList) after(r LinkRequest) (Addresses, error) {
	all := Addresses{}
	for _, l := range list.Links {
		if l.From == l.To { // a node's links to itself list its own addresses
			all[l.To] = append(all[l.To], l.Addr)
		}
	}
	if r.Remove && len(list.Silent) > 0 {
		return nil, refuse(api.CodeUnsafe, "refused: some nodes are not responding (%s), and removing this link might cut them off; start or remove those nodes first", strings.Join(list.Silent, ", "))
	}
	for _, node := range slices.Sorted(maps.Keys(r.Addrs)) {
		if all[node] == nil {
			return nil, refuse(api.CodeNoSuch, "node %s is not in the cluster, or is not responding: see \"crm cluster link list\"", node)
		}
		if !r.Remove {
			all[node] = append(all[node], r.Addrs[node]...)
			continue
		}
		for _, addr := range r.Addrs[node] {
			i := slices.Index(all[node], addr)
			if i < 0 {
				return nil, refuse(api.CodeNoSuch, "node %s has no link at %s: see \"crm cluster link list\"", node, addr)
			}
			all[node] = slices.Delete(all[node], i, i+1)
		}
		if len(all[node]) == 0 {
			return nil, refuse(api.CodeUnsafe, "refused: node %s would have no working link; add another link first", node)
		}
		for _, from := range slices.Sorted(maps.Keys(all)) {
			remainsUp := func(l LinkStatus) bool {
				return l.From == from && l.To == node && l.State == string(transport.LinkUp) && slices.Contains(all[node], l.Addr)
			}
			if !slices.ContainsFunc(list.Links, remainsUp) {
				return nil, refuse(api.CodeUnsafe, "refused: node %s would have no working link to node %s; add or repair another link first", from, node)
			}
		}
	}
	return all, all.check()
}

// changeLinks checks a request against the link states of all nodes. Then it has each affected node change its own addresses.
func (s *Server) changeLinks(ctx context.Context, r LinkRequest) (report Report, _ error) {
	self := s.o.Dir.Identity().Node
	if own := r.Addrs[""]; own != nil {
		r.Addrs[self] = append(r.Addrs[self], own...)
		delete(r.Addrs, "")
	}
	list, err := s.links(ctx, struct{}{})
	if err != nil {
		return report, err
	}
	all, err := list.after(r)
	if err != nil {
		return report, err
	}
	for _, node := range slices.Sorted(maps.Keys(r.Addrs)) {
		if _, err := askPeer(ctx, s, node, useLinksRoute.Local(self, s.useLinks), all[node]); err != nil {
			return Report{}, refuse(api.CodeConfig, "%s", strings.Join(append(report.Done, fmt.Sprintf("The links of node %s were not changed: %v", node, err)), " "))
		}
		report.Done = append(report.Done, fmt.Sprintf("Node %s is at %s.", node, strings.Join(all[node], ", ")))
	}
	return report, nil
}

// useLinks switches this node to new addresses, and saves them.
func (s *Server) useLinks(ctx context.Context, addrs []string) (none struct{}, _ error) {
	own := Addresses{s.o.Dir.Identity().Node: addrs}
	if len(addrs) == 0 {
		return none, refuse(api.CodeUsage, "a node needs at least one link")
	}
	if err := own.check(); err != nil {
		return none, err
	}
	if err := s.o.Network.Use(addrs); err != nil {
		return none, refuse(api.CodeConfig, "%v", err)
	}
	if err := s.o.Dir.setAddresses(own); err != nil {
		return none, err
	}
	return none, s.auditRequest(ctx, "link", "addresses %s", strings.Join(addrs, ", "))
}

// activeElsewhere reports whether a node has recently responded at another address, and does not have addr as a link.
func (s *Server) activeElsewhere(node, addr string) bool {
	if s.o.Network == nil {
		return false
	}
	links := s.o.Network.Peer(node).Links
	return !slices.ContainsFunc(links, func(l transport.Link) bool { return l.Addr == addr }) &&
		slices.ContainsFunc(links, func(l transport.Link) bool { return works(l) && time.Since(l.Heard) < maxReconcileInterval })
}
