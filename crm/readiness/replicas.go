package readiness

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file finds the copies of data on a node that have yet to catch up: mirrored disks, and replicas of databases.

// Backlog is a copy of data that could not take over yet.
type Backlog struct {
	Resource string
	Mirror   string // the name in DRBD's configuration; "" for a database
	Reason   string
	Prospect Prospect
}

// Prospect says whether waiting will end a [Backlog].
type Prospect int

const (
	Uncertain Prospect = iota // only a changing Reason shows progress
	Copying                   // the disks are being synchronized or compared, which may take hours
	Hopeless                  // a person must act
)

// toleratedLag is the lag of a replica, in seconds, with which the mysql agent allows a switch.
const toleratedLag = 1

// Backlogs returns what a node's copies lack. A copy whose source runs nowhere has nothing to catch up with.
func (c *Cluster) Backlogs(node string) (all []Backlog) {
	n, known := c.s.Node(node)
	if !known {
		return nil
	}
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		isReplicated := r.Kind == model.Primitive && r.Promotable && (isRunningMirror(r) || isDatabase(agentOf(r)))
		runsElsewhere := r.IsActive() && r.Active[0] != n.Index
		isListed := slices.ContainsFunc(all, func(b Backlog) bool { return b.Resource == r.BaseID })
		if !isReplicated || !r.Managed || !runsElsewhere || isListed {
			continue
		}
		if b, isBehind := c.backlog(r, n); isBehind {
			all = append(all, b)
		}
	}
	return all
}

// backlog compares the instance on n with source, which is an instance of the same clone on another node.
func (c *Cluster) backlog(source *status.Resource, n *status.Node) (b Backlog, isBehind bool) {
	b = Backlog{Resource: source.BaseID}
	at := slices.IndexFunc(n.Active, func(i status.ResID) bool { return c.s.Resources[i].BaseID == source.BaseID })
	if at < 0 || c.s.Resources[n.Active[at]].Failed {
		const ignoreExpired, includeFillers = true, false
		failures, _ := c.ev.FailCount(source.Index, n.Index, ignoreExpired, includeFillers, nil)
		b.Reason, b.Prospect = "it has failed there", Hopeless
		return b, failures > 0 // an instance that is absent without a failure is not waited for
	}
	own := &c.s.Resources[n.Active[at]]
	if own.Role == status.RolePromoted {
		return b, false
	}
	warning := monitorWarning(own, n)
	if isRunningMirror(own) {
		b, isBehind = c.diskBacklog(own, n, warning.Exists())
	} else if source.Role == status.RolePromoted {
		lag, err := strconv.Atoi(n.Attributes[own.BaseID+"-lag"])
		b.Reason = fmt.Sprintf("it is %d s behind the primary", lag)
		lagsTooMuch := err == nil && lag > toleratedLag
		isBehind = warning.Exists() || lagsTooMuch
	}
	b.Reason = cmp.Or(warning.Reason(), b.Reason)
	if warning.NeedsPerson() {
		b.Prospect = Hopeless
	}
	return b, isBehind
}

// diskBacklog judges a disk by its promotion score, because its monitor also warns of things that no waiting cures.
func (c *Cluster) diskBacklog(own *status.Resource, n *status.Node, isDegraded bool) (b Backlog, isBehind bool) {
	mirrors := c.Mirrors()
	m := mirrors[slices.IndexFunc(mirrors, func(m Mirror) bool { return m.Primitive == own.BaseID })]
	d := m.Disks[slices.IndexFunc(m.Disks, func(d Disk) bool { return d.Node == n.Name })]
	b = Backlog{Resource: own.BaseID, Mirror: m.Name, Reason: "its disk cannot be promoted yet"}
	awaitsComparison := d.Unverified && d.Apart.IsZero()
	if d.Syncing || awaitsComparison {
		b.Prospect = Copying
	}
	params := c.ev.Params(own.Index, n.Index)
	if neverHasScore, _ := resources.ParseBool(params["remove_master_score_if_peer_primary"]); neverHasScore {
		return b, isDegraded
	}
	return b, !d.InSync || d.Unverified || !m.MayPromote(d)
}

// monitorWarning returns the monitor result which says that an instance runs, but could not take over. It returns the
// zero value if there is none.
func monitorWarning(r *status.Resource, n *status.Node) (warning command.Operation) {
	for op := range command.ReadRecord(n.State).History(r.HistoryName()).Monitors() {
		if op.Degraded() && op.Impact() != resources.ImpactAdvisory {
			return op
		}
	}
	return warning
}
