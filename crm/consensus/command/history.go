package command

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/resources"
)

// This file reads the operation history in the record of a node, which result.go writes. A node may have thousands of
// histories, so these types decode only what is asked for.

// AttrSilenced is the key in [Result.Extra] for a resource that may start elsewhere as soon as its node's lease (its permission
// to run resources) ends: the kernel then blocks its traffic, or it may safely run twice. The value is the incarnation (run ID)
// of the daemon that reports this, because another run may not have set up the blocking.
const AttrSilenced = "silenced-by-lease"

// AttrLeaseStop is the key in [Result.Extra] for an unmanaged resource that was stopped because its node's lease ended. It is set
// to "true" on that stop, and on the probe that finds the resource stopped when the node is back.
const AttrLeaseStop = "stopped-by-lease"

// AttrNeedsPerson is the key in [Result.Extra] for [resources.Result.NeedsPerson]. The value is "true".
const AttrNeedsPerson = "needs-person"

// AttrBusy is the key in [Result.Extra] for [resources.Result.Busy].
const AttrBusy = "busy"

// AttrImpact is the key in [Result.Extra] for [resources.Result.Impact].
const AttrImpact = "impact"

// AttrAdvice is the key in [Result.Extra] for [resources.Result.Advice].
const AttrAdvice = "advice"

// History is the recorded operations of one resource on one node. The zero value has none.
type History struct{ element *cib.Element }

// Operation is one recorded operation. The zero value does not exist: it has no action, and neither runs nor is stopped.
// Equal values are the same unchanged record.
type Operation struct{ element *cib.Element }

// ReadOperation reads an lrm_rsc_op.
func ReadOperation(e *cib.Element) Operation { return Operation{e} }

func (r NodeRecord) histories() *cib.Element { return r.state.Child("lrm").Child("lrm_resources") }

// HasHistory reports whether anything was recorded since the node was last probed from scratch.
func (r NodeRecord) HasHistory() bool { return r.state.Child("lrm") != nil }

// HistoryCount is the number of resources that have a history on the node.
func (r NodeRecord) HistoryCount() int {
	if all := r.histories(); all != nil {
		return len(all.Children())
	}
	return 0
}

// History returns the history of one resource.
func (r NodeRecord) History(resource string) History { return History{r.histories().Find(resource)} }

// Histories yields the histories of all resources, in document order.
func (r NodeRecord) Histories() iter.Seq[History] {
	return func(yield func(History) bool) {
		for e := range r.histories().Each("lrm_resource") {
			if !yield(History{e}) {
				return
			}
		}
	}
}

// ChangedHistories yields each history that differs between two versions of a record, as it was and as it is. One of the two may not exist.
func ChangedHistories(before, after NodeRecord) iter.Seq2[History, History] {
	return func(yield func(was, is History) bool) {
		if before.histories() == after.histories() {
			return
		}
		for was, is := range cib.Changes(before.histories(), after.histories()) {
			if !yield(History{was}, History{is}) {
				return
			}
		}
	}
}

// MayRun lists the resources that are recorded on the node, but not as stopped.
func (r NodeRecord) MayRun() (ids []string) {
	for h := range r.Histories() {
		if !h.Empty() && h.Activity(false) > Stopped {
			ids = append(ids, h.Resource())
		}
	}
	return ids
}

// SlowToStop lists the resources that may run on the node and lack [AttrSilenced]. If the node is lost without fencing, they
// start elsewhere only after the give-up bound: the time that the node may need to stop them.
func (r NodeRecord) SlowToStop() []string {
	return slices.DeleteFunc(r.MayRun(), func(id string) bool { return r.History(id).SilencedBy(r.Incarnation) })
}

// ForgetHistory returns the entry that deletes the history of a resource on a node. Time, user and origin are copied from base.
func ForgetHistory(nodeID, resource string, base Entry) Entry {
	return deletion(fmt.Sprintf("//node_state[@id='%s']/lrm/lrm_resources/lrm_resource[@id='%s']", nodeID, resource), base)
}

