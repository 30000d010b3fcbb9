package simulate

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/transition"
	"systole/resources"
)

// outcome is what came of one operation, about to be written to a node's history.
type outcome struct {
	resource *cib.Element // an empty lrm_resource, which is used if the node has no history of the resource yet
	task     string
	interval time.Duration
	rc       resources.Code
	target   resources.Code // the expected exit code
	reason   string
	notify   string // for a notification, the part of its entry's id such as "post_notify_start"
	source   string // source and dest are the nodes of a live migration
	dest     string
	digest   string
}

// record writes a result to a node's history as a real executor would: the latest one-shot operation as RSC_last_0, a failure as
// RSC_last_failure_0, and migrations, notifications and recurring operations under ids of their own.
func (w *mutableCIB) record(s *nodeState, o outcome) {
	if o.rc == resources.OK && (o.task == string(resources.ActionReload) || o.task == string(resources.ActionReloadAgent)) {
		o.task = string(resources.ActionStart) // a successful reload is recorded as a start
	}
	r := s.resource(o.resource)
	rsc := r.ID()
	call := nextCall(r)
	key := transition.Key{Action: transition.ActionID(call), Transition: -1, TargetRC: o.target, UUID: "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"}
	opKey := transition.OpKey(rsc, o.task, o.interval)
	op := cib.New("lrm_rsc_op", "id", "", "operation_key", opKey, "operation", o.task,
		"crm-debug-origin", origin, "crm_feature_set", w.feature,
		"transition-key", key.String(),
		"transition-magic", transition.Magic{Status: resources.StatusDone, RC: o.rc, Key: key}.String(),
		"exit-reason", o.reason, "on_node", s.name(), "call-id", strconv.Itoa(call), "rc-code", strconv.Itoa(int(o.rc)),
		"op-status", "0", "interval", strconv.FormatInt(o.interval.Milliseconds(), 10),
		"last-rc-change", w.seconds(), "exec-time", "0", "queue-time", "0")
	if o.source != "" {
		op = op.With("migrate_source", o.source).With("migrate_target", o.dest)
	}
	if o.digest != "" {
		op = op.With("op-digest", o.digest)
	}
	for _, id := range entryIDs(rsc, opKey, o) {
		r = putOp(r, op.With("id", id))
	}
	if o.rc == resources.OK && o.task == string(resources.ActionStop) {
		r = dropRecurring(r)
	}
	s.put(r)
}

// entryIDs returns the ids under which a result is remembered.
func entryIDs(rsc, opKey string, o outcome) []string {
	last, failure := rsc+"_last_0", rsc+"_last_failure_0"
	switch {
	case o.task == string(resources.ActionNotify):
		return []string{rsc + "_" + o.notify + "_0"}
	case o.rc != o.target && o.interval == 0:
		return []string{failure, last}
	case o.rc != o.target:
		return []string{failure}
	case o.task == string(resources.ActionMigrateTo), o.task == string(resources.ActionMigrateFrom), o.interval > 0:
		return []string{opKey}
	}
	return []string{last}
}

func nextCall(r *cib.Element) int {
	call := 0
	for op := range r.Each("lrm_rsc_op") {
		if n, err := strconv.Atoi(op.Get("call-id")); err == nil {
			call = max(call, n)
		}
	}
	return call + 1
}

func putOp(r, op *cib.Element) *cib.Element {
	ops := slices.Clone(r.Children())
	for i, old := range ops {
		if old.ID() == op.ID() {
			if digest, known := old.Lookup("op-digest"); known && op.Get("op-digest") == "" { // an injected result changes no parameter
				op = op.With("op-digest", digest)
			}
			ops[i] = op
			return r.WithChildren(ops...)
		}
	}
	return r.WithChildren(append(ops, op)...)
}

func dropOp(r *cib.Element, id string) *cib.Element {
	return r.WithChildren(slices.DeleteFunc(slices.Clone(r.Children()), func(op *cib.Element) bool { return op.ID() == id })...)
}

// dropRecurring removes the monitors of a resource that was stopped.
func dropRecurring(r *cib.Element) *cib.Element {
	return r.WithChildren(slices.DeleteFunc(slices.Clone(r.Children()), func(op *cib.Element) bool {
		return cmp.Or(op.Get("interval"), "0") != "0" && op.ID() != r.ID()+"_last_failure_0"
	})...)
}
