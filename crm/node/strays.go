package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/resources"
	"systole/resources/executor"
)

// This file deals with strays: resources that run on this node, but have no operation history in the CIB (the
// replicated configuration and status). The cluster would never stop them. When a history is deleted, the cluster
// normally probes the resource again. It does not if the resource was deleted from the configuration too, or while
// probes are switched off. So the node probes its strays itself, and stops them before it shuts down.

// strays finds these resources.
type strays struct {
	log    *slog.Logger
	store  replica
	record func() command.NodeRecord // this node's state and operation history in the CIB

	exec *executor.Executor
}

// list returns the strays in the order in which they were started.
func (s strays) list() []*executor.Active {
	record := s.record()
	hasHistory := func(resource *executor.Active) bool { return record.History(resource.ID).Last().Exists() }
	return slices.DeleteFunc(slices.Clone(s.exec.Active()), hasHistory)
}

// run probes strays until ctx is done. The result of the probe gives a stray a history again. A stray is probed only if
// it is found in two rounds in a row, because results and the cluster's own probes may still be on their way.
func (s strays) run(ctx context.Context) {
	var foundBefore []string
	for {
		cibChanged := s.store.Snapshot().Next // before the CIB is read, so that no change is missed
		var foundNow []string
		for _, stray := range s.list() {
			if !s.needsProbe(stray) {
				continue
			}
			foundNow = append(foundNow, stray.ID)
			if slices.Contains(foundBefore, stray.ID) {
				s.probe(ctx, stray)
			}
		}
		foundBefore = foundNow
		if len(foundNow) == 0 { // no second round is due, so sleep until a history may have been deleted
			select {
			case <-cibChanged:
			case <-ctx.Done():
				return
			}
		}
		if !wake.Sleep(ctx, voterInterval) {
			return
		}
	}
}

// needsProbe reports whether a stray is known to run, and nothing else is about to record it. The cluster's own
// monitors notice a resource that counts as stopped, but was started by hand.
func (s strays) needsProbe(stray *executor.Active) bool {
	isRunning := stray.Role == executor.RoleStarted || stray.Role == executor.RolePromoted
	resultIsComing := stray.InFlight != "" // an operation of the resource is under way
	// A node that is not online yet needs no such probe: the cluster probes all its resources when it joins.
	return isRunning && !resultIsComing && s.record().Online
}

func (s strays) probe(ctx context.Context, stray *executor.Active) {
	s.log.Warn("a resource is running here but is not recorded in the CIB; probing and recording it again",
		"rsc", stray.ID)
	if err := s.exec.Execute(ctx, executor.Order{Op: oneOff(stray.Op, resources.ActionMonitor)}); err != nil {
		s.log.Debug("cannot start the probe yet", "rsc", stray.ID, "err", err)
	}
}

var errStillRuns = errors.New("it may still be running here: stop it by hand")

// stop stops all strays in the reverse order of their starts. It gives up at the first failure.
func (s strays) stop(ctx context.Context) error {
	for _, stray := range slices.Backward(s.list()) {
		s.log.Warn("stopping a resource that is not recorded in the CIB", "rsc", stray.ID)
		result, err := s.exec.Try(ctx, executor.Order{Op: oneOff(stray.Op, resources.ActionStop)})
		if err != nil || !succeeded(result) {
			return fmt.Errorf("%s, which is not recorded in the CIB, could not be stopped (exit %d %s): %w",
				stray.ID, result.Code, result.Reason, cmp.Or(err, errStillRuns))
		}
	}
	return nil
}

// oneOff returns an operation with the resource and the parameters of op, which runs the action once.
func oneOff(op resources.Op, action resources.Action) resources.Op {
	op.Action, op.Interval, op.Timeout = action, 0, resources.DefaultTimeout
	return op
}
