package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/service/cluster"
)

// host implements cluster.Host: it adds, removes and lists nodes for crm/service/cluster, in raft and in the CIB.
type host struct {
	name   string
	timing lease.Timing
	clock  lease.Clock
	log    *slog.Logger
	store  hostStore
	cib    func() *cib.CIB
	mode   func() pair.Mode

	witness       bool
	liveness      *liveness
	gateway       *gateway
	documents     *documents
	voters        *voterManager
	departure     *departure
	heard         *beatInfos
	joinChecker   *joinChecker
	probation     probation
	withholdLease func(node string) (release func()) // keeps a node from getting a lease
	suspects      func() []string
}

// responds reports whether a node is online, and not known to be silent.
func (h *host) responds(r command.NodeRecord) bool {
	return r.Online && !slices.Contains(h.suspects(), r.Name)
}

func (h *host) DC() (name string, here bool) {
	d := h.store.DC()
	return d.Leader, d.Active && !d.Apart
}

func (h *host) Waiting() error { return refuseWaiting(h.mode()) }

// Members implements cluster.Host. A node that was just started does not know the members before a DC has sent it the log;
// Members waits for that.
func (h *host) Members(ctx context.Context) ([]cluster.Member, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, dcWait, errNoDC)
	defer cancel()
	s, err := h.store.WaitIndex(ctx, 1)
	if err != nil {
		return nil, &api.Error{Code: api.CodeNoDC, Message: "this node has no information about the cluster yet: " + cmp.Or(context.Cause(ctx), err).Error()}
	}
	c, servers := s.CIB, h.store.Servers()
	var out []cluster.Member
	for e := range command.ClusterNodes(c) {
		m := cluster.Member{Name: e.Get("uname"), Witness: command.IsWitness(e)}
		for _, s := range servers {
			if s.Node == m.Name {
				m.Addr, m.RaftID = s.Addr, s.ID
				m.Voter, m.Auxiliary = s.Voter, s.Auxiliary
			}
		}
		m.Online = h.responds(command.RecordOf(c, m.Name))
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b cluster.Member) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

func (h *host) CIB(ctx context.Context) ([]byte, error) {
	r, err := h.documents.CIB(ctx, false)
	return []byte(r.XML), err
}

// Drain moves all resources away and gives up the vote, before this node is removed. stay undoes that.
func (h *host) Drain(ctx context.Context) (stay func(), err error) {
	if err := cmp.Or(h.voters.refuseMajorityLoss(h.name), refuseUnmanaged(h.cib(), h.name)); err != nil {
		return nil, err
	}
	stay, err = h.departure.drain(ctx, h.departure.hasLostDC)
	if err != nil {
		stay()
		return stay, err
	}
	h.departure.resign(ctx)
	return stay, nil
}

func (h *host) HandOver(ctx context.Context) error { return h.store.HandOver(ctx) }

func (h *host) Stop(cause string) { h.departure.stopDaemon(cause) }

func (h *host) Admit(ctx context.Context, e cluster.Entrant) error {
	unchanged := store.Server{ID: e.RaftID, Node: e.Name, Addr: e.Addr, Auxiliary: h.store.IsAuxiliary(e.Name)}
	if slices.Contains(h.store.Servers(), unchanged) {
		return nil // already a member: nodes without a vote repeat the request to check that
	}
	if err := h.refuseUnfitThirdNode(ctx, e); err != nil {
		return err
	}
	return h.enrol(ctx, e)
}

// enrol adds a node first to the CIB, so that the DC knows it when it asks for a lease, and then to raft.
func (h *host) enrol(ctx context.Context, e cluster.Entrant) error {
	if err := h.putInCIB(ctx, e); err != nil {
		return err
	}
	add := h.store.AddNonvoter
	if h.store.IsAuxiliary(e.Name) {
		add = h.store.AddAuxiliary
	}
	for _, s := range h.store.Servers() {
		if s.Node == e.Name && s.ID != e.RaftID {
			if err := h.store.Remove(ctx, s.ID); err != nil {
				return err
			}
		}
	}
	return add(ctx, e.RaftID, e.Addr)
}

