package standby

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"systole/crm/cib"
	"systole/crm/control/fencing"
	"systole/crm/problem"
	"systole/crm/view/readiness"
)

// This file decides when checks run, and leaves behind those that hang.

const (
	// tick is how long the CIB must be unchanged before new duties are checked.
	tick = time.Second
	// checkEvery and confirmAfter together name a fault within five minutes. A fault that is gone sooner, such as an edit
	// that is copied at once, pages nobody.
	checkEvery   = 3 * time.Minute
	confirmAfter = time.Minute
	// warmUp is confirmAfter for what clients see. A server also gets that long to answer after its address has arrived.
	warmUp = 20 * time.Second
	// recheckEvery is how often addresses are asked, and the checks without a good result are repeated.
	recheckEvery = 10 * time.Second
	// restFactor lengthens the pause after a slow round.
	restFactor = 3
	// readsWithin is the least time that a check gets for reading files. It ends before "crm health --check" does.
	readsWithin = 5 * time.Second
	// stallsAfter is the least time after which a check that is still running no longer counts with its last result.
	stallsAfter = time.Second
)

// occasion is why a round runs. It decides which checks are due.
type occasion uint8

const (
	changed  occasion = iota // those that have no result
	repeated                 // also those that have found a fault
	routine                  // all
	asked                    // all, and a fault is a problem at once
)

// request asks for a round now.
type request struct {
	occasion occasion
	done     chan struct{}
}

// mostRequests is how many may wait for one round.
const mostRequests = 64

// requestRound returns a channel that is closed after the round.
func requestRound(requests chan<- request, o occasion) <-chan struct{} {
	r := request{o, make(chan struct{})}
	select {
	case requests <- r:
	default: // the caller gets the last results
	}
	return r.done
}

// loop runs the rounds of one group of checks until ctx is done. longestRest bounds the pause after a slow one.
func (c *Checker) loop(ctx context.Context, requests <-chan request, longestRest time.Duration, round func(context.Context, occasion)) {
	var lastRoutine, lastRepeated, rested time.Time
	var previous, checked *cib.CIB
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-requests:
			c.serve(ctx, r, requests, round)
			continue
		case <-ticker.C:
		}
		o, began, current := changed, time.Now(), c.cfg.CIB()
		hasSettled := current == previous && current != checked
		previous = current
		switch {
		case began.Before(rested), !c.cfg.InTouch():
			continue
		case began.Sub(lastRoutine) >= checkEvery:
			o, lastRoutine, lastRepeated = routine, began, began
		case began.Sub(lastRepeated) >= recheckEvery:
			o, lastRepeated = repeated, began
		case !hasSettled:
			continue
		}
		checked = current
		c.safely(func() { round(ctx, o) })
		rested = began.Add(min(restFactor*time.Since(began), longestRest))
	}
}

// serve runs one round for all requests that wait.
func (c *Checker) serve(ctx context.Context, first request, more <-chan request, round func(context.Context, occasion)) {
	defer close(first.done)
	for range len(more) {
		r := <-more
		first.occasion = max(first.occasion, r.occasion)
		defer close(r.done)
	}
	c.safely(func() { round(ctx, first.occasion) })
}

// safely runs parts of the scheduler, whose panic must not end the daemon. The checks then have no result.
func (c *Checker) safely(run func()) {
	defer func() {
		if mistake := recover(); mistake != nil {
			c.cfg.Log.Error("the standby checks have failed; this is a bug in Systole, please report it", "err", mistake)
		}
	}()
	run()
}

// standbyRound runs the checks that are due, except for those of this node's addresses.
func (c *Checker) standbyRound(ctx context.Context, o occasion) {
	anyDue := o >= routine || c.inspected != c.cfg.CIB()
	c.ledger.each(func(e *entry) { anyDue = anyDue || !e.finding.Check.OfAddress() && e.isDue(o) })
	if !anyDue {
		return
	}
	if o >= routine {
		c.devicesAsked, c.searched = time.Time{}, &dataSearch{}
	}
	sparesDevices := time.Since(c.devicesAsked) < deviceEvery
	in := c.roundInspector(o, sparesDevices)
	c.inspected = in.read
	for _, d := range c.assignDuties(in) {
		id := checkID{Key: d.Key}
		if ctx.Err() != nil || !c.ledger.get(id).isDue(o) {
			continue
		}
		if !c.attempt(ctx, in, d, o) { // the check that hangs keeps what it may still write to
			c.searched = &dataSearch{}
			in = c.roundInspector(o, sparesDevices)
		}
		if d.Targets != nil && !sparesDevices && !c.ledger.get(id).inconclusive {
			c.devicesAsked = time.Now()
		}
	}
}

