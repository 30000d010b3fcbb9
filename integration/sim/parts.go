package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/resources"
)

// This file is the agent of the services in tangle.go. Whenever an operation begins, it checks order and colocation against what really runs.

// part is the kind of such a service.
const part kind = "Part"

// phase is the state of a part on one machine, apart from an operation that is running.
type phase uint8

const (
	absent  phase = iota
	remnant       // it has crashed or migrated away, and may still get a stop
	running
	promoted
)

// place is a part in one boot of a machine.
type place struct {
	id   string
	m    *machine
	boot uint64
}

func (p place) alive() bool { return p.m.on && uint64(p.m.boot) == p.boot }

// bond is what a dependent part may expect of its primary.
type bond struct {
	dependent, primary string
	needs              phase // absent if there is no order
	beside             bool  // on the same machine
}

// parts is guarded by the world's lock.
type parts struct {
	bonds  []bond
	phases map[place]phase
	doing  map[place]resources.Action
	starts map[string]int
	// takes draws the duration of an operation.
	takes func(resources.Op) time.Duration
}

// runPart is Execute for a part.
func (a agent) runPart(ctx context.Context, op resources.Op) resources.Result {
	w := a.w
	w.mu.Lock()
	defer w.mu.Unlock()
	ps, here := w.parts, place{op.Instance, a.m, uint64(a.m.boot)}
	there := here
	if op.Action == resources.ActionMigrateTo {
		target := w.machines[op.Meta["migrate_target"]]
		there = place{op.Instance, target, uint64(target.boot)}
	}
	changes := op.Action != resources.ActionMonitor && op.Action != resources.ActionNotify
	took := ps.takes(op)
	if changes {
		w.trace.add(a.m.name, "%s of %s begins, for %v", op.Action, here.id, took)
		if why := ps.against(op.Action, here, there); why != "" && here.alive() && there.alive() {
			w.fail(safety+"%s of %s on %s: %s", op.Action, here.id, a.m.name, why)
		}
		ps.doing[here], ps.doing[there] = op.Action, op.Action
		defer delete(ps.doing, here)
		defer delete(ps.doing, there)
	}
	w.mu.Unlock()
	finished := wait(ctx, took)
	w.mu.Lock()
	if changes && !finished && here.alive() {
		w.fail("%s of %s on %s was cut short", op.Action, here.id, a.m.name)
	}
	if !finished || !there.alive() {
		return resources.Result{Status: resources.StatusError, Code: resources.ErrGeneric}
	}
	return resources.Result{Code: ps.finish(op.Action, here, there)}
}

// finish gives an operation its effect. there is the target of a migration.
func (ps *parts) finish(action resources.Action, here, there place) resources.Code {
	was := ps.phases[here]
	switch {
	case action == resources.ActionStart:
		ps.phases[here] = running
		ps.starts[here.id]++
	case action == resources.ActionStop:
		ps.phases[here] = absent
	case action == resources.ActionNotify:
	case was < running:
		return resources.NotRunning
	case action == resources.ActionPromote:
		ps.phases[here] = promoted
	case action == resources.ActionDemote:
		ps.phases[here] = running
	case action == resources.ActionMigrateTo:
		ps.phases[here], ps.phases[there] = remnant, running
	case was == promoted:
		return resources.RunningPromoted
	}
	return resources.OK
}

// against says which rule an operation breaks; "" if none.
func (ps *parts) against(action resources.Action, here, there place) string {
	switch action {
	case resources.ActionStart:
		if ps.phases[here] >= running {
			return "it has begun twice"
		}
		if !isCloned(here.id) && ps.some(here.id, func(p place) bool { return p.alive() && ps.uses(p) }) {
			return "it is active elsewhere"
		}
		return ps.unmet(here)
	case resources.ActionMigrateTo:
		return ps.unmet(there)
	case resources.ActionPromote:
		if ps.some(here.id, func(p place) bool { return p.alive() && (ps.phases[p] == promoted || ps.doing[p] == action) }) {
			return "an instance is promoted already"
		}
	case resources.ActionStop, resources.ActionDemote:
		return ps.stillNeeded(here)
	}
	return ""
}

// unmet checks the primaries of a part that is about to run in a place. The cluster may not know yet that one has crashed, or lost its power.
func (ps *parts) unmet(here place) string {
	for _, b := range ps.bonds {
		ready := func(p place) bool {
			fits := ps.phases[p] >= b.needs || ps.phases[p] == remnant
			return fits && ps.doing[p] == "" && (p.m == here.m || !b.beside)
		}
		startsElsewhere := func(p place) bool { return p.m != here.m && p.alive() && ps.doing[p] == resources.ActionStart }
		switch {
		case b.dependent != here.id:
		case b.needs > absent && !ps.some(b.primary, ready):
			return b.primary + " is not ready"
		case b.needs == absent && ps.some(b.primary, startsElsewhere):
			return b.primary + " is starting on another machine"
		}
	}
	return ""
}

// stillNeeded checks the dependents of a part that is about to stop or to be demoted.
func (ps *parts) stillNeeded(here place) string {
	for _, b := range ps.bonds {
		relies := func(p place) bool { return p.alive() && ps.uses(p) && (p.m == here.m || !b.beside) }
		if b.primary == here.id && b.needs > absent && ps.phases[here] >= b.needs && ps.some(b.dependent, relies) {
			return fmt.Sprintf("%s has not stopped", b.dependent)
		}
	}
	return ""
}

func (ps *parts) uses(p place) bool { return ps.phases[p] >= running || ps.doing[p] != "" }

// some says whether a part is in a place that is such.
func (ps *parts) some(id string, such func(place) bool) bool {
	var places []place
	for p := range ps.phases {
		places = append(places, p)
	}
	for p := range ps.doing {
		places = append(places, p)
	}
	return slices.ContainsFunc(places, func(p place) bool { return p.id == id && such(p) })
}
