package command

import (
	"cmp"
	"slices"

	"systole/crm/config/cib"
	"systole/resources"
)

// This file derives from an operation history what a resource may be doing on a node. The answer is an upper bound, on
// which safety depends. crm/control/activity adds the resources that have no history yet.

// Activity returns the most that the resource may be doing. promotable says whether the resource is currently configured as
// promotable. A recorded promotion counts even if it is not.
type Activity uint8

// The activities.
const (
	Stopped       Activity = iota // a stop or a probe has shown that, and nothing has happened since
	MayRun                        // it may be active, but is not promoted
	MayBePromoted                 // it may be active in any role
)

// AttrUnpromoted is the key in [Result.Extra] with which a node says that an instance was not promoted when an
// operation failed. The record of the failure replaces the one that had shown this. The value is "true".
const AttrUnpromoted = "unpromoted"

// Unknown is the activity of a resource about which nothing is known.
func Unknown(promotable bool) Activity {
	if promotable {
		return MayBePromoted
	}
	return MayRun
}

// Activity returns the most that the resource may be doing. promotable is the present configuration; a recorded
// promotion counts without it.
func (h History) Activity(promotable bool) Activity {
	last, unknown := h.Last(), Unknown(promotable)
	if last.Stopped() && last.Call() < 0 { // a stop that the DC has recorded itself; it supersedes all results of the node
		return Stopped
	}
	found := h.monitoredActivity(last, unknown)
	switch {
	case last.Exists():
		return max(last.activityAfter(unknown), found)
	case found == Stopped: // nothing at all is recorded
		return unknown
	}
	return found
}

// monitoredActivity returns the activity that monitors and failures since the last operation show; Stopped if none.
func (h History) monitoredActivity(last Operation, unknown Activity) (found Activity) {
	for _, op := range h.currentFindings(last) {
		switch {
		case op.Interval() == 0 && op.Action() != resources.ActionMigrateTo: // a non-recurring operation has failed
			found = op.activityAfter(unknown)
		case op.showsPromotion():
			found = MayBePromoted
		case op.Code().Plain() == resources.OK, !last.Exists() && op.Stopped():
			found = MayRun
		case !last.Exists():
			found = max(found, unknown)
		case !op.Stopped():
			found = max(found, MayRun)
		}
	}
	return found
}

// currentFindings returns the monitor results and the last failure, as far as last has not superseded them; oldest first.
func (h History) currentFindings(last Operation) (all []Operation) {
	mayBeReload := last.returned(resources.ActionStart, resources.OK) // a reload is recorded as a start, but keeps the role
	for op := range h.Monitors() {
		if !op.Pending() && (op.Call() > last.Call() || mayBeReload || !last.Exists()) {
			all = append(all, op)
		}
	}
	if failure := h.LastFailure(); failure.Exists() && !last.Pending() && failure.Call() > last.Call() {
		all = append(all, failure)
	}
	slices.SortFunc(all, func(a, b Operation) int { return cmp.Compare(a.Call(), b.Call()) })
	return all
}

// activityAfter returns the activity after a non-recurring operation, or unknown after a failure that proves nothing.
func (o Operation) activityAfter(unknown Activity) Activity {
	action := o.Action()
	succeeded := o.Status() == resources.StatusDone && o.Code().Plain() == resources.OK
	switch {
	case o.Stopped(), o.FoundAbsent():
		return Stopped
	case action == resources.ActionPromote, o.showsPromotion():
		return MayBePromoted
	case succeeded, o.returned(resources.ActionDemote, resources.NotRunning), o.Unpromoted():
		return MayRun
	case action == resources.ActionDemote:
		return MayBePromoted
	case action == resources.ActionStart && o.Pending():
		return MayRun
	}
	return unknown
}

// Unpromoted reports whether the record has [AttrUnpromoted].
func (o Operation) Unpromoted() bool { return cib.True(o.get(AttrUnpromoted)) }

func (o Operation) showsPromotion() bool {
	code := o.Code().Plain()
	return code == resources.RunningPromoted || code == resources.FailedPromoted
}

// FoundAbsent reports whether a probe has found that the resource cannot run on the node, and so does not: its programs
// are not installed there, or its parameters do not fit that node.
func (o Operation) FoundAbsent() bool {
	if o.Action() != resources.ActionMonitor || o.Interval() > 0 {
		return false
	}
	switch o.Status() {
	case resources.StatusNotInstalled, resources.StatusErrorHard, resources.StatusNoFenceDevice, resources.StatusNoSecrets:
		return true
	case resources.StatusDone, resources.StatusError:
		return o.Code() == resources.ErrInstalled || o.Code() == resources.ErrArgs
	}
	return false
}
