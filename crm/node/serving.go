package node

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/resources/executor"
)

// This file asks nodes directly what they run, for "crm health". That is needed while the two machines of a two-node
// cluster (a pair) are out of contact: nobody can update the replicated status then, so it is outdated. The nodes to
// ask are the peer, and the auxiliaries, which are further nodes without a vote.

const pathServing = "/rpc/serving"

// activeAndReachable lists the active resources of this node, except for virtual IPs that no longer answer.
func (v localView) activeAndReachable() []*executor.Active {
	// An auxiliary that has lost its lease (its permission to run resources) defers its stops. Its addresses are then
	// still configured, but the kernel blocks them.
	if addressesAreBlocked := v.permit.Deferring(); !addressesAreBlocked {
		return v.exec.Active()
	}
	isAddress := func(resource *executor.Active) bool { return risk.Of(resource.Op.Agent) == risk.Address }
	return slices.DeleteFunc(slices.Clone(v.exec.Active()), isAddress)
}

// serving lists the resources that answer on this node, and have not failed.
func (v localView) serving() (ids []string) {
	for _, resource := range v.activeAndReachable() {
		if resource.Role == executor.RoleStarted || resource.Role == executor.RolePromoted {
			ids = append(ids, status.BaseName(resource.ID))
		}
	}
	return ids
}

// takeServing answers POST /rpc/serving.
func (v localView) takeServing(*http.Request, struct{}) (int, any) { return http.StatusOK, v.serving() }

// noteServing asks the nodes about which the replicated status is outdated, and stores their answers in m.serving.
// While the status is up to date, it asks nobody, and stores nil.
func (m *problemMonitor) noteServing(ctx context.Context) {
	var nodes []string
	hasLostPeer := m.store.DC().Apart // this node is one of the pair, and coordinates only itself
	// pairWithoutDC is the same situation as seen from an auxiliary: the pair extends its lease, but has no DC.
	if hasLostPeer || m.overview.local.pairWithoutDC() != nil {
		nodes = slices.Clone(m.overview.local.auxiliaries())
	}
	// The peer is worth asking if this machine waits for it as lost, although its daemon has answered the last probe.
	if mode := m.mode(); mode.Waits && m.overview.liveness.answered(mode.Report.Peer) {
		nodes = append(nodes, mode.Report.Peer)
	}
	var serving map[string][]string
	if nodes != nil {
		serving = m.askServing(ctx, nodes)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.serving = serving
}

// askServing returns what each node serves. It leaves out those that do not answer.
func (m *problemMonitor) askServing(ctx context.Context, nodes []string) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, announceEvery)
	defer cancel()
	serving := map[string][]string{}
	var mu sync.Mutex // guards serving
	var requests sync.WaitGroup
	for _, node := range nodes {
		requests.Go(func() {
			var ids []string
			if node == m.name {
				ids = m.overview.local.serving()
			} else if err := m.peers.call(ctx, node, pathServing, struct{}{}, &ids); err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			serving[node] = ids
		})
	}
	requests.Wait()
	return serving
}
