package status

import (
	"strings"

	"systole/crm/command"
	"systole/resources"
)

// This file replays the recorded operations of one resource on one node, oldest first, to find its role and failures.

// replayState is the state of one resource on one node, as it follows from the operations that have been replayed so far.
type replayState struct {
	role      Role        // RoleUnknown until an operation reveals it
	onFail    OnFail      // the most severe on-fail of the unresolved failures
	failed    *entry      // the latest failure
	roleLimit failureRule // the unresolved failure that limits the next role
}

// replay applies one operation of the history to b. later are the operations that follow it on the node.
func (h *historyReader) replay(r ResID, n NodeID, b *replayState, e *entry, later []entry) {
	if e.running() {
		h.replayPending(r, n, b, e)
		return
	}
	h.clearIfReconfigured(r, n, e)
	done := true
	if code, ended := statusCodes[e.status]; ended {
		e.code, done = code, false
	}
	if code, degraded := degradedCodes[e.code]; degraded && done {
		e.code = code
		h.report(r, n, e)
	}
	f := codeMeanings[e.code]
	if e.task == resources.ActionMigrateTo {
		h.migrated(r, n, b, e, later)
	}
	switch {
	case done && f.conclusive && (e.code == e.expected || e.probe()):
		h.succeed(&h.Resources[r], b, e)
	case h.expired(r, n, e):
		if e.recurring() {
			h.Expired = append(h.Expired, e.op)
		}
	case f.role == RoleStopped && e.task == resources.ActionMonitor && !h.Resources[r].Managed:
		b.role, b.onFail = RoleStopped, OnFailIgnore // an unmanaged resource may be stopped by hand
	default:
		h.fail(r, n, b, e)
	}
}

// replayPending applies an operation that has not finished yet.
func (h *historyReader) replayPending(r ResID, n NodeID, b *replayState, e *entry) {
	failedSince := b.failed != nil && e.recurring() && b.failed.task == e.task && b.failed.interval == e.interval && b.failed.changed >= e.changed
	if e.probe() || failedSince {
		return
	}
	rsc := &h.Resources[r]
	if target, ok := h.names.nodes[e.op.Get("migrate_target")]; ok && e.task == resources.ActionMigrateTo && h.Nodes[n].Unclean {
		h.want(Want{Kind: WantStop, Res: r, Node: target}) // it may have arrived
	}
	if role, ok := pendingRoles[e.task]; ok {
		b.role = role
	}
	rsc.StartPending = rsc.StartPending || e.task == resources.ActionStart
	rsc.PendingTask, rsc.PendingNode = string(e.task), n
	rsc.Progress = e.op.Get("exit-reason")
}

// succeed applies an operation that ended as expected. That may resolve earlier failures.
func (h *historyReader) succeed(rsc *Resource, b *replayState, e *entry) {
	o, ok := succeeded[e.task]
	switch role := codeMeanings[e.code].role; {
	case role == RoleStopped:
		b.role, o.resolves = RoleStopped, inactive
	case ok:
		b.role = o.role
	case e.task != resources.ActionMonitor: // the first half of a migration
		return
	default:
		if role == RoleStarted && rsc.Promotable && b.role <= RoleStopped {
			role = RoleUnpromoted // found, not started
		}
		b.role = max(b.role, role)
		if b.failed != nil && b.failed.task == e.task && b.failed.interval == e.interval {
			o.resolves = recovery
		}
	}
	if b.failed != nil && e.hidesRecoveryFrom(b.failed) {
		o.resolves = max(o.resolves, recovery)
	}
	awaitsReconnect := b.onFail == OnFailResetRemote && rsc.ReconnectInterval > 0 && o.resolves == recovery
	if o.resolves >= consequences[b.onFail].endsWith && !awaitsReconnect {
		b.onFail, b.roleLimit = OnFailIgnore, failureRule{}
	}
}

// fail applies an operation that failed: it reports the failure, adds any bans, and notes the on-fail reaction in b.
func (h *historyReader) fail(r ResID, n NodeID, b *replayState, e *entry) {
	rsc := &h.Resources[r]
	missing := e.status == resources.StatusNotInstalled
	absent := command.ReadOperation(e.op).FoundAbsent() && !h.Bundled(r)
	if !absent || !e.expectedAbsence() {
		h.report(r, n, e)
	}
	if absent {
		h.ban(h.Whole(r), n, NoFailure, strings.TrimSuffix("the probe reported that the resource cannot run here: "+e.op.Get("exit-reason"), ": "))
		b.role = RoleStopped
		return
	}
	onFail := h.ev.OpMeta(r, string(e.task), e.interval, false).OnFail
	if e.task == resources.ActionStop && scopeOf(e) == thisNode && !h.CanFence(n) {
		onFail = OnFailBlock // the resource may still be running
	}
	if onFail == OnFailIgnore && !missing {
		rsc.FailureIgnored = true
		switch e.code = e.expected; {
		case e.probe():
			e.code = resources.NotRunning
		case e.code == noCode:
			e.code = resources.OK
		}
		h.succeed(&h.Resources[r], b, e)
		return
	}
	withContainer := e.task == resources.ActionStop && onFail == OnFailRestartContainer // it goes down with that, so the stop counts as done
	if scope := scopeOf(e); scope != transient && !withContainer {
		where, why := n, "operation failed with a permanent error"
		origin := PermanentError
		if scope == everywhere && rsc.FailureRetry == 0 {
			where = NoNode
		}
		if missing {
			why = "agent is not installed"
			origin = FailedOperation
		}
		h.ban(h.Whole(r), where, origin, why)
		if onFail == OnFailIgnore {
			onFail = OnFailBan
		}
	}
	b.role = max(b.role, RoleStarted, codeMeanings[e.code].role, codeMeanings[e.expected].role)
	if !e.recurring() && command.ReadOperation(e.op).Unpromoted() { // it has replaced the record of a demote
		b.role = min(b.role, RoleUnpromoted)
	}
	for _, m := range failureRules {
		if m.task == e.task && (m.onFail == OnFailIgnore || m.onFail == onFail) {
			h.applyFailureRule(r, n, b, m)
			break
		}
	}
	b.onFail, b.failed = max(b.onFail, onFail), e
}

func (h *historyReader) applyFailureRule(r ResID, n NodeID, b *replayState, m failureRule) {
	rsc := &h.Resources[r]
	if m.role != RoleUnknown {
		b.role = m.role
	}
	if m.next != RoleUnknown {
		b.roleLimit = m
	}
	if m.avoid {
		h.ban(r, n, FailedStop, m.why)
	}
	rsc.FailureIgnored = rsc.FailureIgnored || m.ignored
}

// report adds a failure to Status.Failures. The history may hold it twice (as _last_failure_0 too), but it is listed once.
func (h *historyReader) report(r ResID, n NodeID, e *entry) {
	if !h.Nodes[n].Online {
		return
	}
	f := Failure{Op: e.op, Node: n, Res: r}
	if last := len(h.Failures) - 1; last >= 0 && h.Failures[last].Res == r && h.Failures[last].Node == n &&
		h.Failures[last].Op.Get("call-id") == e.op.Get("call-id") {
		h.Failures[last] = f
		return
	}
	h.Failures = append(h.Failures, f)
}
