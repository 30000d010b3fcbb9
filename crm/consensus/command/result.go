package command

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/resources"
)

// This file writes the results of operations into the CIB's status, as lrm_rsc_op elements and fail counts.

// results applies all results of an entry. Consecutive results of one node are written together, because each write copies the
// node's list of histories, which may be very long.
func (e Entry) results(c *cib.CIB, status *cib.Element) (_ *cib.Element, duplicates int, _ error) {
	for _, r := range e.Results {
		if err := r.check(); err != nil {
			return status, 0, err
		}
	}
	for rest := e.Results; len(rest) > 0; {
		node := rest[0].Node
		end := slices.IndexFunc(rest, func(r Result) bool { return r.Node != node })
		if end < 0 {
			end = len(rest)
		}
		status = editNode(c, status, cib.Clean(node), "", func(state *cib.Element) *cib.Element {
			next, skipped := record(state, rest[:end])
			duplicates += skipped
			return next
		})
		rest = rest[end:]
	}
	return status, duplicates, nil
}

func (r Result) check() error {
	switch {
	case r.Node == "" || r.Resource == "" || r.Operation == "":
		return exit.Errorf(exit.DataErr, "incomplete operation result (node %q, resource %q, operation %q): all three are required", r.Node, r.Resource, r.Operation)
	case r.IntervalMS < 0:
		return exit.Errorf(exit.DataErr, "result of %s on %s for %s: the interval is negative", r.Operation, r.Node, r.Resource)
	}
	for name := range r.Extra {
		if !cib.IsName(name) {
			return exit.Errorf(exit.DataErr, "result of %s on %s for %s: %q is not a valid attribute name", r.Operation, r.Node, r.Resource, name)
		}
	}
	return nil
}

// record writes results into their node's node_state, and counts the duplicates that it has skipped.
func record(state *cib.Element, results []Result) (_ *cib.Element, duplicates int) {
	done := parseAppliedResults(state.Get(attrResults))
	var histories []Result
	for _, r := range results {
		switch {
		case !done.take(r.Incarnation, r.Call):
			duplicates++
		case r.Operation != string(resources.ActionNotify): // notifications leave no history
			histories = append(histories, r)
		}
	}
	state = done.write(state)
	if len(histories) == 0 {
		return state, duplicates
	}
	state = editHistories(state, histories)
	for _, r := range histories {
		if r.Failure == Counted || r.Failure == Fatal {
			state = r.countFailure(state)
		}
	}
	return state, duplicates
}

// editHistories writes results into the lrm_resources of a node_state, and creates the elements that are missing.
func editHistories(state *cib.Element, results []Result) *cib.Element {
	return editChild(state, "lrm", func(lrm *cib.Element) *cib.Element {
		if lrm.ID() == "" {
			lrm = lrm.With("id", state.ID())
		}
		return editChild(lrm, "lrm_resources", func(all *cib.Element) *cib.Element {
			h := nodeHistory{list: append(make([]*cib.Element, 0, len(all.Children())+len(results)), all.Children()...), inOrder: all.Ordered()}
			for _, r := range results {
				h.edit(r)
			}
			switch {
			case slices.Equal(h.list, all.Children()):
				return all
			case h.inOrder:
				return all.WithOrdered(h.list...)
			}
			return all.WithChildren(h.list...)
		})
	})
}

// nodeHistory is all histories of one node while outcomes are written into them.
type nodeHistory struct {
	list    []*cib.Element
	inOrder bool // the list is in the order of ids
}

// edit puts the outcome into the history of its resource.
func (h *nodeHistory) edit(r Result) {
	id := cib.Clean(r.Resource)
	i, found := h.find(id)
	if !found {
		if made := r.write(cib.New("lrm_resource", "id", id)); made != nil && len(made.Children()) > 0 {
			h.list = slices.Insert(h.list, i, made)
		}
		return
	}
	if changed := r.write(h.list[i]); changed != nil {
		h.list[i] = changed
	} else {
		h.list = slices.Delete(h.list, i, i+1)
	}
}

