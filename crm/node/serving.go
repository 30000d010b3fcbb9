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

// This file asks nodes directly what they run, for "crm health", while a pair has no DC and the CIB is therefore outdated.
// It asks the auxiliaries, which are the nodes without a vote, and the peer.

const pathServing = "/rpc/serving"

// answering lists the active resources of this node, except virtual IPs that the kernel has silenced because the lease has ended.
func (s localView) answering() []*executor.Active {
	if !s.permit.Deferring() {
		return s.exec.Active()
	}
	isAddress := func(a *executor.Active) bool { return risk.Of(a.Op.Agent) == risk.Address }
	return slices.DeleteFunc(slices.Clone(s.exec.Active()), isAddress)
}

// serving lists the primitives that answer on this node, and have not failed.
func (s localView) serving() (ids []string) {
	for _, a := range s.answering() {
		if a.Role > executor.RoleUnknown {
			ids = append(ids, status.BaseName(a.ID))
		}
	}
	return ids
}

// takeServing answers POST /rpc/serving.
func (s localView) takeServing(*http.Request, struct{}) (int, any) { return http.StatusOK, s.serving() }

// noteServing asks the auxiliaries, and a peer that still answers, what they run. It does so only while the CIB is outdated.
func (l *problemMonitor) noteServing(ctx context.Context) {
	var nodes []string
	if l.store.DC().Apart || l.overview.local.pairWithoutDC() != nil {
		nodes = slices.Clone(l.overview.local.auxiliaries())
	}
	if r := l.mode(); r.Waits && l.overview.liveness.answered(r.Report.Peer) {
		nodes = append(nodes, r.Report.Peer)
	}
	var serving map[string][]string
	if nodes != nil {
		serving = l.askServing(ctx, nodes)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.serving = serving
}

// askServing returns what each node serves. It leaves out those that do not answer.
func (l *problemMonitor) askServing(ctx context.Context, nodes []string) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, announceEvery)
	defer cancel()
	serving := map[string][]string{}
	var mu sync.Mutex // guards serving
	var wait sync.WaitGroup
	for _, node := range nodes {
		wait.Go(func() {
			var ids []string
			if node == l.name {
				ids = l.overview.local.serving()
			} else if err := l.peers.call(ctx, node, pathServing, struct{}{}, &ids); err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			serving[node] = ids
		})
	}
	wait.Wait()
	return serving
}
