package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/cluster"
	"systole/crm/command"
	"systole/crm/exit"
	"systole/crm/store"
)

// Host returns what crm/cluster needs of this node to add, remove and show nodes.
func (n *Node) Host() cluster.Host { return host{n} }

type host struct{ n *Node }

// DC implements cluster.Host.
func (h host) DC() (name string, self bool) {
	d := h.n.store.DC()
	return d.Leader, d.Active
}

// Members implements cluster.Host. A node that was just started does not know the members before a DC has told it;
// Members waits for that.
func (h host) Members(ctx context.Context) ([]cluster.Member, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, errNoDC)
	defer cancel()
	s := h.n.store.Snapshot()
	for s.Index == 0 {
		select {
		case <-s.Next:
			s = h.n.store.Snapshot()
		case <-ctx.Done():
			return nil, &api.Error{Code: api.CodeNoDC, Message: "this node does not know the cluster yet: " + context.Cause(ctx).Error()}
		}
	}
	c, servers := s.CIB, h.n.store.Servers()
	var out []cluster.Member
	for e := range command.ClusterNodes(c) {
		m := cluster.Member{Name: e.Get("uname"), Witness: command.IsWitness(e)}
		for _, s := range servers {
			if s.Node == m.Name {
				m.Addr, m.RaftID, m.Voter = s.Addr, s.ID, s.Voter
			}
		}
		m.Online = command.RecordOf(c, m.Name).Online
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b cluster.Member) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// CIB implements cluster.Host.
func (h host) CIB(ctx context.Context) ([]byte, error) {
	r, err := h.n.backend().CIB(ctx, false)
	return []byte(r.XML), err
}

// Drain implements cluster.Host.
func (h host) Drain(ctx context.Context) (stay func(), err error) {
	if err := cmp.Or(h.n.electorate.refuseLoss(h.n.cfg.Name), refuseUnmanaged(h.n.CIB(), h.n.cfg.Name)); err != nil {
		return nil, err
	}
	stay, err = h.n.departure.drain(ctx, h.n.departure.abandoned)
	if err != nil {
		stay()
	}
	return stay, err
}

// HandOver implements cluster.Host.
func (h host) HandOver(ctx context.Context) error { return h.n.store.HandOver(ctx) }

// Stop implements cluster.Host.
func (h host) Stop(cause string) { h.n.cfg.Stop(cause) }

// Admit implements cluster.Host. It adds the node first to the CIB, so that it is known when its first beat
// comes, then to raft.
func (h host) Admit(ctx context.Context, e cluster.Entrant) error {
	if err := h.n.configure(ctx, e); err != nil {
		return err
	}
	for _, s := range h.n.store.Servers() {
		if s.Node == e.Name && s.ID != e.RaftID {
			if err := h.n.store.Remove(ctx, s.ID); err != nil {
				return err
			}
		}
	}
	return h.n.store.AddNonvoter(ctx, e.RaftID, e.Addr)
}

// configure adds a node to the CIB, or changes whether it is a witness. A witness never runs anything: it is always in
// standby and is not probed.
func (n *Node) configure(ctx context.Context, e cluster.Entrant) error {
	for {
		c := n.CIB()
		op := command.Op{Kind: cib.OpCreate, Section: "nodes"}
		node := cib.New("node", "id", nextNodeID(c), "uname", e.Name)
		for known := range c.Section("nodes").Each("node") {
			if known.Get("uname") == e.Name {
				op.Kind, node = cib.OpReplace, known
			}
		}
		if op.Kind == cib.OpReplace && command.IsWitness(node) == e.Witness {
			return nil
		}
		op.Data = asWitness(node, e.Witness).String()
		v := c.Version()
		entry := n.gateway.entry(command.KindCIB)
		entry.Client = "crm cluster join"
		entry.Change = &command.Change{Expected: &v, Ops: []command.Op{op}}
		p, err := n.gateway.propose(ctx, entry)
		if err != nil {
			return err
		}
		if p.Reply.Code == api.CodeOld {
			continue // the CIB was changed in the meantime; the id may be in use now
		}
		return p.Reply.Err()
	}
}

// witnessAttrs are the attributes that keep resources and probes away from a witness.
var witnessAttrs = []struct{ name, value string }{{"standby", "true"}, {"witness", "true"}, {"resource-discovery-enabled", "false"}}