func (c *Checker) roundInspector(o occasion, sparesDevices bool) *inspector {
	in := c.passing()
	in.failing = func(k readiness.Key) bool { return c.ledger.get(checkID{Key: k}).fault != nil }
	in.searched, in.sparesDevices, in.purpose = c.searched, sparesDevices, fencing.RoutineCheck
	if o == asked {
		in.purpose = fencing.AskedCheck
	}
	return in
}

// assignDuties puts last the checks that hang, so that they delay no other result.
func (c *Checker) assignDuties(in *inspector) []readiness.Duty {
	duties := slices.Concat(in.duties, in.deviceDuties(), in.watchDuties(), in.dataDuties())
	titles, services := map[checkID]string{}, in.cluster.Catalog()
	for _, d := range duties {
		titles[checkID{Key: d.Key}] = services.Title(d.Resource)
	}
	c.assign(standbyChecks, titles)
	hangs := func(d readiness.Duty) bool { return c.ledger.get(checkID{Key: d.Key}).hangs() }
	last := slices.DeleteFunc(slices.Clone(duties), func(d readiness.Duty) bool { return !hangs(d) })
	return append(slices.DeleteFunc(duties, hangs), last...)
}

// attempt returns false if it has left the check behind. A context cannot end a call that hangs in a file system.
func (c *Checker) attempt(ctx context.Context, in *inspector, d readiness.Duty, o occasion) (ended bool) {
	id, began, done := checkID{Key: d.Key}, time.Now(), make(chan struct{})
	var e *entry
	c.ledger.with(id, func(current *entry) {
		e = current
		e.running++
		e.watchdog = newWatchdog(d, e.took)
		in.watchdog = e.watchdog
	})
	watchdog := in.watchdog
	defer watchdog.Stop()
	c.attempts.Go(func() {
		defer close(done)
		f := readiness.Finding{Key: d.Key, Node: c.cfg.Node}.With(readiness.Unanswered, "the check has failed; see the log")
		c.safely(func() { f = in.check(ctx, d) })
		c.ledger.mu.Lock()
		defer c.ledger.mu.Unlock()
		if e.running--; ctx.Err() == nil {
			e.record(f, o)
		}
		if since := watchdog.since.Swap(nil); since != nil && f.Verdict.Concludes() {
			e.took = max(time.Since(*since), time.Millisecond)
		}
	})
	select {
	case <-done:
		return true
	case <-ctx.Done():
	case <-watchdog.C:
		f := readiness.Finding{Key: d.Key, Node: c.cfg.Node, Peer: d.Peer}
		c.ledger.with(id, func(e *entry) {
			if e.running > 0 {
				e.record(f.With(readiness.Overdue, "has not ended after "+problem.Length(time.Since(began))), o)
			}
		})
	}
	return false
}

// watchdog fires when a check is overdue.
type watchdog struct {
	*time.Timer
	// forFiles is how long the check may take from when it only reads files.
	forFiles time.Duration
	// since is when the check began, or went on after its agent's validation. It is nil before that, and after the end.
	since atomic.Pointer[time.Time]
}

// newWatchdog allows for all timeouts of a check, and for files by how long it took last time.
func newWatchdog(d readiness.Duty, took time.Duration) *watchdog {
	limit := time.Minute + 2*d.Op.Timeout + 2*deviceWithin*time.Duration(len(d.Targets))
	if d.Check == readiness.LeftBehind {
		limit = checkEvery
	}
	w := &watchdog{Timer: time.NewTimer(limit), forFiles: usageWithin}
	if took > 0 {
		w.forFiles = max(readsWithin, restFactor*took)
	}
	if d.Check != readiness.Validation || d.Targets != nil {
		w.since.Store(new(time.Now()))
	}
	return w
}

// readsFiles says that the rest of the check waits for no agent. It does nothing outside of the rounds.
func (w *watchdog) readsFiles() {
	if w != nil {
		w.Reset(w.forFiles)
		w.since.CompareAndSwap(nil, new(time.Now()))
	}
}
