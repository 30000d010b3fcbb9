package command

import (
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/resources"
)

// This file applies a cleanup ("crm resource cleanup" or "refresh"), which deletes operation history and fail counts.

// apply returns the status section after the cleanup of each selected node.
func (cl *Cleanup) apply(status *cib.Element) *cib.Element {
	for i, state := range status.Children() {
		if state.Name() == "node_state" && (cl.Node == "" || state.Get("uname") == cl.Node || state.ID() == cl.Node) {
			status = status.ReplaceChild(i, cl.clean(state))
		}
	}
	return status
}

// clean deletes the selected history and fail counts from one node_state.
func (cl *Cleanup) clean(state *cib.Element) *cib.Element {
	failed := cl.failedResources(state)
	state = cl.forgetFailures(state)
	if state.Child("lrm").Child("lrm_resources") == nil {
		return state
	}
	return editChild(state, "lrm", func(lrm *cib.Element) *cib.Element {
		return editChild(lrm, "lrm_resources", func(all *cib.Element) *cib.Element {
			for i := len(all.Children()) - 1; i >= 0; i-- {
				history := all.Children()[i]
				if cl.Resource != "" && history.ID() != cl.Resource {
					continue
				}
				switch {
				case cl.FailuresOnly:
					all = all.ReplaceChild(i, without(history, cl.isFailure))
				case !cl.FailedOnly && cl.Operation == "" || failed[history.ID()]:
					all = all.RemoveChild(i)
				}
			}
			return all
		})
	})
}

// operation returns the selected operation as fail counts name it ("monitor_10000"); "" for all.
func (cl *Cleanup) operation() string {
	if cl.Operation == "" {
		return ""
	}
	return cl.Operation + "_" + strconv.FormatInt(cl.IntervalMS, 10)
}

// isFailure reports whether an lrm_rsc_op records a failure that the cleanup selects.
func (cl *Cleanup) isFailure(op *cib.Element) bool {
	return strings.HasSuffix(op.ID(), "_last_failure_0") &&
		(cl.Operation == "" || op.Get("operation")+"_"+op.Get("interval") == cl.operation())
}

// failedResources returns the resources of a node that have a fail count or a recorded failure which the cleanup selects.
func (cl *Cleanup) failedResources(state *cib.Element) map[string]bool {
	failed := make(map[string]bool)
	for _, set := range children(state.Child("transient_attributes")) {
		for pair := range set.Each("nvpair") {
			name := pair.Get("name")
			if f, _ := model.ParseFailureAttr(name); f.Count && isFailureOf(name, cl.Resource, cl.operation()) {
				failed[f.Resource] = true
			}
		}
	}
	for history := range state.Path("lrm", "lrm_resources").Each("lrm_resource") {
		if history.IndexFunc(cl.isFailure) >= 0 {
			failed[history.ID()] = true
		}
	}
	return failed
}

func children(e *cib.Element) []*cib.Element {
	if e == nil {
		return nil
	}
	return e.Children()
}

// forgetFailures removes the failure attributes that the cleanup selects from a node_state.
func (cl *Cleanup) forgetFailures(state *cib.Element) *cib.Element {
	if state.Child("transient_attributes") == nil {
		return state
	}
	isSelected := func(e *cib.Element) bool {
		return e.Name() == "nvpair" && isFailureOf(e.Get("name"), cl.Resource, cl.operation())
	}
	return editChild(state, "transient_attributes", func(transient *cib.Element) *cib.Element {
		for i, set := range transient.Children() {
			if set.IndexFunc(isSelected) >= 0 {
				transient = transient.ReplaceChild(i, set.WithChildren(slices.DeleteFunc(slices.Clone(set.Children()), isSelected)...))
			}
		}
		return transient
	})
}

// NotArrived reports whether the target of a migration is recorded as not running the resource.
func (r NodeRecord) NotArrived(resource string) bool {
	h := r.History(resource)
	return h.lastWithoutMigrations().Stopped() && h.Migration(resources.ActionMigrateFrom).Code() != resources.OK
}

// Doubtful returns the cleanups that must run before a user's cleanup of a resource ("" for all) on the node source. They make
// the target nodes of its live migrations probe again, because even a failed migration may have started the resource there.
func Doubtful(c *cib.CIB, source, resource string) (first []Cleanup) {
	for h := range RecordOf(c, source).Histories() {
		for op := range h.Operations() {
			target := op.MigrationTarget()
			selected := resource == "" || h.Resource() == resource
			if selected && op.Action() == resources.ActionMigrateTo && RecordOf(c, target).NotArrived(h.Resource()) {
				if again := (Cleanup{Node: target, Resource: h.Resource()}); !slices.Contains(first, again) { // a failure is recorded twice
					first = append(first, again)
				}
			}
		}
	}
	return first
}
