package node

import (
	"fmt"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/node/leaseholder"
	"systole/resources"
	"systole/resources/executor"
	"systole/resources/plaintext"
)

// The cluster neither starts nor stops an unmanaged resource. But a node stops all its resources when its lease (its
// permission to run them) ends, and nobody would start an unmanaged one again. So this file finds out whether a node
// runs only unmanaged resources, in which case it keeps them. If it runs others too, and has stopped all, this file
// warns the administrator.

// unmanaged knows which resources on this node the cluster leaves alone.
type unmanaged struct {
	name   string
	cib    func() *cib.CIB // this node's copy of the replicated configuration and status
	config *configCache

	// stoppedAtLeaseEnd has the resources that the end of the lease has stopped here, and that were not probed or
	// started since. Only the reporter's goroutine uses it.
	stoppedAtLeaseEnd map[string]bool
}

// runsOnlyUnmanaged reports whether this node runs at least one resource, and the cluster manages none of them. Fence
// devices do not count.
func (u *unmanaged) runsOnlyUnmanaged(active []*executor.Active) bool {
	c := u.cib()
	runsAny := false
	for _, resource := range active {
		if resource.Op.Agent.Class == resources.ClassStonith {
			continue
		}
		if u.config.isManaged(c, resource.ID) {
			// One managed resource makes the answer no, unless this node is in maintenance: then none is managed.
			return u.config.inMaintenance(c, u.name)
		}
		runsAny = true
	}
	return runsAny
}

// trackLeaseStop updates stoppedAtLeaseEnd, so call it for every result, in order. It returns true if the result must
// be marked in the CIB as "stopped by lease". Two results of an unmanaged resource get that mark:
//
//  1. The stop at the end of the lease.
//  2. The first probe after the node's return, if it finds the resource still stopped. The cluster deletes the
//     operation history of a lost node, so the first mark may be gone by then.
func (u *unmanaged) trackLeaseStop(instance string, report executor.Report) (mustMark bool) {
	byLease := false
	switch {
	case report.Op.Action == resources.ActionStop && report.Cause == leaseholder.LeaseEnded:
		u.stoppedAtLeaseEnd[instance] = true
		byLease = true
	case report.Op.IsProbe() || report.Op.Action.MayActivate(): // a probe or a start ends the tracking
		byLease = u.stoppedAtLeaseEnd[instance] && report.Result.Code == resources.NotRunning
		delete(u.stoppedAtLeaseEnd, instance)
	}
	return byLease && !u.config.isManaged(u.cib(), instance)
}

// warnings names, for each node, the unmanaged resources that are marked as "stopped by lease", and that nobody has
// started since.
func (u *unmanaged) warnings() (warnings []string) {
	c := u.cib()
	for node := range command.Records(c) {
		var ids []string
		for history := range node.Histories() {
			isMarkedAndStopped := history.Last().StoppedByLease() && history.Last().Stopped()
			if isMarkedAndStopped && !u.config.isManaged(c, history.Resource()) && !handledSince(c, history) {
				ids = append(ids, history.Resource())
			}
		}
		if ids != nil {
			warnings = append(warnings, fmt.Sprintf(
				"Node %s stopped %s when it lost its lease (its permission to run resources). "+
					"These resources are unmanaged, so the cluster will not start them again. "+
					`Return them to cluster control ("crm resource manage" or `+
					`"crm resource maintenance RESOURCE off"), or start them by hand and run "crm resource refresh".`,
				node.Name, plaintext.Some(ids, namesShown)))
		}
	}
	return warnings
}

// handledSince reports whether the cluster has done more than monitor a resource, on any node, since the last operation
// in one node's history of that resource.
func handledSince(c *cib.CIB, history command.History) bool {
	since := history.Last().Changed()
	for node := range command.Records(c) {
		last := node.History(history.Resource()).Last()
		isByCluster := last.Exists() && last.Action() != resources.ActionMonitor && !last.StoppedByLease()
		if isByCluster && !last.Changed().Before(since) {
			return true
		}
	}
	return false
}

// Manages reports whether the cluster may start and stop an instance on this node.
func (n *Node) Manages(instance string) bool {
	c := n.lastKnown()
	return n.intake.config.isManaged(c, instance) && !n.intake.config.inMaintenance(c, n.name)
}