// find returns the index of a resource's history, or the index at which to insert it. This package keeps the list sorted by id,
// for a binary search; a document from elsewhere may have any order.
func (h *nodeHistory) find(id string) (int, bool) {
	at, found := slices.BinarySearchFunc(h.list, id, func(e *cib.Element, id string) int { return strings.Compare(e.ID(), id) })
	if !found && !h.inOrder {
		if i := slices.IndexFunc(h.list, func(e *cib.Element) bool { return e.ID() == id }); i >= 0 {
			return i, true
		}
	}
	return at, found
}

// editChild replaces the first child with the tag by f(child). If there is none, it appends f of a new, empty element.
func editChild(e *cib.Element, tag string, f func(*cib.Element) *cib.Element) *cib.Element {
	i := e.IndexFunc(func(c *cib.Element) bool { return c.Name() == tag })
	if i < 0 {
		return e.Append(f(cib.New(tag)))
	}
	return e.ReplaceChild(i, f(e.Children()[i]))
}

// write returns the resource's history with the result in it, or nil if the history is to be deleted. A history holds at most the
// last one-shot operation, the last failure, both halves of a migration, and one entry for each recurring operation.
func (r Result) write(history *cib.Element) *cib.Element {
	for _, a := range []cib.Attr{{Name: "class", Value: r.Class}, {Name: "provider", Value: r.Provider}, {Name: "type", Value: r.Type}} {
		if a.Value != "" {
			history = history.With(a.Name, cib.Clean(a.Value))
		}
	}
	if resources.Status(r.Status) == resources.StatusCancelled {
		return r.cancel(history)
	}
	if r.Failure != NotFailed {
		history = r.put(history, "last_failure_0")
		if r.IntervalMS > 0 {
			return history // the entry of the recurring operation keeps its last success
		}
	}
	switch {
	case r.IntervalMS > 0 || r.isMigration():
		return r.put(history, r.key())
	case r.endsMonitors():
		history = without(history, func(op *cib.Element) bool { return op.Get("interval") != "0" && !isLastFailure(op) })
	}
	if r.endsMigration() {
		history = without(history, func(op *cib.Element) bool {
			return strings.HasPrefix(op.Get("operation"), "migrate_") && !isLastFailure(op)
		})
	}
	return r.put(history, "last_0")
}

// cancel removes the record of a cancelled operation. The record of a pending one-shot operation has overwritten the resource's
// previous state, so cancel then returns nil: the whole history is deleted, and the resource is probed again.
func (r Result) cancel(history *cib.Element) *cib.Element {
	id := cib.Clean(r.Resource) + "_" + r.key()
	if r.IntervalMS > 0 {
		return without(history, func(op *cib.Element) bool { return op.ID() == id })
	}
	last := cib.Clean(r.Resource) + "_last_0"
	pending := strconv.Itoa(int(resources.StatusPending))
	for op := range history.Each("lrm_rsc_op") {
		if (op.ID() == last || op.ID() == id) && op.Get("op-status") == pending && op.Get("operation") == r.Operation {
			return nil
		}
	}
	return history
}

func (r Result) key() string { return r.Operation + "_" + strconv.FormatInt(r.IntervalMS, 10) }

func (r Result) isMigration() bool {
	return r.Operation == string(resources.ActionMigrateTo) || r.Operation == string(resources.ActionMigrateFrom)
}

func (r Result) succeeded() bool {
	return resources.Status(r.Status) == resources.StatusDone && resources.Code(r.RC) == resources.OK
}

// endsMonitors reports whether the result is a successful stop, which ends all recurring operations.
func (r Result) endsMonitors() bool {
	return r.succeeded() && r.Operation == string(resources.ActionStop)
}

// endsMigration reports whether the result is a successful start or stop, which makes records of migrations obsolete.
func (r Result) endsMigration() bool {
	return r.succeeded() && (r.Operation == string(resources.ActionStop) || r.Operation == string(resources.ActionStart))
}

