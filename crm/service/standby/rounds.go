package standby

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/control/fencing"
	"systole/crm/readiness"
)

// This file schedules the rounds of checks. A check that hangs is abandoned, so that the round goes on.

const (
	// tick is how long the CIB must be unchanged before new checks run.
	tick = time.Second
	// All checks run every checkInterval, and a fault becomes a problem once it has lasted for confirmAfter: within five minutes in
	// all. A shorter fault, such as an edited file that is copied to the other node at once, raises no alert.
	checkInterval = 3 * time.Minute
	confirmAfter  = time.Minute
	// warmUp replaces confirmAfter for the checks of addresses. A server also gets that long to answer after its address arrives.
	warmUp = 20 * time.Second
	// recheckInterval is how often addresses are probed, and the checks without a good result are repeated.
	recheckInterval = 10 * time.Second
	// backoffFactor is how many times its own duration a round delays the next one.
	backoffFactor = 3
	// minReadTimeout is the least time that a check gets for reading files. It is shorter than "crm health --check" waits.
	minReadTimeout = 5 * time.Second
	// stallsAfter is the least time for which a check must be running before its previous result is considered stale.
	stallsAfter = time.Second
	// A check that has taken longer than quickWithin runs after the others next time.
	quickWithin = time.Second
)

// trigger is the reason for a round. It decides which checks are due.
type trigger uint8

const (
	cibChanged  trigger = iota // the checks that have no result
	recheck                    // also those that have found a fault
	routine                    // all checks
	userRequest                // all checks, and a fault is a problem at once
)

// roundRequest asks for a round now.
type roundRequest struct {
	trigger trigger
	done    chan struct{}
}

const maxRequests = 64

// requestRound returns a channel that is closed after the round.
func requestRound(requests chan<- roundRequest, why trigger) <-chan struct{} {
	r := roundRequest{why, make(chan struct{})}
	select {
	case requests <- r:
	default: // the queue is full: the caller will time out and use the last results
	}
	return r.done
}

// loop runs the rounds of one group of checks until ctx is done. maxBackoff bounds the pause after a slow round.
func (c *Checker) loop(ctx context.Context, requests <-chan roundRequest, maxBackoff time.Duration, round func(context.Context, trigger)) {
	var lastRoutine, lastRecheck, notBefore time.Time
	var previous, checked *cib.CIB
	timer := time.NewTimer(tick)
	defer timer.Stop()
	var changed <-chan struct{} // nil unless the loop is resting until the next recheck
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-requests:
			c.serveRequests(ctx, r, requests, round)
			continue
		case <-changed:
		case <-timer.C:
		}
		changed = nil
		timer.Reset(tick)
		nextChange := c.cfg.Changed()
		why, began, current := cibChanged, time.Now(), c.cfg.CIB()
		hasSettled := current == previous && current != checked // changed, then stable for one tick
		previous = current
		switch {
		case began.Before(notBefore), !c.cfg.HasLease():
			continue
		case began.Sub(lastRoutine) >= checkInterval:
			why, lastRoutine, lastRecheck = routine, began, began
		case began.Sub(lastRecheck) >= recheckInterval:
			why, lastRecheck = recheck, began
		case current == checked:
			changed = nextChange
			timer.Reset(recheckInterval - began.Sub(lastRecheck))
			continue
		case !hasSettled:
			continue
		}
		if checked == nil {
			// After a reload the node has its lease before it has replayed its log. A round on that CIB would forget every
			// address, with its history and its problems.
			c.cfg.CatchUp(ctx)
		}
		checked = current
		c.recoverPanic(func() { round(ctx, why) })
		notBefore = began.Add(min(backoffFactor*time.Since(began), maxBackoff))
	}
}

// serveRequests runs one round for all requests that wait.
func (c *Checker) serveRequests(ctx context.Context, first roundRequest, more <-chan roundRequest, round func(context.Context, trigger)) {
	defer close(first.done)
	for range len(more) {
		r := <-more
		first.trigger = max(first.trigger, r.trigger)
		defer close(r.done)
	}
	c.recoverPanic(func() { round(ctx, first.trigger) })
}

// recoverPanic calls run and logs a panic. The checks use the scheduler's code, and a bug there must not end the daemon.
func (c *Checker) recoverPanic(run func()) {
	defer func() {
		if cause := recover(); cause != nil {
			c.cfg.Log.Error("the standby checks have failed; this is a bug in Systole, please report it", "err", cause)
		}
	}()
	run()
}

