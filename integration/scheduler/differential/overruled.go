package main

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
)

// A dispute is a situation in which Pacemaker 3.0.0 contradicts its manual, or the decisions of the later release that Systole follows.
// README.md describes each. A difference is put down to one only if the plans are alike once the situation is taken away.
type dispute struct {
	name string
	// without returns the cluster without the situation, or the same element if it does not have it.
	without func(root *cib.Element, r *scheduler.Result) *cib.Element
}

var disputes = []dispute{
	{"a failure on an unclean node", withoutHiddenFailures},
	{"a stop without its program", withoutMissingPrograms},
	{"the origin of a failed migration", withSourceFirst},
	{"the target of a failed migration", withoutFailedDepartures},
	{"interleaved clones kept apart", withoutRestlessClones},
	{"an ignored failure of a migration", withoutIgnoredArrivals},
	{"a change while the cluster is frozen", withoutFrozenChanges},
	{"a promoted instance that starts again unpromoted", withoutOrdersOnDemoted},
}

// overruled names the dispute that explains the difference that was just found, "" if none does.
func (j *judge) overruled(s story) (string, error) {
	r := scheduler.Schedule(s.root, s.now, scheduler.Options{})
	for _, d := range disputes {
		less := s
		if less.root = d.without(s.root, r); less.root == s.root {
			continue
		}
		if now, err := j.compare(less); err != nil || now.outcome == alike {
			return d.name, err
		}
	}
	return "", nil
}

func withoutHiddenFailures(root *cib.Element, r *scheduler.Result) *cib.Element {
	for _, n := range r.Status.Nodes {
		if !n.Unclean || n.State == nil {
			continue
		}
		for _, op := range elements(n.State, "lrm_rsc_op") {
			switch rc := op.Get("rc-code"); {
			case rc == "0" || rc == "8":
			case op.Get("interval") != "0":
				root = replaced(root, op, nil)
			case op.Get("operation") == "start":
				root = succeeded(root, op)
			}
		}
	}
	return root
}

func withoutMissingPrograms(root *cib.Element, r *scheduler.Result) *cib.Element {
	for _, f := range r.Status.Failures {
		if f.Op.Get("operation") != "stop" || f.Op.Get("rc-code") != "5" || r.Status.CanFence(f.Node) {
			continue
		}
		root = rewrite(root, func(e *cib.Element) *cib.Element {
			if e.Get("transition-key") == f.Op.Get("transition-key") && e.Get("rc-code") == "5" {
				return e.With("rc-code", "1")
			}
			return e
		})
	}
	return root
}

func withoutFailedDepartures(root *cib.Element, _ *scheduler.Result) *cib.Element {
	for _, op := range elements(root.Child("status"), "lrm_rsc_op") {
		if op.Get("operation") == "migrate_to" && op.Get("rc-code") == "1" {
			root = replaced(root, op, nil)
		}
	}
	return root
}

func withSourceFirst(root *cib.Element, r *scheduler.Result) *cib.Element {
	failed := func(op *cib.Element) bool { return op.Get("operation") == "migrate_from" && op.Get("rc-code") != "0" }
	i := slices.IndexFunc(r.Status.Nodes, func(n status.Node) bool { return slices.ContainsFunc(elements(n.State, "lrm_rsc_op"), failed) })
	if i < 0 {
		return root
	}
	all, target := root.Child("status"), r.Status.Nodes[i].State
	if states := elements(all, "node_state"); states[len(states)-1] == target {
		return root
	}
	return replaced(root, all, replaced(all, target, nil).Append(target))
}

// withoutRestlessClones no longer interleaves a clone that has to avoid another one. Otherwise Pacemaker puts their instances
// side by side, and then moves them from node to node for ever.
func withoutRestlessClones(root *cib.Element, r *scheduler.Result) *cib.Element {
	for _, b := range r.Placement.Bonds {
		d := &r.Status.Resources[b.Dependent]
		if b.Score >= 0 || d.Clone == nil || !d.Clone.Interleave || r.Status.Resources[b.Primary].Kind != model.Clone {
			continue
		}
		for _, e := range elements(root, "clone", "master") {
			if e.ID() == d.ID {
				root = replaced(root, e, withValue(e, "meta_attributes", "interleave", "false"))
			}
		}
	}
	return root
}

func withoutIgnoredArrivals(root *cib.Element, r *scheduler.Result) *cib.Element {
	for _, f := range r.Status.Failures {
		if f.Op.Get("operation") == "migrate_from" && r.Status.Resources[f.Res].FailureIgnored {
			root = succeeded(root, f.Op)
		}
	}
	return root
}

// withoutFrozenChanges gives quorum to a frozen cluster in which changed parameters restart a resource.
func withoutFrozenChanges(root *cib.Element, r *scheduler.Result) *cib.Element {
	changed := func(c scheduler.Change) bool { return c.Verb == "Restart" && c.Reason == "resource definition change" }
	if r.Status.Quorum || r.Status.Options.NoQuorum != status.NoQuorumFreeze || !slices.ContainsFunc(r.Plan.Changes, changed) {
		return root
	}
	return root.With("have-quorum", "1")
}

// withoutOrdersOnDemoted makes the orders optional that wait for the start of a clone whose promoted instance starts again unpromoted.
func withoutOrdersOnDemoted(root *cib.Element, r *scheduler.Result) *cib.Element {
	for _, c := range r.Plan.Changes {
		if c.Verb == "Demote" || !strings.HasPrefix(c.Detail, "Promoted ") || !strings.Contains(c.Detail, "-> Unpromoted") {
			continue
		}
		clone := r.Status.Resources[r.Status.Top(c.Resource)].ID
		for _, e := range elements(root, "rsc_order") {
			if e.Get("first") == clone && cmp.Or(e.Get("first-action"), "start") == "start" {
				root = replaced(root, e, e.Without("score").With("kind", "Optional"))
			}
		}
	}
	return root
}

// succeeded turns a failed operation into a success, which leaves no entry for the last failure.
func succeeded(root, op *cib.Element) *cib.Element {
	key := op.Get("transition-key")
	return rewrite(root, func(e *cib.Element) *cib.Element {
		if e.Get("transition-key") != key || e.Get("operation") != op.Get("operation") {
			return e
		}
		if strings.HasSuffix(e.ID(), "_last_failure_0") {
			return nil
		}
		return e.With("rc-code", "0").With("transition-magic", "0:0;"+key)
	})
}
