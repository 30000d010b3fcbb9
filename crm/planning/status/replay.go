package status

import (
	"strings"

	"systole/crm/consensus/command"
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

// replay applies one operation of the history to state. later are the operations that follow it on the node.
func (h *historyReader) replay(r ResID, n NodeID, state *replayState, e *entry, later []entry) {
	if e.running() {
		h.replayPending(r, n, state, e)
		return
	}
	h.clearIfReconfigured(r, n, e)
	agentExited := true
	if code, ended := statusCodes[e.status]; ended {
		e.code, agentExited = code, false
	}
	if code, degraded := degradedCodes[e.code]; degraded && agentExited {
		e.code = code
		h.report(r, n, e)
	}
	meaning := codeMeanings[e.code]
	if e.task == resources.ActionMigrateTo {
		h.migrated(r, n, state, e, later)
	}
	switch {
	case agentExited && meaning.conclusive && (e.code == e.expected || e.probe()):
		h.succeed(&h.Resources[r], state, e)
	case h.expired(r, n, e):
		if e.recurring() {
			h.Expired = append(h.Expired, e.op)
		}
	case meaning.role == RoleStopped && e.task == resources.ActionMonitor && !h.Resources[r].Managed:
		state.role, state.onFail = RoleStopped, OnFailIgnore // an unmanaged resource may be stopped by hand
	default:
		h.fail(r, n, state, e)
	}
}

// replayPending applies an operation that has not finished yet.
func (h *historyReader) replayPending(r ResID, n NodeID, state *replayState, e *entry) {
	sameOpFailed := state.failed != nil && e.recurring() && state.failed.task == e.task && state.failed.interval == e.interval
	failedSince := sameOpFailed && state.failed.changed >= e.changed
	if e.probe() || failedSince {
		return
	}
	rsc := &h.Resources[r]
	if target, ok := h.names.nodes[e.op.Get("migrate_target")]; ok && e.task == resources.ActionMigrateTo && h.Nodes[n].Unclean {
		h.want(Want{Kind: WantStop, Res: r, Node: target}) // the source was lost in mid-migration, so r may be on the target
	}
	if role, ok := pendingRoles[e.task]; ok {
		state.role = role
	}
	rsc.StartPending = rsc.StartPending || e.task == resources.ActionStart
	rsc.PendingTask, rsc.PendingNode = string(e.task), n
	rsc.Progress = e.op.Get("exit-reason")
}

// succeed applies an operation that ended as expected. That may resolve earlier failures.
func (h *historyReader) succeed(rsc *Resource, state *replayState, e *entry) {
	result, ok := succeeded[e.task]
	switch role := codeMeanings[e.code].role; {
	case role == RoleStopped:
		state.role, result.resolves = RoleStopped, inactive
	case ok:
		state.role = result.role
	case e.task != resources.ActionMonitor: // the first half of a migration
		return
	default:
		if role == RoleStarted && rsc.Promotable && state.role <= RoleStopped {
			role = RoleUnpromoted // a probe or monitor has found a promotable instance running
		}
		state.role = max(state.role, role)
		if state.failed != nil && state.failed.task == e.task && state.failed.interval == e.interval {
			result.resolves = recovery
		}
	}
	if state.failed != nil && e.hidesRecoveryFrom(state.failed) {
		result.resolves = max(result.resolves, recovery)
	}
	awaitsReconnect := state.onFail == OnFailResetRemote && rsc.ReconnectInterval > 0 && result.resolves == recovery
	if result.resolves >= consequences[state.onFail].endsWith && !awaitsReconnect {
		state.onFail, state.roleLimit = OnFailIgnore, failureRule{}
	}
}

// fail applies an operation that failed: it reports the failure, adds any bans, and notes the on-fail reaction in state.
func (h *historyReader) fail(r ResID, n NodeID, state *replayState, e *entry) {
	rsc := &h.Resources[r]
	agentMissing := e.status == resources.StatusNotInstalled
	absent := command.ReadOperation(e.op).FoundAbsent() && !h.Bundled(r)
	if !absent || !e.expectedAbsence() {
		h.report(r, n, e)
	}
	if absent {
		h.ban(h.Whole(r), n, NoFailure, strings.TrimSuffix("the probe reported that the resource cannot run here: "+e.op.Get("exit-reason"), ": "))
		state.role = RoleStopped
		return
	}
	onFail := h.ev.OpMeta(r, string(e.task), e.interval, false).OnFail
	if e.task == resources.ActionStop && scopeOf(e) == thisNode && !h.CanFence(n) {
		onFail = OnFailBlock // the resource may still be running
	}
	if onFail == OnFailIgnore && !agentMissing {
		rsc.FailureIgnored = true
		e.code = e.expected // replay the operation as a success
		switch {
		case e.probe():
			e.code = resources.NotRunning
		case e.code == noCode:
			e.code = resources.OK
		}
		h.succeed(&h.Resources[r], state, e)
		return
	}
	withContainer := e.task == resources.ActionStop && onFail == OnFailRestartContainer // restarting the container stops r too
	if scope := scopeOf(e); scope != transient && !withContainer {
		where, why := n, "operation failed with a permanent error"
		origin := PermanentError
		if scope == everywhere && rsc.FailureRetry == 0 {
			where = NoNode
		}
		if agentMissing {
			why = "agent is not installed"
			origin = FailedOperation
		}
		h.ban(h.Whole(r), where, origin, why)
		if onFail == OnFailIgnore {
			onFail = OnFailBan
		}
	}
	state.role = max(state.role, RoleStarted, codeMeanings[e.code].role, codeMeanings[e.expected].role)
	if !e.recurring() && command.ReadOperation(e.op).Unpromoted() { // this entry has overwritten the record of a demote
		state.role = min(state.role, RoleUnpromoted)
	}
	for _, rule := range failureRules {
		if rule.task == e.task && (rule.onFail == OnFailIgnore || rule.onFail == onFail) {
			h.applyFailureRule(r, n, state, rule)
			break
		}
	}
	state.onFail, state.failed = max(state.onFail, onFail), e
}

func (h *historyReader) applyFailureRule(r ResID, n NodeID, state *replayState, rule failureRule) {
	rsc := &h.Resources[r]
	if rule.role != RoleUnknown {
		state.role = rule.role
	}
	if rule.next != RoleUnknown {
		state.roleLimit = rule
	}
	if rule.ban {
		h.ban(r, n, FailedStop, rule.why)
	}
	rsc.FailureIgnored = rsc.FailureIgnored || rule.ignored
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
