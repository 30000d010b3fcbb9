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

// This file changes and lists the cluster's members, for the "crm cluster" commands (crm/service/cluster). A member is
// recorded twice: in raft's configuration, which says who has the log and who votes, and in the CIB, the cluster's
// configuration and status. The DC, the elected coordinator, keeps the two in line.
//
// Two kinds of member are special. A witness votes, but runs no resources. An auxiliary runs resources, but has no
// vote.

// host implements [cluster.Host], which documents the exported methods.
type host struct {
	name   string
	timing lease.Timing
	clock  lease.Clock
	log    *slog.Logger
	store  hostStore
	cib    func() *cib.CIB
	mode   func() pair.Mode // what the rules for a two-node cluster demand now

	witness       bool      // systole.conf makes this node a witness
	liveness      *liveness // probes whether a lost node still answers
	gateway       *gateway
	documents     *documents
	voters        *voterManager                      // decides which members vote
	departure     *departure                         // takes this node out of the cluster
	heard         *beatInfos                         // what the DC has heard from each node
	joinChecker   *joinChecker                       // tests a third node before it joins a two-node cluster
	probation     probation                          // the progress of such a node towards its vote
	withholdLease func(node string) (release func()) // keeps a node from renewing its right to run resources
	suspects      func() []string                    // the nodes that are silent, but not yet lost
}

func (h *host) DC() (name string, here bool) {
	dc := h.store.DC()
	return dc.Leader, leadsSharedLog(dc)
}

// leadsSharedLog reports whether this node is the DC of the whole cluster. A machine of a two-node cluster that has
// lost its peer is DC only of a private copy of the CIB, and cannot change the members.
func leadsSharedLog(dc store.DC) bool { return dc.Active && !dc.Apart }

func (h *host) Waiting() error { return refuseWaiting(h.mode()) }

func (h *host) HandOver(ctx context.Context) error { return h.store.HandOver(ctx) }

func (h *host) Stop(cause string) { h.departure.stopDaemon(cause) }

func (h *host) CIB(ctx context.Context) ([]byte, error) {
	reply, err := h.documents.currentCIB(ctx)
	return []byte(reply.XML), err
}

// Members lists the members by name. A node that was just started waits until a DC has sent it the log.
func (h *host) Members(ctx context.Context) ([]cluster.Member, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, dcWait, errNoDC)
	defer cancel()
	const firstIndex = 1
	snap, err := h.store.WaitIndex(ctx, firstIndex)
	if err != nil {
		cause := cmp.Or(context.Cause(ctx), err)
		return nil, apiErrorf(api.CodeNoDC, "this node has no information about the cluster yet: %v", cause)
	}
	servers := h.store.Servers()
	var members []cluster.Member
	for node := range command.ClusterNodes(snap.CIB) {
		member := cluster.Member{Name: node.Get("uname"), Witness: command.IsWitness(node)}
		for _, server := range servers {
			if server.Node == member.Name {
				member.Addr, member.RaftID = server.Addr, server.ID
				member.Voter, member.Auxiliary = server.Voter, server.Auxiliary
			}
		}
		member.Online = h.responds(command.RecordOf(snap.CIB, member.Name))
		members = append(members, member)
	}
	slices.SortFunc(members, func(a, b cluster.Member) int { return strings.Compare(a.Name, b.Name) })
	return members, nil
}

// responds reports whether a node is online, and not known to be silent.
func (h *host) responds(record command.NodeRecord) bool {
	return record.Online && !slices.Contains(h.suspects(), record.Name)
}

// Admit adds a joining node (the entrant) to the CIB and to raft. It gets its vote later, from keepVoters.
func (h *host) Admit(ctx context.Context, entrant cluster.Entrant) error {
	asMember := store.Server{
		ID: entrant.RaftID, Node: entrant.Name, Addr: entrant.Addr, Auxiliary: h.store.IsAuxiliary(entrant.Name),
	}
	if slices.Contains(h.store.Servers(), asMember) {
		return nil // nodes without a vote repeat the request, to check that they are still members
	}
	if err := h.refuseUnfitThirdNode(ctx, entrant); err != nil {
		return err
	}
	return h.enrol(ctx, entrant)
}

// enrol adds a node to the CIB first, so that the DC knows the node when that asks for the right to run resources.
func (h *host) enrol(ctx context.Context, entrant cluster.Entrant) error {
	if err := h.putInCIB(ctx, entrant); err != nil {
		return err
	}
	return h.addToRaft(ctx, entrant)
}

