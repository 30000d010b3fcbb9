package node

import (
	"fmt"
	"slices"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/node/leaseholder"
	"systole/resources"
	"systole/resources/executor"
	"systole/resources/plaintext"
)

// This file protects unmanaged resources, which nobody would start again, from being stopped at the end of the lease, and
// warns if they were stopped anyway. See "Unmanaged resources" in crm/node/leaseholder/DESIGN.md.

// unmanaged knows which resources on this node the cluster leaves alone.
type unmanaged struct {
	name string
	cib  func() *cib.CIB

	config *configCache
	// stopped are the instances that the end of the lease has stopped here. The DC deletes the history of a lost node, so the
	// cause must be reported again with the probe that follows. Only the reporter's goroutine uses it.
	stopped map[string]bool
}

// only reports whether resources are active here, and all are unmanaged or the node is in maintenance. Fence devices do not
// count.
func (u *unmanaged) only(active []*executor.Active) (only bool) {
	c := u.cib()
	for _, a := range active {
		switch {
		case a.Op.Agent.Class == resources.ClassStonith:
		case u.config.isManaged(c, a.ID):
			return u.config.inMaintenance(c, u.name)
		default:
			only = true
		}
	}
	return only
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
			if last := h.Last(); last.StoppedByLease() && last.Stopped() && !u.config.isManaged(c, h.Resource()) && !handledSince(c, h) {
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
		return last.Exists() && last.Action() != resources.ActionMonitor && !last.StoppedByLease() && !last.Changed().Before(h.Last().Changed())
	})
}

// Manages reports whether the cluster may start and stop an instance on this node.
func (n *Node) Manages(instance string) bool {
	c := n.lastKnown()
	return n.intake.config.isManaged(c, instance) && !n.intake.config.inMaintenance(c, n.name)
}