// Exists reports whether the resource has a history on the node.
func (h History) Exists() bool { return h.element != nil }

// Empty reports whether no operation is recorded, as after a cleanup.
func (h History) Empty() bool { return h.element.Child("lrm_rsc_op") == nil }

// Resource is the id of the resource. The history must exist.
func (h History) Resource() string { return h.element.ID() }

// Agent is the agent that the operations were done with.
func (h History) Agent() resources.AgentID {
	return resources.AgentID{Class: resources.Class(h.element.Get("class")), Provider: h.element.Get("provider"), Type: h.element.Get("type")}
}

// Operations yields all recorded operations.
func (h History) Operations() iter.Seq[Operation] {
	return func(yield func(Operation) bool) {
		for e := range h.element.Each("lrm_rsc_op") {
			if !yield(Operation{e}) {
				return
			}
		}
	}
}

// Monitors yields the recurring operations that still run. It skips the record of the last failure, and monitors from before the
// last promotion or demotion: those have ended, but their records remain if the DC did not cancel them.
func (h History) Monitors() iter.Seq[Operation] {
	last, failure := h.Last(), h.LastFailure()
	changedRole := last.Action() == resources.ActionPromote || last.Action() == resources.ActionDemote
	return func(yield func(Operation) bool) {
		for op := range h.Operations() {
			ended := changedRole && !op.Pending() && op.Call() < last.Call()
			if op.Interval() > 0 && !ended && op != failure && !yield(op) {
				return
			}
		}
	}
}

// Operation returns the recorded operation with an [Operation.ID].
func (h History) Operation(id string) Operation {
	if !h.Exists() {
		return Operation{}
	}
	return Operation{h.element.Find(id)}
}

// Last is the newest operation that says whether the resource runs on the node. Recurring operations do not count, nor does
// migrate_to: the resource has left only after the stop that follows.
func (h History) Last() Operation {
	last, arrival := h.lastWithoutMigrations(), h.Migration(resources.ActionMigrateFrom)
	arrivedSince := arrival.Pending() || arrival.Call() >= last.Call()
	if arrival.Exists() && arrivedSince && !last.Pending() {
		return arrival
	}
	return last
}

func (h History) lastWithoutMigrations() Operation { return h.find("_last_0") }

// LastFailure is the newest operation that failed.
func (h History) LastFailure() Operation { return h.find("_last_failure_0") }

// Recovery returns the call number of the last operation. ok is true if that is a successful start or promotion after a failure.
func (h History) Recovery() (call int, ok bool) {
	last, failure := h.Last(), h.LastFailure()
	recovers := last.returned(resources.ActionStart, resources.OK) || last.returned(resources.ActionPromote, resources.OK)
	return last.Call(), recovers && failure.Exists() && failure.Call() < last.Call()
}

func (h History) find(suffix string) Operation {
	if !h.Exists() {
		return Operation{}
	}
	return h.Operation(h.Resource() + suffix)
}

// Migration returns the record of migrate_to or migrate_from. A later successful start or stop deletes that record.
func (h History) Migration(half resources.Action) Operation {
	for op := range h.Operations() {
		if op.Action() == half && !strings.HasSuffix(op.ID(), "_last_failure_0") {
			return op
		}
	}
	return Operation{}
}

// SilencedBy reports whether this run of the node's daemon has marked the resource with [AttrSilenced].
func (h History) SilencedBy(incarnation uint64) bool {
	run := strconv.FormatUint(incarnation, 10)
	for op := range h.Operations() {
		if incarnation != 0 && op.get(AttrSilenced) == run {
			return true
		}
	}
	return false
}

func (o Operation) get(name string) string {
	if !o.Exists() {
		return ""
	}
	return o.element.Get(name)
}

// number reads a numeric attribute. It returns otherwise if that is missing or invalid.
func (o Operation) number(name string, otherwise int64) int64 {
	n, err := strconv.ParseInt(o.get(name), 10, 64)
	if err != nil {
		return otherwise
	}
	return n
}

// Exists reports whether there is such a record.
func (o Operation) Exists() bool { return o.element != nil }