func isLastFailure(op *cib.Element) bool { return strings.HasSuffix(op.ID(), "_last_failure_0") }

func without(history *cib.Element, drop func(*cib.Element) bool) *cib.Element {
	if history.IndexFunc(drop) < 0 {
		return history
	}
	return history.WithChildren(slices.DeleteFunc(slices.Clone(history.Children()), drop)...)
}

// put writes the result as the lrm_rsc_op with the id RESOURCE_name, replacing an older one.
func (r Result) put(history *cib.Element, name string) *cib.Element {
	op := r.op(cib.Clean(r.Resource) + "_" + name)
	if i := history.IndexFunc(func(e *cib.Element) bool { return e.ID() == op.ID() }); i >= 0 {
		return history.ReplaceChild(i, op)
	}
	return history.Append(op)
}

// op returns the result as an lrm_rsc_op, with the attributes in the order that Pacemaker's clients expect.
func (r Result) op(id string) *cib.Element {
	status, rc := strconv.Itoa(r.Status), strconv.Itoa(r.RC)
	attrs := []string{
		"id", id,
		"operation_key", cib.Clean(r.Resource + "_" + r.key()),
		"operation", cib.Clean(r.Operation),
		"crm-debug-origin", "systoled",
		"crm_feature_set", cib.CurrentFeatureSet,
		"transition-key", cib.Clean(r.Key),
		"transition-magic", status + ":" + rc + ";" + cib.Clean(r.Key),
		"exit-reason", cib.Clean(r.Reason),
		"on_node", cib.Clean(r.Node),
		"call-id", strconv.Itoa(r.Call),
		"rc-code", rc,
		"op-status", status,
		"interval", strconv.FormatInt(r.IntervalMS, 10),
	}
	if !r.LastChange.IsZero() {
		attrs = append(attrs, "last-rc-change", strconv.FormatInt(r.LastChange.Unix(), 10))
	}
	attrs = append(attrs, "exec-time", strconv.FormatInt(r.ExecMS, 10), "queue-time", strconv.FormatInt(r.QueueMS, 10))
	for _, name := range slices.Sorted(maps.Keys(r.Extra)) {
		value := cib.Clean(r.Extra[name])
		i := 0
		for i < len(attrs) && attrs[i] != name {
			i += 2
		}
		if i < len(attrs) {
			attrs[i+1] = value
		} else {
			attrs = append(attrs, name, value)
		}
	}
	return cib.New("lrm_rsc_op", attrs...)
}

// countFailure raises the failcount of the operation and notes the time.
func (r Result) countFailure(state *cib.Element) *cib.Element {
	howOften := model.FailureAttr{Resource: r.Resource, Operation: r.key(), Count: true}
	when := model.FailureAttr{Resource: r.Resource, Operation: r.key()}
	count := AttrChange{Name: howOften.String(), Add: 1}
	if r.Failure == Fatal {
		count = AttrChange{Name: count.Name, Value: "INFINITY"}
	}
	state = count.apply(state)
	if r.LastChange.IsZero() {
		return state
	}
	return AttrChange{Name: when.String(), Value: strconv.FormatInt(r.LastChange.Unix(), 10)}.apply(state)
}

// ResultOf makes the log's record of an operation, still without its outcome.
func ResultOf(op resources.Op, key string) Result {
	return Result{
		Resource: cmp.Or(op.Instance, op.Resource), Class: string(op.Agent.Class), Provider: op.Agent.Provider, Type: op.Agent.Type,
		Operation: string(op.Action), IntervalMS: op.Interval.Milliseconds(), Key: key,
	}
}

// MigrationEnds returns the attributes that name source and target of a live migration. Every record of the migration
// must have them.
func MigrationEnds(op resources.Op) map[string]string {
	ends := map[string]string{}
	for _, name := range []string{"migrate_source", "migrate_target"} {
		if v := op.Meta[name]; v != "" {
			ends[name] = v
		}
	}
	return ends
}
