package drillrunner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file watches the cluster during each step of a drill. A pin keeps a service from failing over, so any new failure
// ends the step at once, whatever it is waiting for.

// watchPause is the least time between two looks at the cluster, and so the precision of the measured interruptions.
const watchPause = 20 * time.Millisecond

// watched runs work, and interrupts it as soon as observe returns an error. It calls observe after each change of the CIB, and
// once more at the end, but never twice at a time. Its error comes before that of the work, because it names the cause.
func (r *run) watched(ctx context.Context, observe func(*status.Status) error, work func(context.Context) error) error {
	working, stop := context.WithCancel(ctx)
	var seen error
	var watching sync.WaitGroup
	watching.Go(func() {
		defer stop()
		seen = r.follow(working, observe)
	})
	err := work(working)
	stop()
	if watching.Wait(); seen != nil || ctx.Err() != nil {
		return cmp.Or(seen, context.Cause(ctx))
	}
	doc, readErr := r.src.Read(ctx)
	if readErr != nil {
		return cmp.Or(err, readErr)
	}
	return cmp.Or(observe(status.Unpack(doc.Root(), time.Now())), err)
}

// follow calls observe until it returns an error, or ctx is done.
func (r *run) follow(ctx context.Context, observe func(*status.Status) error) error {
	for index := uint64(0); wake.Sleep(ctx, watchPause); {
		for event := range r.client.Watch(ctx, index) {
			index = event.Index
			break // the next watch begins with the newest change, so no backlog builds up
		}
		// The local copy would not do: a daemon that has just been reloaded shows its own node as offline. Without a DC, the work fails.
		if doc, err := r.src.Read(ctx); err == nil {
			if err := observe(status.Unpack(doc.Root(), time.Now())); err != nil {
				return err
			}
		}
	}
	return nil
}

// newFailure returns an error if the drill was cancelled, or if a resource has failed or a node has gone offline since it began.
func (r *run) newFailure(s *status.Status, step drill.Step) error {
	if drill.Last(s.Source) != r.record {
		return errCancelled
	}
	for _, f := range failures(s) {
		// Outside the drill's scope, a failure counts only if a pin hinders its recovery.
		if !slices.Contains(r.tolerated, f) && (r.scope.Covers(f.resource) || drill.Holds(s, f.resource)) {
			return fmt.Errorf("the %s of %s failed on %s: %s", f.action, f.resource, f.node, f.reason)
		}
	}
	for _, n := range r.before.Nodes {
		isReset := n.Name == step.Node && (step.Action == drill.Fence || step.Action == drill.Rejoin)
		if n.Online && !n.IsRemote() && !isReset && !isOnline(s, n.Name) {
			return fmt.Errorf("%s is no longer online", n.Name)
		}
	}
	return nil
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
