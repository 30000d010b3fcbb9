package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/transition"
	"systole/resources"
)

// story is a cluster, and what has happened to it. Our own simulator carries out the transitions on the way; only the plan for the
// last state is compared.
type story struct {
	root   *cib.Element
	now    time.Time
	events []string
}

// document is the CIB as a file. Without a schema to check and to convert, Pacemaker is four times as fast.
func (s story) document() []byte {
	return s.root.With("validate-with", "none").With("execution-date", strconv.FormatInt(s.now.Unix(), 10)).AppendXML(nil)
}

// then is the story with one more event, after which the cluster is as root says.
func (s story) then(root *cib.Element, format string, args ...any) story {
	return story{overwritten(root), s.now.Add(10 * time.Second), append(slices.Clone(s.events), fmt.Sprintf(format, args...))}
}

// overwritten leaves out the results that a later one of the same operation has replaced. The recorded histories of old releases name
// their entries differently, so the simulator keeps both, which no node does.
func overwritten(root *cib.Element) *cib.Element {
	call := func(op *cib.Element) int { n, _ := strconv.Atoi(op.Get("call-id")); return n }
	result := func(op *cib.Element) bool { return !strings.HasSuffix(op.ID(), "_last_failure_0") }
	return rewrite(root, func(e *cib.Element) *cib.Element {
		if e.Name() != "lrm_resource" {
			return e
		}
		return e.WithChildren(slices.DeleteFunc(slices.Clone(e.Children()), func(old *cib.Element) bool {
			return result(old) && slices.ContainsFunc(e.Children(), func(op *cib.Element) bool {
				return result(op) && call(op) > call(old) && op.Get("operation") == old.Get("operation") && op.Get("interval") == old.Get("interval")
			})
		})...)
	})
}

// unfold lets one or two events happen, and the cluster react to each in part, in whole or not at all. If the scheduler panics, the
// story ends there, so that the comparison shows it.
func (s story) unfold(r *rand.Rand) (end story) {
	defer func() {
		if recover() != nil {
			end = s
		}
	}()
	for left := 1 + r.IntN(2); left > 0; left-- {
		s = pick(r, events...)(s, r)
		if left > 1 {
			s = pick(r, story.waits, story.settles, story.settles, story.stumbles)(s, r)
		} else {
			s = pick(r, story.waits, story.waits, story.pauses, story.stumbles)(s, r)
		}
	}
	return s
}

func (s story) waits(*rand.Rand) story { return s }

// mostRounds is more than a cluster needs that comes to rest at all.
const mostRounds = 4

func (s story) settles(*rand.Rand) story {
	for range mostRounds {
		round := planner.Run(s.root, s.now)
		if round.Idle() {
			break
		}
		s.root, s.now = round.CIB, s.now.Add(time.Second)
	}
	return s.then(s.root, "the cluster settles")
}

// pauses carries the next transition out up to one of its operations.
func (s story) pauses(r *rand.Rand) story {
	g, last := s.upTo(r)
	if last == nil {
		return s
	}
	return s.then(simulate.Execute(s.root, g, simulate.ExecuteOptions{At: s.now}).CIB, "it gets as far as %s on %s", last.Key, last.Node)
}

// stumbles does the same, and that operation fails.
func (s story) stumbles(r *rand.Rand) story {
	g, last := s.upTo(r)
	if last == nil {
		return s
	}
	rc := pick(r, resources.ErrGeneric, resources.ErrGeneric, resources.ErrGeneric, resources.ErrInstalled, resources.ErrConfigured)
	fail := []simulate.OpSpec{{Resource: last.Resource.ID, Task: last.Task, Node: last.Node, RC: rc}}
	root := simulate.Execute(s.root, g, simulate.ExecuteOptions{At: s.now, Fail: fail}).CIB
	root = rewrite(root, func(e *cib.Element) *cib.Element { // the simulator counts 1, but after a failed stop a cluster records INFINITY
		if name := e.Get("name"); strings.HasPrefix(name, "fail-count-") && strings.HasSuffix(name, "#stop_0") {
			return e.With("value", "INFINITY")
		}
		return e
	})
	return s.then(root, "%s on %s fails with %d", last.Key, last.Node, rc).reacting(r, last.Resource.ID, last.Task, 0)
}

// upTo is the beginning of the next transition, and the operation with which that ends; nil if it has none.
func (s story) upTo(r *rand.Rand) (*transition.Graph, *transition.Action) {
	g := *scheduler.Schedule(s.root, s.now, scheduler.Options{}).Graph
	steps := simulate.Execute(s.root, &g, simulate.ExecuteOptions{At: s.now}).Steps
	var ends []int
	for i, step := range steps {
		if a := step.Action; a.Kind == transition.KindResource && slices.Contains([]string{"start", "stop", "promote", "demote", "migrate_to", "migrate_from"}, a.Task) {
			ends = append(ends, i)
		}
	}
	if ends == nil {
		return nil, nil
	}
	steps = steps[:pick(r, ends...)+1]
	g.Synapses = slices.DeleteFunc(slices.Clone(g.Synapses), func(x transition.Synapse) bool {
		return !slices.ContainsFunc(steps, func(step simulate.Step) bool { return step.Action == x.Action })
	})
	return &g, steps[len(steps)-1].Action
}
