package node

import (
	"fmt"
	"slices"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/node/leaseholder"
	"systole/resources"
	"systole/resources/executor"
	"systole/resources/plaintext"
)

// A node stops its resources when its lease (its permission to run them) ends, but nobody would start an unmanaged one again.
// This file finds out whether a node runs only unmanaged resources, so that they can be spared, and warns if any were stopped.

// unmanaged knows which resources on this node the cluster leaves alone.
type unmanaged struct {
	name string
	cib  func() *cib.CIB

	config *configCache
	// stopped are the instances that the end of the lease has stopped here. The DC deletes the history of a lost node, so the
	// cause must be reported again with the probe that follows. Only the reporter's goroutine uses it.
	stopped map[string]bool
}

// runsOnlyUnmanaged reports whether this node runs at least one resource, and the cluster manages none of them. A node in
// maintenance has no managed resources. Fence devices are ignored.
func (u *unmanaged) runsOnlyUnmanaged(active []*executor.Active) (foundUnmanaged bool) {
	c := u.cib()
	for _, a := range active {
		switch {
		case a.Op.Agent.Class == resources.ClassStonith:
		case u.config.isManaged(c, a.ID):
			return u.config.inMaintenance(c, u.name)
		default:
			foundUnmanaged = true
		}
	}
	return foundUnmanaged
}

// stoppedByLease reports whether a result shows an unmanaged instance that was stopped because the lease ended. It keeps state,
// so call it for every result, in order.
func (u *unmanaged) stoppedByLease(instance string, r executor.Report) (byLease bool) {
	switch {
	case r.Cause == leaseholder.LeaseEnded && r.Op.Action == resources.ActionStop:
		u.stopped[instance], byLease = true, true
	case r.Op.IsProbe() || r.Op.Action.MayActivate():
		byLease = u.stopped[instance] && r.Result.Code == resources.NotRunning
		delete(u.stopped, instance)
	}
	return byLease && !u.config.isManaged(u.cib(), instance)
}

// warnings name the unmanaged resources that the end of a lease has stopped, and that nobody has started since.
func (u *unmanaged) warnings() (out []string) {
	c := u.cib()
	for r := range command.Records(c) {
		var ids []string
		for h := range r.Histories() {
			stoppedByLease := h.Last().StoppedByLease() && h.Last().Stopped()
			if stoppedByLease && !u.config.isManaged(c, h.Resource()) && !handledSince(c, h) {
				ids = append(ids, h.Resource())
			}
		}
		if ids != nil {
			out = append(out, fmt.Sprintf("Node %s stopped %s when it lost its lease (its permission to run resources). These resources are unmanaged, so the cluster will not start them again. "+
				`Return them to cluster control ("crm resource manage" or "crm resource maintenance RESOURCE off"), or start them by hand and run "crm resource refresh".`, r.Name, plaintext.Some(ids, namesShown)))
		}
	}
	return out
}

// handledSince reports whether the cluster has done more than probe a resource, on any node, since the last operation of a history.
func handledSince(c *cib.CIB, h command.History) bool {
	return slices.ContainsFunc(slices.Collect(command.Records(c)), func(r command.NodeRecord) bool {
		last := r.History(h.Resource()).Last()
		byCluster := last.Exists() && last.Action() != resources.ActionMonitor && !last.StoppedByLease()
		return byCluster && last.Changed().Compare(h.Last().Changed()) >= 0
	})
}

// Manages reports whether the cluster may start and stop an instance on this node.
func (n *Node) Manages(instance string) bool {
	c := n.lastKnown()
	return n.intake.config.isManaged(c, instance) && !n.intake.config.inMaintenance(c, n.name)
}
