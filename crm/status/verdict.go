package status

import (
	"slices"

	"systole/resources"
)

// probe stands in the tables for a monitor without interval.
const probe resources.Action = "probe"

// A finding is what an exit code tells of the resource.
type finding struct {
	role Role // RoleUnknown: it does not tell, so the resource may be active
	// fact: a probe that ends so has found something out. It has not failed.
	fact bool
}

// findings are by exit code. Others are as ErrGeneric.
var findings = map[resources.Code]finding{
	resources.OK:              {role: RoleStarted, fact: true},
	resources.RunningPromoted: {role: RolePromoted, fact: true},
	resources.NotRunning:      {role: RoleStopped, fact: true},
	resources.FailedPromoted:  {role: RolePromoted},
}

// healthy are the codes that stand for the same with a word of warning.
var healthy = map[resources.Code]resources.Code{resources.Degraded: resources.OK, resources.DegradedPromoted: resources.RunningPromoted}

// endings are the exit codes of operations that did not get as far as to have one.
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

// reach is how far it matters that an operation cannot work.
type reach uint8

const (
	passes     reach = iota // it may work the next time
	here                    // never on this node
	everywhere              // on no node
)

// hopeless says of which operations a failure with a code will not pass by trying again. A row without operations means all.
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

// reachOf says how far a failure matters beyond its moment.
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

// relief is how far an operation that went well ends earlier failures; each one does what those above it do, too.
type relief uint8

const (
	noRelief    relief = iota
	demotion           // the resource was demoted as asked
	recovery           // it was started or stopped as asked, or the monitor that failed found it well
	allForgiven        // it does not run
)

// An outcome is what an operation leaves behind.
type outcome struct {
	role   Role
	brings relief
}

// succeeded says what operations lead to that ended as expected. Monitors tell by their code.
var succeeded = map[resources.Action]outcome{
	resources.ActionStart:       {RoleStarted, recovery},
	resources.ActionMigrateFrom: {RoleStarted, recovery},
	resources.ActionStop:        {RoleStopped, recovery},
	resources.ActionPromote:     {RolePromoted, recovery},
	resources.ActionDemote:      {RoleUnpromoted, demotion},
}

// A mishap is what an operation leaves behind that failed.
type mishap struct {
	task resources.Action
	due  OnFail // the row counts only for this reaction; OnFailIgnore: for any
	role Role   // RoleUnknown: what the exit code tells
	next Role   // what the resource is to be next, RoleUnknown if that stays open
	// avoid: it must not go there again. over: the failure has no consequences of its own.
	avoid, over bool
	why         string
}

// mishaps are read from the top; the first row that fits counts.
var mishaps = []mishap{
	{task: resources.ActionStop, due: OnFailRestartContainer, role: RoleStopped, over: true}, // it goes down with its container
	{task: resources.ActionStop, avoid: true, why: "stop failed here"},
	{task: resources.ActionPromote, role: RolePromoted, next: RoleUnpromoted, why: "failure"},
	{task: resources.ActionDemote, due: OnFailBlock, role: RolePromoted, next: RoleStopped, why: "demote with on-fail=block"},
	{task: resources.ActionDemote, role: RoleUnpromoted},
}

// running says what to take a resource for while an operation is on its way.
var running = map[resources.Action]Role{resources.ActionStart: RoleStarted, resources.ActionPromote: RolePromoted}

// A consequence is what a failure that nothing has settled means for the resource. What it means for its node stands in
// historian.react.
type consequence struct {
	failed, needStop, blocked bool
	outlasts                  bool // a stop does not end the failure
	endsWith                  relief
	wants                     []WantKind
}

// consequences are by on-fail.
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
