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

// This file repairs the CIB when it has lost the record of a resource that still runs.

// strays finds the resources that run here and are missing in this node's history.
type strays struct {
	log    *slog.Logger
	store  replica
	record func() command.NodeRecord

	exec *executor.Executor
}

// run makes sure that the CIB knows which resources run here. Deleting a resource's history normally leads to a
// probe. But nobody probes a resource that was deleted from the configuration, or while probes are switched off.
// So this node probes what is missing. It
// first waits a moment, because results and probes may still be on their way.
func (s strays) run(ctx context.Context) {
	var missing []string // found in the previous round; only what is found twice in a row is probed
	for {
		next := s.store.Snapshot().Next
		var again []string
		for _, a := range s.list() {
			// A resource that counts as stopped may have been started by hand. The cluster's own monitors notice that.
			if a.InFlight != "" || a.Role < executor.RoleStarted || !s.record().Online {
				continue
			}
			again = append(again, a.ID)
			if !slices.Contains(missing, a.ID) {
				continue
			}
			s.log.Warn("a resource is running here but is not recorded in the CIB; probing and recording it again", "rsc", a.ID)
			if err := s.exec.Execute(ctx, executor.Order{Op: once(a.Op, resources.ActionMonitor)}); err != nil {
				s.log.Debug("cannot start the probe yet", "rsc", a.ID, "err", err)
			}
		}
		missing = again
		if len(missing) == 0 {
			select {
			case <-next:
			case <-ctx.Done():
				return
			}
		}
		if !wake.Sleep(ctx, voterInterval) {
			return
		}
	}
}

// stop stops the resources that the DC does not know about, before this node leaves.
func (s strays) stop(ctx context.Context) error {
	for _, a := range slices.Backward(s.list()) {
		s.log.Warn("stopping a resource that is not recorded in the CIB", "rsc", a.ID)
		res, err := s.exec.Try(ctx, executor.Order{Op: once(a.Op, resources.ActionStop)})
		if err != nil || res.Status != resources.StatusDone || res.Code != resources.OK {
			return fmt.Errorf("%s, which is not recorded in the CIB, could not be stopped (exit %d %s): %w", a.ID, res.Code, res.Reason, cmp.Or(err, errStillRuns))
		}
	}
	return nil
}

var errStillRuns = errors.New("it may still be running here: stop it by hand")

// list returns the resources that run here and are not in this node's history, in the order in which they were started.
func (s strays) list() []*executor.Active {
	r := s.record()
	return slices.DeleteFunc(slices.Clone(s.exec.Active()), func(a *executor.Active) bool { return r.History(a.ID).Last().Exists() })
}

// once turns an operation of a resource into another one that runs once, such as a probe or a stop.
func once(op resources.Op, a resources.Action) resources.Op {
	op.Action, op.Interval, op.Timeout = a, 0, resources.DefaultTimeout
	return op
}