// standbyRound runs the checks that are due, except for those of this node's addresses.
func (c *Checker) standbyRound(ctx context.Context, why trigger) {
	c.publishSwitched(ctx)
	c.retryBans(ctx)
	anyDue := why >= routine || c.lastCIB != c.cfg.CIB()
	c.results.each(func(e *entry) { anyDue = anyDue || !e.finding.Check.OfAddress() && e.isDue(why) })
	if !anyDue {
		return
	}
	if why >= routine {
		c.devicesChecked, c.lastDataSearch = time.Time{}, &dataSearch{}
	}
	skipDevices := time.Since(c.devicesChecked) < deviceInterval
	in := c.roundInspector(why, skipDevices)
	cluster, isNewCIB := in.cluster, c.lastCIB != in.doc // the tasks are those of this cluster
	c.lastCIB = in.doc
	for _, task := range c.assignTasks(in) {
		id := checkID{Key: task.Key}
		last := c.results.get(id)
		mayLiftBan := task.Check == readiness.Versions && cluster.HasReleaseBan(task.Resource, c.cfg.Node)
		if ctx.Err() != nil || !last.isDue(why) && !(mayLiftBan && isNewCIB && last.running == 0) {
			continue
		}
		began := time.Now()
		if !c.attempt(ctx, in, task, why) { // the abandoned check may still write to the old inspector
			c.lastDataSearch = &dataSearch{}
			in = c.roundInspector(why, skipDevices)
		}
		if found := c.releases.get(task.Resource); task.Check == readiness.Versions && !found.at.Before(began) {
			c.updateOwnBan(ctx, cluster, task, found)
		}
		if task.Targets != nil && !skipDevices && !c.results.get(id).inconclusive {
			c.devicesChecked = time.Now()
		}
	}
}

func (c *Checker) roundInspector(why trigger, skipDevices bool) *inspector {
	in := c.newInspector()
	in.failing = func(k readiness.Key) bool { return c.results.get(checkID{Key: k}).fault != nil }
	in.lastDataSearch, in.skipDevices, in.purpose = c.lastDataSearch, skipDevices, fencing.RoutineCheck
	if why == userRequest {
		in.purpose = fencing.AskedCheck
	}
	return in
}

// assignTasks enters this round's checks in the result table and returns them, the quick ones first.
func (c *Checker) assignTasks(in *inspector) []readiness.Task {
	tasks := slices.Concat(in.tasks, in.deviceTasks(), in.unitTasks(), in.dataTasks(), in.jobTasks())
	titles, services := map[checkID]string{}, in.cluster.Catalog()
	for _, task := range tasks {
		titles[checkID{Key: task.Key}] = services.Title(task.Resource)
	}
	c.assign(standbyChecks, titles)
	// A check that waits behind a slow one would miss the deadline of "crm health --check".
	paceOf := func(task readiness.Task) pace { return c.results.get(checkID{Key: task.Key}).pace() }
	slices.SortStableFunc(tasks, func(a, b readiness.Task) int { return cmp.Compare(paceOf(a), paceOf(b)) })
	return tasks
}

// attempt runs one check in a goroutine, because a context cannot end a call that hangs in a file system. It returns
// false if it has abandoned the check.
func (c *Checker) attempt(ctx context.Context, in *inspector, task readiness.Task, why trigger) (ended bool) {
	id, began, done := checkID{Key: task.Key}, time.Now(), make(chan struct{})
	var e *entry
	c.results.with(id, func(current *entry) {
		e = current
		e.running++
		e.watchdog = newWatchdog(task, e.lastDuration)
		in.watchdog = e.watchdog
	})
	watchdog := in.watchdog
	defer watchdog.Stop()
	c.attempts.Go(func() {
		defer close(done)
		f := readiness.Finding{Key: task.Key, Node: c.cfg.Node}.With(readiness.Unanswered, "the check has failed; see the log")
		c.recoverPanic(func() { f = in.check(ctx, task) })
		c.results.mu.Lock()
		defer c.results.mu.Unlock()
		e.running--
		e.wasSlow = time.Since(began) > quickWithin
		if ctx.Err() == nil {
			e.record(f, why)
			if f.Verdict.Concludes() {
				e.concluded, e.task = e.finding, task
			}
		}
		if since := watchdog.since.Swap(nil); since != nil && f.Verdict.Concludes() {
			e.lastDuration = max(time.Since(*since), time.Millisecond)
		}
	})
	select {
	case <-done:
		return true
	case <-ctx.Done():
	case <-watchdog.C:
		f := readiness.Finding{Key: task.Key, Node: c.cfg.Node, Peer: task.Peer}
		c.results.with(id, func(e *entry) {
			if e.running > 0 {
				e.record(f.With(readiness.Overdue, "has not ended after "+problem.Length(time.Since(began))), why)
			}
		})
	}
	return false
}

// watchdog fires when a check is overdue.
type watchdog struct {
	*time.Timer
	// fileReadLimit is the time limit for the last phase of a check, in which it only reads files.
	fileReadLimit time.Duration
	// since is when the check began, not counting the agent's validate-all. It is nil until then, and after the check ends.
	since atomic.Pointer[time.Time]
}

// newWatchdog starts the timer for a check, long enough for all its timeouts. took is the duration of its last attempt.
func newWatchdog(task readiness.Task, took time.Duration) *watchdog {
	limit := time.Minute + 2*task.Op.Timeout + 2*deviceTimeout*time.Duration(len(task.Targets))
	if task.Check == readiness.LeftBehind || task.Check == readiness.Jobs {
		limit = checkInterval
	}
	w := &watchdog{Timer: time.NewTimer(limit), fileReadLimit: usageTimeout}
	if took > 0 {
		w.fileReadLimit = max(minReadTimeout, backoffFactor*took)
	}
	if task.Check != readiness.Validation || task.Targets != nil {
		w.since.Store(new(time.Now()))
	}
	return w
}

// limitToFileReads restarts the timer with the shorter limit, once a check no longer waits for an agent. w may be nil.
func (w *watchdog) limitToFileReads() {
	if w != nil {
		w.Reset(w.fileReadLimit)
		w.since.CompareAndSwap(nil, new(time.Now()))
	}
}
