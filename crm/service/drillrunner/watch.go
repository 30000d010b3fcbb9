package drillrunner

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file watches the cluster during a drill, and detects new failures and lost nodes.

// watch polls the cluster until done returns true or an error. A new failure or the loss of a node also ends it with an error.
func (r *run) watch(ctx context.Context, pause time.Duration, done func(*status.Status) (bool, error)) error {
	return r.repeat(ctx, done, func(<-chan struct{}) bool { return wake.Sleep(ctx, pause) })
}

// follow is a watch that looks again after each change of the CIB, and after longestPause without one.
func (r *run) follow(ctx context.Context, longestPause time.Duration, done func(*status.Status) (bool, error)) error {
	return r.repeat(ctx, done, func(changed <-chan struct{}) bool {
		return wake.Sleep(ctx, precision) && wake.Doze(ctx, longestPause, changed)
	})
}

func (r *run) repeat(
	ctx context.Context, done func(*status.Status) (bool, error), wait func(changed <-chan struct{}) bool,
) error {
	for {
		changed := r.Changed()
		s := r.status()
		if err := r.newFailure(s); err != nil {
			return err
		}
		if ok, err := done(s); ok || err != nil {
			return err
		}
		if !wait(changed) {
			return context.Cause(ctx)
		}
	}
}

func (r *run) status() *status.Status {
	root := r.CIB().Root()
	if r.lastStatus == nil || r.lastStatus.Source != root {
		r.lastStatus = status.Unpack(root, time.Now())
	}
	return r.lastStatus
}

// tolerateExisting takes the current failures and online nodes as the baseline for newFailure.
func (r *run) tolerateExisting() {
	s := r.status()
	r.tolerated = map[failure]bool{}
	for _, f := range failures(s) {
		r.tolerated[f] = true
	}
	r.online = nil
	for i := range s.Nodes {
		if s.Nodes[i].Online && !s.Nodes[i].IsRemote() {
			r.online = append(r.online, s.Nodes[i].Name)
		}
	}
}

// newFailure returns an error if the drill was cancelled, a resource has newly failed, or a node has gone offline.
func (r *run) newFailure(s *status.Status) error {
	if drill.Last(s.Source) != r.record || r.shuttingDown.Load() {
		return errCancelled
	}
	for _, f := range failures(s) {
		counts := r.rollbackNode == "" || f.node == r.rollbackNode // during a rollback, further failures on the standby are expected
		if counts && !r.tolerated[f] && r.involves(s, f.resource) {
			return fmt.Errorf("the %s of %s failed on %s: %s", f.action, f.resource, f.node, f.reason)
		}
	}
	for _, name := range r.online {
		if !isOnline(s, name) {
			return fmt.Errorf("%s is no longer online", name)
		}
	}
	return nil
}

// involves reports whether a primitive is in the drill's scope, or a constraint of the drill hinders its recovery.
func (r *run) involves(s *status.Status, primitive string) bool {
	return r.scope.Covers(primitive) || drill.Holds(s, primitive)
}

func isOnline(s *status.Status, node string) bool {
	n, known := s.Node(node)
	return known && n.Online && !n.Unclean
}

// failure identifies one failed operation. call, the operation's call ID, distinguishes repeated failures.
type failure struct {
	node, resource, reason string
	action                 resources.Action
	call                   int
}

func failures(s *status.Status) (all []failure) {
	for _, f := range s.Failures {
		if f.Res == status.NoRes || f.Node == status.NoNode {
			continue
		}
		rsc := &s.Resources[f.Res]
		op := command.ReadRecord(s.Nodes[f.Node].State).History(rsc.HistoryName()).Operation(f.Op.ID())
		if !op.Degraded() {
			reason := cmp.Or(op.Reason(), fmt.Sprintf("exit status %d", op.Code()))
			all = append(all, failure{node: s.NameOf(f.Node), resource: rsc.BaseID, reason: reason, action: op.Action(), call: op.Call()})
		}
	}
	return all
}
