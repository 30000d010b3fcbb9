package status

import (
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/resources"
)

// failure is one parsed node attribute: fail-count-RESOURCE#OPERATION_INTERVAL sets count, and last-failure-… sets last.
type failure struct {
	resource string
	task     resources.Action
	count    score.Score
	last     int64 // Unix seconds
}

// failures returns the failure attributes of a node, keyed by resource name without the instance number.
func (ev *Evaluator) failures(n NodeID) map[string][]failure {
	if ev.fails[n] == nil {
		byName := map[string][]failure{}
		for name, value := range ev.s.Nodes[n].Attributes {
			attr, ok := model.ParseFailureAttr(name)
			if !ok {
				continue
			}
			f := failure{resource: attr.Resource}
			if attr.Count {
				f.count = score.ParseOr(value, 0)
			} else {
				f.last, _ = strconv.ParseInt(value, 10, 64)
			}
			f.task = resources.Action(attr.Operation[:max(0, strings.LastIndexByte(attr.Operation, '_'))])
			byName[BaseName(f.resource)] = append(byName[BaseName(f.resource)], f)
		}
		ev.fails[n] = byName
	}
	return ev.fails[n]
}

// failuresOf yields the failure attributes of primitive r on n. The instances of an anonymous clone share theirs.
func (ev *Evaluator) failuresOf(r ResID, n NodeID) iter.Seq[failure] {
	rsc := &ev.s.Resources[r]
	return func(yield func(failure) bool) {
		for _, f := range ev.failures(n)[BaseName(rsc.HistoryName())] {
			anotherInstance := rsc.Unique && f.resource != rsc.HistoryName()
			if !anotherInstance && !yield(f) {
				return
			}
		}
	}
}

// Failed reports whether a node has any fail-count or last-failure attribute.
func (ev *Evaluator) Failed(n NodeID) bool { return len(ev.failures(n)) > 0 }

// FailCount returns how often r has failed on n, and when last (zero if unknown). If effective is set, the count is 0 once
// failure-timeout has passed, unless op (if nil, any operation) failed with on-fail=block. If fillers is set, the failures of the
// resources that run inside r are added.
func (ev *Evaluator) FailCount(r ResID, n NodeID, effective, fillers bool, op *cib.Element) (count int32, last time.Time) {
	rsc := &ev.s.Resources[r]
	var total score.Score
	var latest int64
	for f := range ev.failuresOf(r, n) {
		// With failure-retry, a failed start adds 1 to the stored count, not INFINITY, so start-failure-is-fatal is applied here.
		countedStart := rsc.FailureRetry > 0 && f.task == resources.ActionStart && f.count > 0
		if countedStart && ev.s.Options.Truth("start-failure-is-fatal") {
			total = score.Infinity
		}
		total = total.Add(f.count)
		latest = max(latest, f.last)
	}
	if latest > 0 {
		last = time.Unix(latest, 0).In(ev.s.Now.Location())
	}
	if effective && total > 0 && latest > 0 && rsc.FailureTimeout > 0 && !ev.blocks(r, n, op) {
		end := last.Add(WholeSeconds(rsc.FailureTimeout))
		if ev.s.Now.After(end) {
			total = 0
		} else {
			ev.Recheck(end.Add(time.Second))
		}
	}
	if fillers && !rsc.ReplicaContainer {
		for _, f := range rsc.Fillers {
			more, when := ev.FailCount(f, n, effective, false, op)
			total = total.Add(score.Score(more))
			if when.After(last) {
				last = when
			}
		}
	}
	return int32(total), last
}

// blocks reports whether a failure must not expire because the failed operation has on-fail=block. With a nil entry, it
// checks all operations in the resource's history on the node.
func (ev *Evaluator) blocks(r ResID, n NodeID, entry *cib.Element) bool {
	rsc := &ev.s.Resources[r]
	blocks := func(entry *cib.Element) bool {
		e := readEntry(entry)
		op := effective.FindOp(rsc.Config, string(e.task), e.interval, true)
		blocksOnFailure := op != nil && strings.EqualFold(op.Source.Get("on-fail"), "block")
		failed := e.status != resources.StatusDone || e.code != e.expected
		return blocksOnFailure && e.valid() && !e.running() && failed
	}
	if entry != nil {
		return blocks(entry)
	}
	return slices.ContainsFunc(slices.Collect(ev.History(n, rsc.HistoryName()).Each("lrm_rsc_op")), blocks)
}