// asWitness returns a node's element of the CIB with the attributes of a witness, or without them.
func asWitness(node *cib.Element, witness bool) *cib.Element {
	kept := node.WithChildren()
	for _, set := range node.Children() {
		var pairs []*cib.Element
		for _, nv := range set.Children() {
			if set.Name() != "instance_attributes" || !slices.ContainsFunc(witnessAttrs, func(a struct{ name, value string }) bool { return a.name == nv.Get("name") }) {
				pairs = append(pairs, nv)
			}
		}
		if len(pairs) > 0 {
			kept = kept.Append(set.WithChildren(pairs...))
		}
	}
	if !witness {
		return kept
	}
	id := witnessSet(node)
	set := cib.New("instance_attributes", "id", id)
	for _, a := range witnessAttrs {
		set = set.Append(cib.New("nvpair", "id", id+"-"+a.name, "name", a.name, "value", a.value))
	}
	return kept.Append(set)
}

// markWitness keeps the CIB in line with this node's systole.conf on whether the node is a witness. It removes only the
// attributes that [asWitness] has added, not an administrator's.
func (n *Node) markWitness(ctx context.Context) {
	for sleep(ctx, voterInterval) {
		for e := range n.CIB().Section("nodes").Each("node") {
			if e.Get("uname") == n.cfg.Name && command.IsWitness(e) != n.cfg.Witness && (n.cfg.Witness || e.Find(witnessSet(e)) != nil) {
				_ = n.configure(ctx, cluster.Entrant{Name: n.cfg.Name, Witness: n.cfg.Witness}) // tried again in the next round
			}
		}
	}
}

// witnessSet is the id of the set that holds a node's witnessAttrs.
func witnessSet(node *cib.Element) string { return "witness-" + node.ID() }

// nextNodeID returns a free id for a node: the largest number in use, plus one.
func nextNodeID(c *cib.CIB) string {
	most := 0
	for e := range c.Section("nodes").Each("node") {
		if n, err := strconv.Atoi(e.ID()); err == nil {
			most = max(most, n)
		}
	}
	return strconv.Itoa(most + 1)
}

// Remove implements cluster.Host.
func (h host) Remove(ctx context.Context, name string) error {
	for _, s := range h.n.store.Servers() {
		if s.Node == name {
			if err := h.n.store.Remove(ctx, s.ID); err != nil {
				return err
			}
		}
	}
	e := h.n.gateway.entry(command.KindCIB)
	e.Client = "crm cluster remove"
	e.Change = &command.Change{Ops: []command.Op{{Kind: cib.OpDelete, XPath: fmt.Sprintf("/cib/configuration/nodes/node[@uname='%s']", name)}}}
	forget := h.n.gateway.entry(command.KindNode)
	forget.Node = &command.Node{Name: name, Forget: true}
	for _, entry := range []command.Entry{e, forget} {
		reply, err := h.n.store.Propose(ctx, entry)
		if err != nil {
			return err
		}
		if err := reply.Err(); err != nil && reply.Code != exit.NoSuch {
			return err
		}
	}
	return nil
}

// nodeID returns the id of a configured node, "" for an unknown one.
func nodeID(c *cib.CIB, name string) string {
	for e := range c.Section("nodes").Each("node") {
		if e.Get("uname") == name {
			return e.ID()
		}
	}
	return ""
}

// voterInterval is how often the DC checks which nodes should vote, so that a new node has its vote soon.
const voterInterval = 500 * time.Millisecond

// keepVoters gives nodes a vote or takes it away while this node is DC.
func (n *Node) keepVoters(ctx context.Context) {
	for sleep(ctx, voterInterval) {
		if dc := n.store.DC(); !dc.Active {
			select {
			case <-ctx.Done():
			case <-dc.Next:
			}
			continue
		}
		heard := n.heart.heard.Load()
		if heard == nil {
			continue
		}
		n.keepMembers(ctx)
		applied := n.store.Stats().Applied
		peers := map[string]store.Peer{n.cfg.Name: {}}
		for name, h := range *heard {
			p := store.Peer{}
			if h.silent >= n.cfg.Timing.DetectWithin {
				p.Dead = h.silent
			}
			if applied > h.applied {
				p.Behind = applied - h.applied
			}
			peers[name] = p
		}
		n.electorate.adjust(ctx, peers)
	}
}
