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

// This file keeps the status truthful while there is no DC (the node that is elected to coordinate the cluster). Nobody
// can update the CIB (the replicated configuration and status) then, so the CIB still shows resources that have been
// stopped, and nodes that are gone. This node corrects a copy with what it knows by itself, for display only.

// localView is what this node knows about the cluster by itself.
type localView struct {
	name  string
	store replica

	// withNewestCIB adds to a snapshot the log entries that raft has not applied for lack of a majority.
	withNewestCIB func(store.Snapshot) store.Snapshot

	permit *leaseholder.Permit // this node's lease: its permission to run resources, which the DC renews
	exec   *executor.Executor
	gossip func() map[string]string // the state of each node according to the gossip protocol
	fabric transport.Fabric
}

// hasQuorum reports whether this node is the DC, or has a lease. Either shows that the cluster around it works.
func (v localView) hasQuorum() bool { return v.store.DC().Active || v.permit.Remaining() > 0 }

// auxiliaries lists the nodes that have no vote beside a two-node cluster (a pair).
func (v localView) auxiliaries() (names []string) {
	for _, server := range v.store.Servers() {
		if server.Auxiliary {
			names = append(names, server.Node)
		}
	}
	return names
}

// pairWithoutDC returns the names of the pair's two machines in one special case, and otherwise nil. This node is an
// auxiliary, and the two have lost contact with each other, so there is no DC. But they still extend this node's lease.
// Its resources therefore go on running, although nobody updates the CIB.
func (v localView) pairWithoutDC() []string {
	if !v.store.IsAuxiliary(v.name) {
		return nil
	}
	voters := v.store.Voters()
	hasLeaseWithoutLeader := v.store.DC().Leader == "" && v.hasQuorum()
	if len(voters) == pairSize && hasLeaseWithoutLeader {
		return slices.Sorted(slices.Values(voters))
	}
	return nil
}

// shownCIB returns the CIB as this node's users should see it. Without quorum, that is a copy in which have-quorum is
// 0, dc-uuid is empty, silent nodes are offline, and this node's resources are as its executor knows them. The
// operation histories of other nodes stay as they were.
func (v localView) shownCIB(snapshot store.Snapshot) *cib.CIB {
	c := v.withNewestCIB(snapshot).CIB
	if v.pairWithoutDC() != nil { // nothing has stopped here, so only the DC and the silent nodes need correcting
		return command.WithoutDC(c, v.unheard())
	}
	if v.hasQuorum() {
		return c
	}
	c, _ = command.Apply(c, v.unreportedStops(c))
	return command.WithoutQuorum(c, v.unheard())
}

// heardWithin is longer than the pause between two probes of a network link.
const heardWithin = 30 * time.Second

// unheard returns a test of whether a node is silent. It goes by gossip, or by the node's links while gossip does not
// know the node yet.
func (v localView) unheard() func(node string) bool {
	gossip := v.gossip()
	return func(node string) bool {
		if state, known := gossip[node]; known {
			return state != string(membership.StateAlive)
		}
		return node != v.name && time.Since(v.fabric.Peer(node).Heard) > heardWithin
	}
}

// unreportedStops returns a log entry with the stops and demotions on this node that the CIB lacks. The entry is made
// up, and must never be committed.
func (v localView) unreportedStops(c *cib.CIB) command.Entry {
	actualRoles := map[string]executor.Role{} // by the resource's name in the CIB's history
	for _, resource := range v.activeAndReachable() {
		actualRoles[command.ResultOf(resource.Op, "").Resource] = resource.Role
	}
	entry := command.OwnEntry(command.KindResult, v.name, time.Now())
	record := command.RecordOf(c, v.name)
	for _, id := range record.MayRun() { // all that the CIB does not show as stopped on this node
		history := record.History(id)
		role, isActive := actualRoles[id]
		var missing resources.Action // the operation that the history lacks
		switch {
		case !isActive:
			missing = resources.ActionStop
		case role == executor.RoleStarted && showsPromotion(history): // it runs, but is no longer promoted
			missing = resources.ActionDemote
		default:
			continue // the CIB is right
		}
		entry.Results = append(entry.Results, command.Result{
			Node:       v.name,
			Call:       nextCallNumber(history),
			Resource:   id,
			Operation:  string(missing),
			Key:        transition.Key{UUID: controller.NoTransition}.String(), // no DC has ordered it
			LastChange: entry.Time,
		})
	}
	return entry
}

// showsPromotion reports whether a history, without regard to the configuration, shows a resource as promoted.
func showsPromotion(history command.History) bool {
	const configuredAsPromotable = false
	return history.Activity(configuredAsPromotable) == command.MayBePromoted
}

// nextCallNumber returns a number that sorts after all operations in a history.
func nextCallNumber(history command.History) int {
	highest := history.Last().Call()
	for op := range history.Operations() {
		highest = max(highest, op.Call())
	}
	return highest + 1
}