// putInCIB adds a node to the CIB, or changes whether it is a witness. A witness never runs anything: it is always in
// standby and is not probed.
func (h *host) putInCIB(ctx context.Context, e cluster.Entrant) error {
	for {
		c := h.cib()
		op, needed := command.AddNode(c, e.Name, e.Witness)
		if !needed {
			return nil
		}
		v := c.Version()
		entry := h.gateway.entry(command.KindCIB)
		entry.Client = "crm cluster join"
		entry.Change = &command.Change{Expected: &v, Ops: []command.Op{op}}
		p, err := h.gateway.propose(ctx, entry)
		if err != nil {
			return err
		}
		if p.Reply.Code == api.CodeOld {
			continue // the CIB was changed in the meantime; the id may be in use now
		}
		return p.Reply.Err()
	}
}

// markWitness keeps the CIB in line with this node's systole.conf on whether the node is a witness. It removes only the
// attributes that [command.AsWitness] has added, not an administrator's.
func (h *host) markWitness(ctx context.Context) {
	for wake.Next(ctx, voterInterval) {
		changed := h.store.Snapshot().Next
		if h.isWronglyMarked() {
			_ = h.putInCIB(ctx, cluster.Entrant{Name: h.name, Witness: h.witness}) // tried again in the next round
		} else {
			wake.On(ctx, changed)
		}
	}
}

func (h *host) isWronglyMarked() bool {
	for e := range h.cib().Section("nodes").Each("node") {
		differs := e.Get("uname") == h.name && command.IsWitness(e) != h.witness
		if differs && (h.witness || command.MadeWitness(e)) {
			return true
		}
	}
	return false
}

// Remove deletes a node from raft, and then from the CIB.
func (h *host) Remove(ctx context.Context, name string) error {
	for _, s := range h.store.Servers() {
		if s.Node == name {
			if err := h.store.Remove(ctx, s.ID); err != nil {
				return refusedVote(err)
			}
		}
	}
	e := h.gateway.entry(command.KindCIB)
	e.Client = "crm cluster remove"
	e.Change = &command.Change{Ops: []command.Op{{Kind: cib.OpDelete, XPath: fmt.Sprintf("/cib/configuration/nodes/node[@uname='%s']", name)}}}
	forget := h.gateway.entry(command.KindNode)
	forget.Node = &command.Node{Name: name, Forget: true}
	for _, entry := range []command.Entry{e, forget} {
		reply, err := h.store.Propose(ctx, entry)
		if err != nil {
			return err
		}
		if err := reply.Err(); err != nil && reply.Code != exit.NoSuch {
			return err
		}
	}
	return nil
}

// keepMembers adds nodes to the CIB that have a copy of the log and are missing there. Only the DC calls it.
func (h *host) keepMembers(ctx context.Context) {
	known := command.NodeNames(h.cib())
	for _, name := range h.gateway.members() {
		if slices.Contains(known, name) {
			continue
		}
		h.log.Warn("a cluster node was missing from the CIB; adding it again", "node", name)
		if err := h.putInCIB(ctx, cluster.Entrant{Name: name}); err != nil && ctx.Err() == nil {
			h.log.Warn("a cluster node is missing from the CIB and could not be added again", "node", name, "err", err)
		}
	}
}

// keepVoters gives nodes a vote or takes it away while this node is DC.
func (h *host) keepVoters(ctx context.Context) {
	for wake.Next(ctx, voterInterval) {
		if dc := h.store.DC(); !dc.Active || dc.Apart {
			select {
			case <-ctx.Done():
			case <-dc.Next:
			}
		} else if heard := h.heard.all(); heard != nil {
			h.keepMembers(ctx)
			if h.voters.adjust(ctx, heard) {
				h.departure.handOver(ctx)
				continue
			}
			h.evictStalledJoiners(ctx, heard)
		}
	}
}
