package standby

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"systole/crm/api/problem"
	"systole/crm/readiness"
)

// This file keeps the last result of each check of this node, and decides when a fault becomes a problem.

// maxHung bounds the attempts of one check that hang at the same time, because each has a thread.
const maxHung = 4

// checkID identifies a check. standby is set only for [readiness.Ports], which is checked once for each standby.
type checkID struct {
	readiness.Key
	standby string
}

func idOf(f readiness.Finding) checkID {
	if f.Check == readiness.Ports {
		return checkID{f.Key, f.Peer}
	}
	return checkID{Key: f.Key}
}

type entry struct {
	title   string // of the resource's service, for headlines
	finding readiness.Finding
	// concluded is the last finding that came to a result, and task is the check as it was then.
	concluded readiness.Finding
	task      readiness.Task
	// inconclusive reports that the last attempt had no result, or that there has been none.
	inconclusive bool
	// fault is nil unless the last result is a fault. confirmed is set once the fault has lasted long enough to be reported.
	fault        *problem.Problem
	confirmed    bool
	failingSince time.Time
	// withoutResult is how long the check has had no result, leaving out the times when a node was absent.
	withoutResult time.Duration
	running       int // attempts that have not ended
	// lastDuration is how long the last attempt with a result took, not counting the agent's validate-all.
	lastDuration time.Duration
	wasSlow      bool      // the last attempt as a whole took longer than quickWithin
	watchdog     *watchdog // of the last attempt
}

// resultTable has an entry for each check of this node. The zero value is empty, and it is safe for concurrent use.
type resultTable struct {
	mu      sync.Mutex
	entries map[checkID]*entry
}

// assign replaces the entries of one group of checks with tasks, which maps each check to its service's title. A new entry starts
// with its problem from inherited, the problems that were open before the daemon restarted.
func (t *resultTable) assign(node string, group func(readiness.Check) bool, tasks map[checkID]string, inherited []problem.Problem) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries == nil {
		t.entries = map[checkID]*entry{}
	}
	maps.DeleteFunc(t.entries, func(id checkID, _ *entry) bool { return group(id.Check) && tasks[id] == "" })
	for id, title := range tasks {
		if t.entries[id] != nil {
			continue
		}
		e := &entry{title: title, inconclusive: true}
		e.finding = readiness.Finding{Key: id.Key, Node: node, Peer: id.standby}.With(readiness.Unanswered, "it has not been checked yet")
		for _, p := range inherited {
			if key, _ := readiness.KeyOf(p); key == id.Key && (id.standby == "" || slices.Contains(p.Nodes, id.standby)) {
				e.fault, e.confirmed = &p, true
			}
		}
		t.entries[id] = e
	}
}

// with calls use with the entry of a check, under the lock. It does nothing if the check no longer exists.
func (t *resultTable) with(id checkID, use func(*entry)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.entries[id]; e != nil {
		use(e)
	}
}

func (t *resultTable) each(use func(*entry)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range t.entries {
		use(e)
	}
}

// matching returns copies of some entries, in the order of their names.
func (t *resultTable) matching(matches func(*entry) bool) (some []entry) {
	t.each(func(e *entry) {
		if matches(e) {
			some = append(some, *e)
		}
	})
	slices.SortFunc(some, func(a, b entry) int {
		f, g := a.finding, b.finding
		return cmp.Or(cmp.Compare(f.Resource, g.Resource), cmp.Compare(f.Check, g.Check), cmp.Compare(f.Peer, g.Peer))
	})
	return some
}

func (t *resultTable) get(id checkID) (e entry) {
	t.with(id, func(current *entry) { e = *current })
	return e
}

// resultFor returns the last result of a check, unless it has expired, or the check's peer or parameters have changed.
func (e entry) resultFor(task readiness.Task) (readiness.Finding, bool) {
	isSameCheck := e.task.Peer == task.Peer && e.task.Runs == task.Runs && e.task.Op.Agent == task.Op.Agent &&
		maps.Equal(e.task.Op.Params, task.Op.Params) && slices.Equal(e.task.Patterns, task.Patterns)
	return e.concluded, isSameCheck && time.Since(e.concluded.At) < readiness.ExpiresAfter
}

func (e entry) isOutage() bool { return e.confirmed && e.fault.Severity == problem.Critical }

