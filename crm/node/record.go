package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"systole/crm/cluster"
	"systole/crm/command"
	"systole/resources"
	"systole/resources/executor"
)

// This file repairs the CIB when it has lost something: the record of a resource that still runs, or a node of the cluster.

// keepRecord makes sure that the CIB knows which resources run here. Deleting a resource's history normally leads to a
// probe. But nobody probes a resource that was deleted from the configuration, or while probes are switched off. And
// with a DC of an older release, "cibadmin --erase" also deletes the status. So this node probes what is missing. It
// first waits a moment, because results and probes may still be on their way.
func (n *Node) keepRecord(ctx context.Context) {
	var missing []string
	for {
		next := n.store.Snapshot().Next
		var again []string
		for _, a := range n.forgotten() {
			// A resource that counts as stopped may have been started by hand. The cluster's own monitors notice that.
			if a.InFlight != "" || a.Role < executor.RoleStarted || !command.RecordOf(n.CIB(), n.cfg.Name).Online {
				continue
			}
			again = append(again, a.ID)
			if !slices.Contains(missing, a.ID) {
				continue
			}
			n.log.Warn("a resource runs here but is not recorded in the CIB: it is probed and recorded again", "rsc", a.ID)
			if err := n.exec.Execute(ctx, executor.Order{Op: once(a.Op, resources.ActionMonitor)}); err != nil {
				n.log.Debug("the probe could not begin yet", "rsc", a.ID, "err", err)
			}
		}
		if missing = again; len(missing) == 0 {
			select {
			case <-next:
			case <-ctx.Done():
				return
			}
		}
		if !sleep(ctx, voterInterval) {
			return
		}
	}
}

// stopForgotten stops the resources that the DC does not know about, before this node leaves.
func (n *Node) stopForgotten(ctx context.Context) error {
	for _, a := range slices.Backward(n.forgotten()) {
		n.log.Warn("stopping a resource that is not recorded in the CIB", "rsc", a.ID)
		res, err := n.exec.Try(ctx, executor.Order{Op: once(a.Op, resources.ActionStop)})
		if err != nil || res.Status != resources.StatusDone || res.Code != resources.OK {
			return fmt.Errorf("%s could not be stopped; it is not recorded in the CIB: exit %d %s: %w", a.ID, res.Code, res.Reason, cmp.Or(err, errStillRuns))
		}
	}
	return nil
}

var errStillRuns = errors.New("it may still run here: stop it by hand")

// forgotten returns the resources that run here and are not in this node's history, in the order in which they were started.
func (n *Node) forgotten() []*executor.Active {
	c := n.CIB()
	return slices.DeleteFunc(slices.Clone(n.exec.Active()), func(a *executor.Active) bool { return command.RecordOf(c, n.cfg.Name).History(a.ID).Last().Exists() })
}

// once turns an operation of a resource into another one that runs once, such as a probe or a stop.
func once(op resources.Op, a resources.Action) resources.Op {
	op.Action, op.Interval, op.Timeout = a, 0, resources.DefaultTimeout
	return op
}

// keepMembers adds nodes to the CIB that have a copy of the log and are missing there. Only the DC calls it.
func (n *Node) keepMembers(ctx context.Context) {
	known := command.NodeNames(n.CIB())
	for _, name := range n.gateway.members() {
		if slices.Contains(known, name) {
			continue
		}
		n.log.Warn("a node of the cluster was missing in the CIB: it is added again", "node", name)
		if err := n.configure(ctx, cluster.Entrant{Name: name}); err != nil && ctx.Err() == nil {
			n.log.Warn("the missing node could not be added to the CIB", "node", name, "err", err)
		}
	}
}
