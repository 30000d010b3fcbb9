package status

// This file has the tables with which replay.go and reaction.go interpret the results of operations.

import (
	"slices"

	"systole/resources"
)

// probe stands for a monitor without an interval in these tables.
const probe resources.Action = "probe"

// codeMeaning is what an exit code says about the resource.
type finding struct {
	role Role // RoleUnknown: the resource may be active
	fact bool // for a probe, the code is an answer and not a failure
}

// codeMeanings has the exit codes that reveal a role. Any other code is treated like ErrGeneric.
var findings = map[resources.Code]finding{
	resources.OK:              {role: RoleStarted, fact: true},
	resources.RunningPromoted: {role: RolePromoted, fact: true},
	resources.NotRunning:      {role: RoleStopped, fact: true},
	resources.FailedPromoted:  {role: RolePromoted},
}

// degradedCodes maps each "degraded" exit code to the success code that it counts as.
var healthy = map[resources.Code]resources.Code{resources.Degraded: resources.OK, resources.DegradedPromoted: resources.RunningPromoted}

// statusCodes supplies an exit code for an operation that ended without one, for example by a timeout.
var endings = map[resources.Status]resources.Code{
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
type reach uint8

const (
	passes     reach = iota // it may work the next time
	here                    // never on this node
	everywhere              // on no node
)

// permanentErrors lists the exit codes for which a retry will not help. A row without tasks applies to all operations.
var hopeless = map[resources.Code]struct {
	reach reach
	tasks []resources.Action
}{
	resources.ErrArgs:          {reach: here},
	resources.ErrPerm:          {reach: here},
	resources.ErrInstalled:     {reach: here},
	resources.ErrUnimplemented: {here, []resources.Action{probe, resources.ActionStart, resources.ActionStop}},
	resources.ErrConfigured:    {reach: everywhere},
}

func reachOf(e *entry) reach {
	task := e.task
	if e.probe() {
		task = probe
	}
	if row := hopeless[e.code]; row.tasks == nil || slices.Contains(row.tasks, task) {
		return row.reach
	}
	return passes
}

// resolution is the degree to which a successful operation resolves earlier failures. Each level includes the lower ones.
type relief uint8

const (
	noRelief    relief = iota
	demotion           // the resource was demoted as asked
	recovery           // it was started or stopped as asked, or the monitor that failed found it well
	allForgiven        // it does not run
)

type outcome struct {
	role   Role
	brings relief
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
type mishap struct {
	task        resources.Action
	due         OnFail // the row counts only for this reaction; OnFailIgnore: for any
	role        Role   // RoleUnknown: the role follows from the exit code
	next        Role   // what the resource is to be next, RoleUnknown if that stays open
	avoid, over bool   // ban it from the node; set Resource.FailureIgnored
	why         string
}

// failureRules are tried from the top, and the first match wins.
var mishaps = []mishap{
	{task: resources.ActionStop, due: OnFailRestartContainer, role: RoleStopped, over: true}, // it goes down with its container
	{task: resources.ActionStop, avoid: true, why: "stop failed here"},
	{task: resources.ActionPromote, role: RolePromoted, next: RoleUnpromoted, why: "failure"},
	{task: resources.ActionDemote, due: OnFailBlock, role: RolePromoted, next: RoleStopped, why: "demote with on-fail=block"},
	{task: resources.ActionDemote, role: RoleUnpromoted},
}

// pendingRoles gives the role that is assumed while an operation is in progress.
var running = map[resources.Action]Role{resources.ActionStart: RoleStarted, resources.ActionPromote: RolePromoted}

// consequence is the effect of an unresolved failure on the resource. [historyReader.react] has the effects on the node.
type consequence struct {
	failed, needStop, blocked bool
	outlasts                  bool   // a stop does not end the failure
	endsWith                  relief // the least resolution that ends the failure
	wants                     []WantKind
}

var consequences = [...]consequence{
	OnFailIgnore:           {},
	OnFailDemote:           {endsWith: demotion, failed: true, wants: []WantKind{WantDemote}},
	OnFailRestart:          {endsWith: recovery, failed: true, needStop: true, wants: []WantKind{WantStop}},
	OnFailResetRemote:      {endsWith: recovery, failed: true, needStop: true, outlasts: true, wants: []WantKind{WantStop}},
	OnFailRestartContainer: {endsWith: recovery, failed: true, needStop: true, outlasts: true},
	OnFailBlock:            {endsWith: recovery, failed: true, blocked: true},
	OnFailBan:              {endsWith: allForgiven, failed: true, needStop: true},
	OnFailStop:             {endsWith: allForgiven, failed: true, needStop: true},
	OnFailStandby:          {endsWith: allForgiven, failed: true, needStop: true},
	OnFailFence:            {endsWith: allForgiven, failed: true, needStop: true},
}
