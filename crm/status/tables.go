package status

// This file has the tables with which replay.go and reaction.go interpret the results of operations.

import (
	"slices"

	"systole/resources"
)

// probe stands for a monitor without an interval in these tables.
const probe resources.Action = "probe"

// codeMeaning is what an exit code says about the resource.
type codeMeaning struct {
	role       Role // RoleUnknown: the resource may be active
	conclusive bool // for a probe, the code is an answer and not a failure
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

// errorScope says where a failed operation cannot succeed: OCF's soft, hard and fatal errors.
type errorScope uint8

const (
	transient  errorScope = iota // it may work the next time
	thisNode                     // never on this node
	everywhere                   // on no node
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

// resolution is the degree to which a successful operation resolves earlier failures. Each level includes the lower ones.
type resolution uint8

const (
	unresolved resolution = iota
	demotion              // the resource was demoted as asked
	recovery              // it was started or stopped as asked, or the monitor that failed found it well
	inactive              // it does not run
)

type outcome struct {
	role     Role
	resolves resolution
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
	task           resources.Action
	onFail         OnFail // the row counts only for this reaction; OnFailIgnore: for any
	role           Role   // RoleUnknown: the role follows from the exit code
	next           Role   // what the resource is to be next, RoleUnknown if that stays open
	avoid, ignored bool   // ban it from the node; set Resource.FailureIgnored
	why            string
}

// failureRules are tried from the top, and the first match wins.
var failureRules = []failureRule{
	{task: resources.ActionStop, onFail: OnFailRestartContainer, role: RoleStopped, ignored: true}, // it goes down with its container
	{task: resources.ActionStop, avoid: true, why: "stop failed here"},
	{task: resources.ActionPromote, role: RolePromoted, next: RoleUnpromoted, why: "failure"},
	{task: resources.ActionDemote, onFail: OnFailBlock, role: RolePromoted, next: RoleStopped, why: "demote with on-fail=block"},
	{task: resources.ActionDemote, role: RoleUnpromoted},
}

// pendingRoles gives the role that is assumed while an operation is in progress.
var pendingRoles = map[resources.Action]Role{resources.ActionStart: RoleStarted, resources.ActionPromote: RolePromoted}

// consequence is the effect of an unresolved failure on the resource. [historyReader.react] has the effects on the node.
type consequence struct {
	failed, needStop, blocked bool
	outlastsStop              bool       // a stop does not end the failure
	endsWith                  resolution // the least resolution that ends the failure
	wants                     []WantKind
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
