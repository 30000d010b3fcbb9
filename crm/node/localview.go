package node

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/membership"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/control/controller"
	"systole/crm/node/leaseholder"
	"systole/crm/planning/transition"
	"systole/resources"
	"systole/resources/executor"
)

// localView is what this node knows about the cluster by itself. The status uses it when there is no DC.
type localView struct {
	name  string
	store replica
	known func(store.Snapshot) store.Snapshot

	permit *leaseholder.Permit
	exec   *executor.Executor
	gossip func() map[string]string
	fabric transport.Fabric
}

func (s localView) hasQuorum() bool { return s.store.DC().Active || s.permit.Remaining() > 0 }

func (s localView) auxiliaries() (names []string) {
	for _, server := range s.store.Servers() {
		if server.Auxiliary {
			names = append(names, server.Node)
		}
	}
	return names
}

// pairWithoutDC returns the two voters of a two-node cluster if they have no DC, but still extend the lease of this node, which
// is an auxiliary (a node without a vote). Otherwise it returns nil.
func (s localView) pairWithoutDC() []string {
	if !s.store.IsAuxiliary(s.name) {
		return nil
	}
	voters := s.store.Voters()
	leaderless := s.store.DC().Leader == "" && s.hasQuorum()
	if len(voters) != pairSize || !leaderless {
		return nil
	}
	return slices.Sorted(slices.Values(voters))
}

// shownCIB returns the CIB as this node's users should see it. Without quorum nobody can update the CIB, so it changes a
// copy: have-quorum is 0, dc-uuid is empty, nodes that gossip does not hear are offline, and this node's resources are as
// its executor knows them. The histories of other nodes stay as they were.
func (s localView) shownCIB(copied store.Snapshot) *cib.CIB {
	c := s.known(copied).CIB
	switch {
	case s.pairWithoutDC() != nil:
		return command.WithoutDC(c, s.unheard())
	case s.hasQuorum():
		return c
	}
	c, _ = command.Apply(c, s.unreported(c))
	return command.WithoutQuorum(c, s.unheard())
}

// heardWithin is longer than the pause between two probes of a link.
const heardWithin = 30 * time.Second

// unheard returns a test of whether a node is silent, by gossip or, while that does not know the node yet, by its links.
func (s localView) unheard() func(node string) bool {
	gossip := s.gossip()
	return func(node string) bool {
		if opinion, known := gossip[node]; known {
			return opinion != string(membership.StateAlive)
		}
		return node != s.name && time.Since(s.fabric.Peer(node).Heard) > heardWithin
	}
}

// unreported returns a log entry with the stops and demotions on this node that the CIB lacks. It is only for display.
func (s localView) unreported(c *cib.CIB) command.Entry {
	roles := map[string]executor.Role{}
	for _, a := range s.answering() {
		roles[command.ResultOf(a.Op, "").Resource] = a.Role
	}
	e, record := command.OwnEntry(command.KindResult, s.name, time.Now()), command.RecordOf(c, s.name)
	for _, id := range record.MayRun() {
		last := record.History(id).Last()
		r := command.Result{Node: s.name, Call: last.Call() + 1, Resource: id, Operation: string(resources.ActionStop),
			Key: transition.Key{UUID: controller.NoTransition}.String(), LastChange: e.Time}
		for op := range record.History(id).Operations() {
			r.Call = max(r.Call, op.Call()+1)
		}
		switch role, active := roles[id]; {
		case active && role == executor.RoleStarted && record.History(id).Activity(false) == command.MayBePromoted:
			r.Operation = string(resources.ActionDemote)
		case active:
			continue
		}
		e.Results = append(e.Results, r)
	}
	return e
}
