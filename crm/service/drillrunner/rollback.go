package drillrunner

import (
	"context"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file moves the services back to their original ("home") node after a drill has failed on the standby.

// recoveryTimeout limits the first wait for the cluster's own recovery. A service that fails after each restart keeps it busy forever.
const recoveryTimeout = 5 * time.Second

func triesStandby(s drill.Step) bool {
	return s.Action == drill.MoveAway || s.Action == drill.CheckAway
}

// rollBack removes the drill's constraints after a failed step on the standby. If the services do not return, it moves them.
func (r *run) rollBack(ctx context.Context, failed drill.Step) {
	if !triesStandby(failed) {
		return
	}
	began := time.Now()
	if err := r.pin(ctx, nil); err != nil { // pinning nothing removes the constraints
		return
	}
	_, _ = r.Backend.Settle(ctx, recoveryTimeout) // the outcome is read from the CIB
	r.CatchUp(ctx)
	if !r.mayReturn(failed) {
		r.awaitIdle(ctx)
	}
	r.report(Progress{Step: "Let the cluster recover", Took: time.Since(began)})
	if len(failed.Home.Missing(r.status())) == 0 {
		return
	}
	if !r.mayReturn(failed) {
		r.cleanUpFailures(ctx, failed)
	}
	r.tolerateExisting() // the failures so far must not abort the move back
	r.rollbackNode = failed.Node
	_ = r.runAndReport(ctx, failed.Return()) // it reports its own failure
}

// mayReturn reports whether the scheduler would run the services on their home nodes, if constraints pinned them there.
func (r *run) mayReturn(s drill.Step) bool {
	return drill.Try(drill.Pinned(r.CIB().Root(), s.Home), time.Now(), s.Home) == nil
}

// cleanUpFailures clears the failures that the drill has caused on a standby and that have left a resource stopped. Some, such as
// "not configured", keep the resource from starting anywhere. It first pins the services to their home nodes, because otherwise the
// cluster would try the standby again.
func (r *run) cleanUpFailures(ctx context.Context, s drill.Step) {
	caused := slices.DeleteFunc(failures(r.status()), func(f failure) bool {
		unrelated := r.tolerated[f] || f.node == s.Node || !r.scope.Covers(f.resource)
		mayStillRun := f.action == resources.ActionStop || !r.stopped(f)
		return unrelated || mayStillRun
	})
	if len(caused) == 0 {
		return
	}
	if err := r.write(ctx, func(root *cib.Element) (*cib.Element, error) { return drill.Pinned(root, s.Home), nil }); err != nil {
		return
	}
	for _, f := range caused {
		if _, err := r.Backend.Resource(ctx, api.ResourceRequest{Verb: api.ResourceCleanup, Resource: f.resource, Node: f.node, Force: true}); err != nil {
			r.Log.Warn("cannot clean up after the drill", "rsc", f.resource, "node", f.node, "err", err)
		}
	}
	r.CatchUp(ctx)
}

func (r *run) stopped(f failure) bool {
	s := r.status()
	n, known := s.Node(f.node)
	return known && !slices.ContainsFunc(n.Active, func(i status.ResID) bool { return s.Resources[i].BaseID == f.resource })
}
