package status

// This file has the lookup tables that turn the result of an agent's operation into the state of its resource: the role that an
// exit code implies, which errors are permanent, and what a failure leads to. replay.go and reaction.go use them.

import (
	"slices"

	"systole/resources"
)

// probe stands for a monitor without an interval in these tables.
const probe resources.Action = "probe"

// codeMeaning is the state of the resource that an agent's exit code implies.
type codeMeaning struct {
	role       Role // RoleUnknown if the code is a plain error, after which the resource may still be active
	conclusive bool // a probe with this code has succeeded: it has found out the resource's state
}

// codeMeanings has the exit codes that reveal a role. Any other code is treated like ErrGeneric.
var codeMeanings = map[resources.Code]codeMeaning{
	resources.OK:              {role: RoleStarted, conclusive: true},
	resources.RunningPromoted: {role: RolePromoted, conclusive: true},
	resources.NotRunning:      {role: RoleStopped, conclusive: true},
	resources.FailedPromoted:  {role: RolePromoted},
}

// degradedCodes maps each "degraded" exit code to the success code that it counts as.
var degradedCodes = map[resources.Code]resources.Code{resources.Degraded: resources.OK, resources.DegradedPromoted: resources.RunningPromoted}

// statusCodes supplies an exit code for an operation that ended without one, for example by a timeout.
var statusCodes = map[resources.Status]resources.Code{
	resources.StatusTimeout:       resources.ErrGeneric,
	resources.StatusNotSupported:  resources.ErrGeneric,
	resources.StatusNotConnected:  resources.ErrGeneric,
	resources.StatusInvalid:       resources.ErrGeneric,
	resources.StatusErrorHard:     resources.ErrInstalled,
	resources.StatusNoFenceDevice: resources.ErrInstalled,
	resources.StatusNoSecrets:     resources.ErrInstalled,
	resources.StatusErrorFatal:    resources.ErrConfigured,
	resources.StatusNotInstalled:  resources.ErrInstalled,
}

// errorScope says on which nodes a failed operation would fail again. OCF calls these soft, hard and fatal errors.
type errorScope uint8

const (
	transient  errorScope = iota // soft: a retry may succeed
	thisNode                     // hard: it will keep failing on this node
	everywhere                   // fatal: it will fail on every node
)

// permanentErrors lists the exit codes for which a retry will not help. A row without tasks applies to all operations.
var permanentErrors = map[resources.Code]struct {
	scope errorScope
	tasks []resources.Action
}{
	resources.ErrArgs:          {scope: thisNode},
	resources.ErrPerm:          {scope: thisNode},
	resources.ErrInstalled:     {scope: thisNode},
	resources.ErrUnimplemented: {thisNode, []resources.Action{probe, resources.ActionStart, resources.ActionStop}},
	resources.ErrConfigured:    {scope: everywhere},
}

func scopeOf(e *entry) errorScope {
	task := e.task
	if e.probe() {
		task = probe
	}
	if row := permanentErrors[e.code]; row.tasks == nil || slices.Contains(row.tasks, task) {
		return row.scope
	}
	return transient
}

// resolution ranks successful operations by which earlier failures they clear. A failure is cleared by the level in its
// consequence.endsWith, or a higher one. For example, a demote clears a failure with on-fail=demote, but not one with
// on-fail=restart.
type resolution uint8

const (
	unresolved resolution = iota // the operation clears no failure
	demotion                     // a demote succeeded
	recovery                     // a start, stop, promote or migrate_from succeeded, or the monitor that had failed succeeded again
	inactive                     // the agent reported "not running"
)

type outcome struct {
	role     Role       // the role after the operation
	resolves resolution // which earlier failures it clears
}

// succeeded gives the role and resolution after each successful operation. For a monitor, the exit code decides.
var succeeded = map[resources.Action]outcome{
	resources.ActionStart:       {RoleStarted, recovery},
	resources.ActionMigrateFrom: {RoleStarted, recovery},
	resources.ActionStop:        {RoleStopped, recovery},
	resources.ActionPromote:     {RolePromoted, recovery},
	resources.ActionDemote:      {RoleUnpromoted, demotion},
}

// failureRule says in which state a failed operation leaves the resource.
type failureRule struct {
	task    resources.Action
	onFail  OnFail // the rule applies only with this on-fail setting; OnFailIgnore, the zero value, matches any
	role    Role   // the role assumed after the failure; RoleUnknown keeps the one that the exit code implies
	next    Role   // the role to which the resource must be taken; RoleUnknown for no limit
	ban     bool   // ban the resource from the node
	ignored bool   // set Resource.FailureIgnored
	why     string // the reason that is shown for ban or next
}

// failureRules are tried from the top, and the first match wins.
var failureRules = []failureRule{
	{task: resources.ActionStop, onFail: OnFailRestartContainer, role: RoleStopped, ignored: true}, // the container's restart stops it
	{task: resources.ActionStop, ban: true, why: "stop failed here"},
	{task: resources.ActionPromote, role: RolePromoted, next: RoleUnpromoted, why: "failure"},
	{task: resources.ActionDemote, onFail: OnFailBlock, role: RolePromoted, next: RoleStopped, why: "demote with on-fail=block"},
	{task: resources.ActionDemote, role: RoleUnpromoted},
}

// pendingRoles gives the role that is assumed while an operation is in progress.
var pendingRoles = map[resources.Action]Role{resources.ActionStart: RoleStarted, resources.ActionPromote: RolePromoted}

// consequence is the effect of an unresolved failure on the resource. [historyReader.react] has the effects on the node.
type consequence struct {
	failed, needStop, blocked bool       // these set Resource.Failed, StopIfFailed and Blocked
	outlastsStop              bool       // failed and needStop apply even if the resource is no longer running
	endsWith                  resolution // the lowest resolution that clears the failure
	wants                     []WantKind // the actions to request while the resource is active
}

var consequences = [...]consequence{
	OnFailIgnore:           {},
	OnFailDemote:           {endsWith: demotion, failed: true, wants: []WantKind{WantDemote}},
	OnFailRestart:          {endsWith: recovery, failed: true, needStop: true, wants: []WantKind{WantStop}},
	OnFailResetRemote:      {endsWith: recovery, failed: true, needStop: true, outlastsStop: true, wants: []WantKind{WantStop}},
	OnFailRestartContainer: {endsWith: recovery, failed: true, needStop: true, outlastsStop: true},
	OnFailBlock:            {endsWith: recovery, failed: true, blocked: true},
	OnFailBan:              {endsWith: inactive, failed: true, needStop: true},
	OnFailStop:             {endsWith: inactive, failed: true, needStop: true},
	OnFailStandby:          {endsWith: inactive, failed: true, needStop: true},
	OnFailFence:            {endsWith: inactive, failed: true, needStop: true},
}