// addToRaft adds a node without a vote. A node that has lost its store has a new raft id, so the old one is removed.
func (h *host) addToRaft(ctx context.Context, entrant cluster.Entrant) error {
	add := h.store.AddNonvoter
	if h.store.IsAuxiliary(entrant.Name) { // read before the removal, which would lose that mark
		add = h.store.AddAuxiliary
	}
	for _, server := range h.store.Servers() {
		if server.Node == entrant.Name && server.ID != entrant.RaftID {
			if err := h.store.Remove(ctx, server.ID); err != nil {
				return err
			}
		}
	}
	return add(ctx, entrant.RaftID, entrant.Addr)
}

// putInCIB adds a node to the CIB, or changes whether it is a witness. A witness is always in standby and never probed.
func (h *host) putInCIB(ctx context.Context, entrant cluster.Entrant) error {
	for {
		current := h.cib()
		op, needed := command.AddNode(current, entrant.Name, entrant.Witness)
		if !needed {
			return nil
		}
		entry := h.gateway.entry(command.KindCIB)
		entry.Client = "crm cluster join"
		entry.Change = &command.Change{Expected: new(current.Version()), Ops: []command.Op{op}}
		result, err := h.gateway.propose(ctx, entry)
		if err != nil {
			return err
		}
		if result.Reply.Code == api.CodeOld {
			continue // the CIB was changed in the meantime, and the node's id may be in use now
		}
		return result.Reply.Err()
	}
}

// Drain moves all resources away and gives up the vote, before this node is removed. stay undoes that.
func (h *host) Drain(ctx context.Context) (stay func(), err error) {
	if err := cmp.Or(h.voters.refuseMajorityLoss(h.name), refuseUnmanaged(h.cib(), h.name)); err != nil {
		return nil, err
	}
	stay, err = h.departure.drain(ctx, h.departure.hasLostDC) // fails if the DC is lost meanwhile
	if err != nil {
		stay()
		return stay, err
	}
	h.departure.resign(ctx) // gives up the vote
	return stay, nil
}

// Remove deletes a node from raft, and then from the CIB.
func (h *host) Remove(ctx context.Context, name string) error {
	for _, server := range h.store.Servers() {
		if server.Node == name {
			if err := h.store.Remove(ctx, server.ID); err != nil {
				return refusedVote(err)
			}
		}
	}
	xpath := fmt.Sprintf("/cib/configuration/nodes/node[@uname='%s']", name)
	fromConfiguration := h.gateway.entry(command.KindCIB)
	fromConfiguration.Client = "crm cluster remove"
	fromConfiguration.Change = &command.Change{Ops: []command.Op{{Kind: cib.OpDelete, XPath: xpath}}}
	fromStatus := h.gateway.entry(command.KindNode)
	fromStatus.Node = &command.Node{Name: name, Forget: true}
	for _, entry := range []command.Entry{fromConfiguration, fromStatus} {
		reply, err := h.store.Propose(ctx, entry)
		if err != nil {
			return err
		}
		wasGoneAlready := reply.Code == exit.NoSuch
		if err := reply.Err(); err != nil && !wasGoneAlready {
			return err
		}
	}
	return nil
}

// keepVoters gives nodes a vote or takes it away, whenever this node is DC. It runs until ctx is done.
func (h *host) keepVoters(ctx context.Context) {
	for wake.Next(ctx, voterInterval) {
		if dc := h.store.DC(); !leadsSharedLog(dc) {
			wake.On(ctx, dc.Next)
			continue
		}
		heard := h.heard.all()
		if heard == nil { // this DC has not begun to watch the nodes yet
			continue
		}
		h.restoreMissingNodes(ctx)
		if mustLoseOwnVote := h.voters.adjust(ctx, heard); mustLoseOwnVote {
			h.departure.handOver(ctx) // only another DC can take it
			continue
		}
		h.evictStalledJoiners(ctx, heard) // a third node that never gets its vote would leave two that need each other
	}
}

// restoreMissingNodes adds the nodes to the CIB that have a copy of the log, but are missing there.
func (h *host) restoreMissingNodes(ctx context.Context) {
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

// markWitness makes the CIB agree with systole.conf on whether this node is a witness. It runs until ctx is done.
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

// isWronglyMarked reports whether the CIB lacks the node attributes that make this node a witness, or has them although
// it is none. They may go only if Systole has added them ([command.MadeWitness]), and not an administrator.
func (h *host) isWronglyMarked() bool {
	for node := range h.cib().Section("nodes").Each("node") {
		if node.Get("uname") != h.name {
			continue
		}
		lacksMark := h.witness && !command.IsWitness(node)
		hasStaleMark := !h.witness && command.IsWitness(node) && command.MadeWitness(node)
		if lacksMark || hasStaleMark {
			return true
		}
	}
	return false
}
