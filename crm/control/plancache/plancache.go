// Package plancache caches an empty plan, so that the periodic recheck of an idle cluster need not run the scheduler. The
// plan stays valid until the scheduler's input changes, or a time-based rule becomes due.
//
// It is pure, except for the cache inside a [Planner], which belongs to one goroutine.
package plancache

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/controller"
)

// Same reports whether two CIBs are equal, except for attributes that the scheduler ignores. It may return false
// needlessly, but never true wrongly. It is cheap where they share unchanged elements, as successive versions do.
func Same(a, b *cib.Element) bool {
	if a == b {
		return true
	}
	if a == nil || b == nil || a.Name() != b.Name() || a.Text() != b.Text() || len(a.Children()) != len(b.Children()) {
		return false
	}
	if !sameAttrs(a, b) {
		return false
	}
	return slices.EqualFunc(a.Children(), b.Children(), Same)
}

// ignored lists by element the informational attributes that the scheduler does not read.
var ignored = map[string][]string{
	"cib": {"epoch", "num_updates", "admin_epoch", "cib-last-written", "update-origin", "update-client", "update-user"},
	// How long an operation took decides nothing; when its result last changed does (failure-timeout).
	"lrm_rsc_op": {"exec-time", "queue-time", "last-run", "crm-debug-origin"},
	"node_state": {"crm-debug-origin"},
}

// sameAttrs compares the attributes that are not ignored, in order. Versions of one document keep that order.
func sameAttrs(a, b *cib.Element) bool {
	if cib.EqualAttrs(a, b) {
		return true
	}
	skip := ignored[a.Name()]
	was, is := a.AttrList(), b.AttrList()
	i, j := 0, 0
	for {
		for i < len(was) && slices.Contains(skip, was[i].Name) {
			i++
		}
		for j < len(is) && slices.Contains(skip, is[j].Name) {
			j++
		}
		if i == len(was) || j == len(is) {
			return i == len(was) && j == len(is)
		}
		if was[i] != is[j] {
			return false
		}
		i, j = i+1, j+1
	}
}

// IdlePlan is a cached empty plan with its input. The zero value is no plan.
type IdlePlan struct {
	root *cib.Element
	at   time.Time
	plan controller.Plan
}

// After returns the cache entry for a plan; the zero value unless the plan is empty.
func After(root *cib.Element, at time.Time, p controller.Plan) IdlePlan {
	if p.Graph == nil || !p.Graph.Empty() {
		return IdlePlan{}
	}
	return IdlePlan{root, at, p}
}

// Valid reports whether the cached plan is still valid: the CIB is the [Same], no time-based rule is due, and the clock
// was not set back.
func (r IdlePlan) Valid(root *cib.Element, now time.Time) bool {
	ruleIsDue := !r.plan.RecheckBy.IsZero() && !now.Before(r.plan.RecheckBy)
	return r.root != nil && !now.Before(r.at) && !ruleIsDue && Same(r.root, root)
}

// Planner wraps a planner, and calls it only when the cached plan is no longer valid.
func Planner(plan controller.Planner) controller.Planner {
	var cached IdlePlan
	return func(c *cib.CIB, now time.Time) (controller.Plan, error) {
		if cached.Valid(c.Root(), now) {
			return cached.plan, nil
		}
		p, err := plan(c, now)
		cached = IdlePlan{}
		if err == nil {
			cached = After(c.Root(), now, p)
		}
		return p, err
	}
}
