package status

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/resources"
)

// entry is one lrm_rsc_op of a history: an operation and how it ended.
type entry struct {
	op       *cib.Element
	resource string // as the history calls it
	task     resources.Action
	interval uint32 // milliseconds
	call     int    // -1 while it runs
	code     resources.Code
	expected resources.Code // noCode if it is not recorded
	status   resources.Status
	changed  int64 // last-rc-change in Unix seconds, 0 if unknown
	// transition and controller identify the transition that requested the operation, and its DC.
	transition int
	controller string
}

// noCode is no exit code.
const noCode resources.Code = -1

func readEntry(op *cib.Element) entry {
	e := entry{
		op: op, task: resources.Action(op.Get("operation")), interval: uint32(number(op.Get("interval"), 0)), call: number(op.Get("call-id"), 0),
		code: resources.Code(number(op.Get("rc-code"), int(noCode))), expected: noCode,
		status:  resources.Status(number(op.Get("op-status"), int(resources.StatusUnknown))),
		changed: int64(number(op.Get("last-rc-change"), 0)), transition: -1,
	}
	if key := strings.SplitN(op.Get("transition-key"), ":", 4); len(key) == 4 { // ACTION:TRANSITION:EXPECTED:CONTROLLER
		e.transition, e.expected, e.controller = number(key[1], -1), resources.Code(number(key[2], int(noCode))), key[3]
	}
	return e
}

func number(s string, otherwise int) int {
	if n, err := strconv.Atoi(s); err == nil {
		return n
	}
	return otherwise
}

func (e *entry) probe() bool     { return e.task == resources.ActionMonitor && e.interval == 0 }
func (e *entry) recurring() bool { return e.interval > 0 }
func (e *entry) running() bool   { return e.status == resources.StatusPending }

// hidesRecoveryFrom reports whether e, a demote, has overwritten the record of an operation that had cleared the failure failed.
// The history keeps only the latest one-shot operation, so the demote carries the call id of that operation.
func (e *entry) hidesRecoveryFrom(failed *entry) bool {
	call := number(e.op.Get(model.AttrRecoveredAt), -1)
	ordered := failed.call >= 0 // without a call id, the order is unknown
	return ordered && failed.call < call && call < e.call
}

// expectedAbsence reports whether the result is "not installed" and was not recorded as a failure. That is normal for a
// probe, since not every node has every program.
func (e *entry) expectedAbsence() bool {
	return e.code == resources.ErrInstalled && e.status == resources.StatusDone && !strings.HasSuffix(e.op.ID(), "_last_failure_0")
}

// valid reports whether an entry is well-formed, and was not cancelled.
func (e *entry) valid() bool {
	ended := e.code >= 0 && e.code <= 255 && e.status > resources.StatusPending && e.status <= resources.StatusNoSecrets
	return e.op.ID() != "" && e.task != "" && (e.running() || ended && e.status != resources.StatusCancelled)
}

// compare orders two entries by time, the earlier first. It returns 0 if the order is unknown.
func (e *entry) compare(f *entry, sameNode bool) int {
	switch ePending, fPending := e.call < 0, f.call < 0; {
	case ePending && fPending:
		return 0
	case ePending || fPending:
		if e.controller == f.controller && e.transition != f.transition {
			return cmp.Compare(uint(e.transition), uint(f.transition)) // as a uint, an unknown transition (-1) sorts last
		}
		if ePending {
			return 1
		}
		return -1
	case sameNode && e.call != f.call:
		return cmp.Compare(e.call, f.call)
	case e.changed <= 0 || f.changed <= 0:
		return 0
	}
	return cmp.Compare(e.changed, f.changed)
}

// SortedOps returns the operations that a node remembers of a resource, in the order in which they happened.
func SortedOps(resource *cib.Element) []*cib.Element {
	return operations(sorted(resource, func(entry) bool { return false }))
}

// sorted returns the entries of an lrm_resource, oldest first. It drops the unwanted ones before sorting, because an entry
// without a call id can upset the order of its neighbours.
func sorted(resource *cib.Element, unwanted func(entry) bool) []entry {
	ops := slices.Collect(resource.Each("lrm_rsc_op"))
	entries := make([]entry, len(ops))
	for i, op := range ops {
		entries[i] = readEntry(op)
		entries[i].resource = resource.ID()
	}
	entries = slices.DeleteFunc(entries, unwanted)
	MergeSort(entries, func(a, b entry) int { return a.compare(&b, true) })
	return entries
}

func operations(entries []entry) (ops []*cib.Element) {
	for _, e := range entries {
		ops = append(ops, e.op)
	}
	return ops
}

// SinceStart returns the state-relevant operations since the node last started the resource; none if it has stopped it since.
func SinceStart(resource *cib.Element) []*cib.Element {
	return operations(sinceStart(stateEntries(resource)))
}

// stateOps are the operations whose results reveal a resource's state.
var stateOps = map[resources.Action]bool{
	resources.ActionStart: true, resources.ActionStop: true, resources.ActionMonitor: true, resources.ActionPromote: true,
	resources.ActionDemote: true, resources.ActionMigrateTo: true, resources.ActionMigrateFrom: true, "asyncmon": true,
}

// stateEntries returns the valid stateOps of an lrm_resource, oldest first.
func stateEntries(resource *cib.Element) []entry {
	return sorted(resource, func(e entry) bool { return !stateOps[e.task] || !e.valid() })
}

// sinceStart returns the entries from the latest start on, or nil if a stop has followed it. If the start's record was
// overwritten, the latest role change, or else the first successful monitor, stands in for it.
func sinceStart(entries []entry) []entry {
	stop, started, roleChanged, found := -1, -1, -1, -1 // indexes into entries
	for i := range entries {
		switch e := &entries[i]; {
		case e.task == resources.ActionStart, e.task == resources.ActionMigrateFrom:
			started = i
		case e.task == resources.ActionStop && e.status == resources.StatusDone:
			stop = i
		case e.task == resources.ActionPromote, e.task == resources.ActionDemote:
			roleChanged = i
		case found < 0 && e.task == resources.ActionMonitor && (e.code == resources.OK || e.code == resources.RunningPromoted):
			found = i
		}
	}
	start := cmp.Or(started+1, roleChanged+1, found+1) - 1 // the first of the three that is not -1
	if start < stop {
		return nil
	}
	return entries[max(start, 0):]
}