func (e entry) hangs() bool { return e.finding.Verdict == readiness.Overdue }

// mayBeSlow reports whether a check that has not finished may itself be the reason.
func (e entry) mayBeSlow() bool { return e.wasSlow || e.running > 0 }

// pace is how the last attempt of a check went. A round runs the checks in this order.
type pace uint8

const (
	quick pace = iota
	slow
	hanging
)

func (e entry) pace() pace {
	switch {
	case e.hangs():
		return hanging
	case e.wasSlow:
		return slow
	}
	return quick
}

// isMuchSlowerThanUsual reports whether a check is running for much longer than last time. A validation has its own timeout instead.
func (e entry) isMuchSlowerThanUsual() bool {
	if e.lastDuration == 0 {
		return false
	}
	since := e.watchdog.since.Load()
	return since != nil && time.Since(*since) > max(stallsAfter, 2*e.lastDuration)
}

// isDue reports whether a round with this trigger runs the check. A hung check is rarely repeated, as it may hang a peer too.
func (e entry) isDue(why trigger) bool {
	switch {
	case why == userRequest:
		return e.running < maxHung
	case e.running > 0 && e.hangs():
		return false
	case why == routine:
		return true
	}
	return !e.hangs() && (e.inconclusive || why == recheck && e.fault != nil)
}

func (t *resultTable) record(f readiness.Finding, why trigger) {
	t.with(idOf(f), func(e *entry) { e.record(f, why) })
}

// record stores a finding. An attempt without a result usually leaves the previous finding in place.
func (e *entry) record(f readiness.Finding, why trigger) {
	f.At = time.Now()
	e.inconclusive = f.Verdict == readiness.Unanswered || f.Verdict == readiness.Overdue
	switch {
	case f.Verdict == readiness.Overdue && why == userRequest: // report it as a problem at once
		e.finding, e.withoutResult = f, readiness.ExpiresAfter
	case f.Verdict == readiness.Overdue: // report it after confirmAfter: the machine may only have paused
		e.finding, e.withoutResult = f, max(e.withoutResult, readiness.ExpiresAfter-confirmAfter)
	case !e.inconclusive:
		e.finding, e.withoutResult = f, 0
		e.judge(why)
	case why == userRequest && !e.hangs(), e.finding.Verdict == readiness.Unanswered: // show why there is no result
		e.finding = f
	}
}

// judge updates the fault from the finding, and confirms it once it has lasted long enough.
func (e *entry) judge(why trigger) {
	p, faulty := e.finding.ProblemTitled(e.title)
	if !faulty {
		e.fault, e.confirmed, e.failingSince = nil, false, time.Time{}
		return
	}
	e.fault, e.failingSince = &p, cmp.Or(e.failingSince, time.Now())
	wait := confirmAfter
	switch {
	case e.finding.Verdict == readiness.Hung: // always wait, as the machine may just have paused
	case why == userRequest, e.finding.Confirmed:
		wait = 0
	case e.finding.Check.OfAddress():
		wait = warmUp
	}
	e.confirmed = e.confirmed || time.Since(e.failingSince) >= wait
}

// problems returns the confirmed faults and overdue checks. Those with the same problem ID are merged.
func (t *resultTable) problems() (open []problem.Problem) {
	add := func(p problem.Problem) {
		i := slices.IndexFunc(open, func(q problem.Problem) bool { return q.ID() == p.ID() })
		if i < 0 {
			open = append(open, p)
		} else if !slices.Equal(open[i].Nodes, p.Nodes) { // the same fault on another standby
			open[i].Nodes = slices.Concat(open[i].Nodes, p.Nodes)
			open[i].Cause += " " + p.Cause
		}
	}
	for _, e := range t.matching(func(e *entry) bool { return e.confirmed || e.withoutResult >= readiness.ExpiresAfter }) {
		if e.confirmed {
			add(*e.fault)
		}
		if e.withoutResult >= readiness.ExpiresAfter {
			p, _ := e.overdue().ProblemTitled(e.title)
			add(p)
		}
	}
	return open
}

func (e entry) overdue() readiness.Finding {
	if e.hangs() {
		return e.finding
	}
	return e.finding.With(readiness.Overdue, "has had no result for "+problem.Length(readiness.ExpiresAfter))
}