// ID names the place of the record in its history: a newer operation with the same ID replaces it.
func (o Operation) ID() string { return o.get("id") }

// Action is what the agent was asked to do.
func (o Operation) Action() resources.Action { return resources.Action(o.get("operation")) }

// Interval is 0 unless the operation recurs.
func (o Operation) Interval() time.Duration {
	return time.Duration(o.number("interval", 0)) * time.Millisecond
}

// Call is the number that the node gave the operation.
func (o Operation) Call() int { return int(o.number("call-id", 0)) }

// Key is the transition key.
func (o Operation) Key() string { return o.get("transition-key") }

// Status says whether the agent ran to its end.
func (o Operation) Status() resources.Status {
	return resources.Status(o.number("op-status", int64(resources.StatusError)))
}

// Degraded reports whether the agent has only warned: the resource runs.
func (o Operation) Degraded() bool { return o.Code() != o.Code().Plain() }

// Code is the agent's exit status.
func (o Operation) Code() resources.Code {
	return resources.Code(o.number("rc-code", int64(resources.CodeNone)))
}

// Reason is the agent's explanation of a failure.
func (o Operation) Reason() string { return o.get("exit-reason") }

// SecureParams are the parameters that the node has recorded as private. ok is false if the record says nothing about parameters.
func (o Operation) SecureParams() (names []string, ok bool) {
	names = strings.Fields(o.get("op-secure-params"))
	return names, len(names) > 0 || o.get("op-digest") != ""
}

// Changed is when the outcome last changed, in whole seconds.
func (o Operation) Changed() time.Time { return readSecond(cmp.Or(o.get("last-rc-change"), "0")) }

// Took is how long the agent ran.
func (o Operation) Took() time.Duration {
	return time.Duration(o.number("exec-time", 0)) * time.Millisecond
}

// Outcome has the status, the exit status and the transition key in one text, which changes with each new result.
func (o Operation) Outcome() string { return o.get("transition-magic") }

// Same reports whether two records have the same content.
func (o Operation) Same(other Operation) bool {
	return o == other || o.Exists() && other.Exists() && cib.Equal(o.element, other.element)
}

// Busy is the record's [AttrBusy].
func (o Operation) Busy() resources.Busy { return resources.Busy(o.get(AttrBusy)) }

// Impact is the record's [AttrImpact].
func (o Operation) Impact() resources.Impact { return resources.Impact(o.get(AttrImpact)) }

// Advice is the record's [AttrAdvice]. Releases up to 1.2 record none.
func (o Operation) Advice() resources.Advice { return resources.Advice(o.get(AttrAdvice)) }

// NeedsPerson reports whether the record has [AttrNeedsPerson].
func (o Operation) NeedsPerson() bool { return cib.True(o.get(AttrNeedsPerson)) }

// StoppedByLease reports whether the record has [AttrLeaseStop].
func (o Operation) StoppedByLease() bool { return cib.True(o.get(AttrLeaseStop)) }

// MigrationTarget is the node that a live migration goes to.
func (o Operation) MigrationTarget() string { return o.get("migrate_target") }

// Pending reports whether the operation was ordered and has no result yet.
func (o Operation) Pending() bool { return o.Status() == resources.StatusPending }

func (o Operation) returned(a resources.Action, code resources.Code) bool {
	return o.Action() == a && o.Status() == resources.StatusDone && o.Code() == code
}

// Stopped reports whether the operation left or found its resource stopped.
func (o Operation) Stopped() bool {
	return o.returned(resources.ActionStop, resources.OK) || o.returned(resources.ActionMonitor, resources.NotRunning)
}

// Running reports whether the operation left or found its resource running.
func (o Operation) Running() bool {
	a := o.Action()
	return a != resources.ActionStop && a != resources.ActionMigrateTo && o.returned(a, resources.OK) || o.Promoted()
}

// Promoted reports whether the operation left or found its resource promoted.
func (o Operation) Promoted() bool {
	return o.returned(resources.ActionPromote, resources.OK) || o.returned(resources.ActionMonitor, resources.RunningPromoted)
}
