package executor

import "systole/resources"

// This file decides from the result of an operation whether a resource runs.

// Role is the state of a resource on this node, as far as the executor knows it.
type Role int

// The roles. RoleUnknown means that the resource may be active: an operation has failed, was interrupted or has not ended.
// Only a successful stop or a probe may give RoleStopped.
const (
	RoleStopped Role = iota
	RoleUnknown
	RoleStarted
	RolePromoted
)

// String returns the name of the role as in the CIB.
func (r Role) String() string {
	switch r {
	case RoleStopped:
		return "Stopped"
	case RoleStarted:
		return "Started"
	case RolePromoted:
		return "Promoted"
	default:
		return "Unknown"
	}
}

// activatesHere reports whether an action can make a resource active or promoted on this node.
func activatesHere(a resources.Action) bool { return a.MayActivate() && a != resources.ActionMigrateTo }

// starts reports whether a resource runs with the parameters of the order after this action.
func starts(a resources.Action) bool {
	return a == resources.ActionStart || a == resources.ActionMigrateFrom
}

// endsRecurring reports whether an action changes the role. Then the recurring monitors end when the order is accepted,
// and the DC orders new ones.
func endsRecurring(a resources.Action) bool {
	switch a {
	case resources.ActionStart, resources.ActionStop, resources.ActionPromote, resources.ActionDemote,
		resources.ActionMigrateTo, resources.ActionMigrateFrom:
		return true
	}
	return false
}

// reloaded reports whether a resource runs with new parameters after this operation.
func reloaded(op resources.Op, res resources.Result) bool {
	return (op.Action == resources.ActionReload || op.Action == resources.ActionReloadAgent) && succeeded(res)
}

// destination returns the target of a migrate_to; "" for other operations.
func destination(op resources.Op) string {
	if op.Action != resources.ActionMigrateTo {
		return ""
	}
	return op.Meta["migrate_target"]
}

func succeeded(res resources.Result) bool {
	return res.Status == resources.StatusDone && res.Code == resources.OK
}

// roleAfter returns the role after an operation. Without a clear answer of the agent it is
// RoleUnknown.
func roleAfter(was Role, op resources.Op, res resources.Result) Role {
	done := res.Status == resources.StatusDone
	switch op.Action {
	case resources.ActionStart, resources.ActionDemote, resources.ActionMigrateFrom:
		if done && (res.Code == resources.OK || res.Code == resources.Degraded) {
			return RoleStarted
		}
		return RoleUnknown
	case resources.ActionPromote:
		if done && (res.Code == resources.OK || res.Code == resources.DegradedPromoted) {
			return RolePromoted
		}
		return RoleUnknown
	case resources.ActionStop:
		if done && (res.Code == resources.OK || res.Code == resources.NotRunning) {
			return RoleStopped
		}
		return RoleUnknown
	case resources.ActionMonitor:
		return roleAfterMonitor(was, op, res, done)
	default:
		return was
	}
}

// unpromotedAfter reports whether an instance is known not to be promoted after an operation; was is the value before.
func unpromotedAfter(was bool, op resources.Op, res resources.Result) bool {
	code := res.Code.Plain()
	if code == resources.RunningPromoted || code == resources.FailedPromoted {
		return false
	}
	provesRole := op.Action == resources.ActionDemote || op.Action == resources.ActionStop || op.IsProbe()
	answered := code == resources.OK || code == resources.NotRunning && op.IsProbe()
	return was || provesRole && answered && res.Status == resources.StatusDone
}

func roleAfterMonitor(was Role, op resources.Op, res resources.Result, done bool) Role {
	switch {
	case done && (res.Code == resources.OK || res.Code == resources.Degraded):
		return RoleStarted
	case done && (res.Code == resources.RunningPromoted || res.Code == resources.DegradedPromoted):
		return RolePromoted
	case done && op.IsProbe() && (res.Code == resources.NotRunning || res.Code == resources.ErrInstalled):
		return RoleStopped
	case was == RoleStopped && !op.IsProbe(): // a failed recurring monitor cannot have started it
		return was
	default:
		return RoleUnknown // parts of a failed service may still run; only a stop makes that certain
	}
}
