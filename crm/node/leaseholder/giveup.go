package leaseholder

import (
	"cmp"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"systole/resources"
	"systole/resources/executor"
)

// This file maintains the give-up bound: the longest time that this node needs to stop its resources after its lease
// has ended. Usually that is a minimum, Timing.GiveUp, plus the sum of their stop timeouts. Without fencing, the DC
// (the leading node) starts them elsewhere after that time. So the node promises a bound in its heartbeats, the DC
// records it in the CIB (the replicated configuration and status), and the node refuses a start that needs a longer
// bound until that is recorded. For example, with the minimum left out:
//
//	                                          promised  recorded
//	a resource runs whose stop may take 10 s    12 s      12 s    (bounds are rounded up)
//	a start is ordered that adds 20 s           32 s      12 s    Covers refuses it
//	the DC has recorded the promise             32 s      32 s    Covers allows the repeated order
//
// The node keeps its promise by killing what has not stopped in time. An [allowance] says when: either after a fixed
// time, or a deduction earlier than the stop timeouts allow. A fixed time comes from takeover-deadline, the option
// with which the peer in a two-node cluster takes over after a set time.

// Facts is what this node's copy of the CIB says about its bound.
type Facts struct {
	Recorded          time.Duration // the bound in the CIB
	RecordedByThisRun bool          // if an earlier run of the daemon promised it, it may be out of date
	CopyIsPrivate     bool          // this machine of a two-node cluster has lost its peer, which does not see the copy
	NobodyWaits       bool          // nobody waits for its stops: it has left in good order, or no other can be DC
	Fixed             time.Duration // the bound that takeover-deadline asks for, whatever runs; 0 for none
	// StopTimeout returns the configured timeout of a resource's stop; 0 if it is unknown.
	StopTimeout func(resources.Op) time.Duration
}

// bound is the promised give-up bound, with the ordered starts that it must cover too.
type bound struct {
	encodedAllowance atomic.Int64 // see allowance.encode; atomic, so that the stops never wait for mu

	mu       sync.Mutex
	promised time.Duration
	ordered  map[string]orderedStart // by instance
}

// orderedStart is a resource that the DC has ordered to start. Its stop timeout counts towards the bound until the
// executor has it, or until the DC stops repeating the order. Thus the bound covers all the orders of a batch together.
type orderedStart struct {
	op      resources.Op
	expires time.Time
}

// GiveUp returns the bound to promise. It first saves the matching time for the kill, so that the deputy (the process
// that stops the resources if the daemon dies) would keep the bound too. readFacts is called under a lock.
func (e *Enforcer) GiveUp(readFacts func() Facts) time.Duration {
	e.bound.mu.Lock()
	defer e.bound.mu.Unlock()
	facts, running := readFacts(), e.exec.Active()
	var next allowance
	if facts.Fixed > 0 {
		next = e.promiseFixed(facts)
	} else {
		next = e.promiseTimeouts(running, facts)
	}

	// While a change of takeover-deadline has not reached the peer, the peer may rely on either bound.
	earlier := e.allowance()
	involvesDeadline := earlier.isFixed() || next.isFixed()
	peerKnows := facts.RecordedByThisRun && !facts.CopyIsPrivate && facts.Recorded == e.bound.promised
	if involvesDeadline && !peerKnows {
		next = strictest(e.stopTime(running), next, earlier)
	}

	note := next.encode()
	e.bound.encodedAllowance.Store(int64(note))
	if facts.NobodyWaits {
		note = LeaveAlone // the deputy need not stop anything
	}
	if e.cfg.Note != nil {
		e.cfg.Note.Save(note)
	}
	return e.bound.promised
}

// promiseFixed promises facts.Fixed, of which half is left for cleaning up after a kill. The caller holds bound.mu.
func (e *Enforcer) promiseFixed(facts Facts) allowance {
	minimum := e.cfg.Timing.GiveUp
	e.bound.promise(facts.Recorded, minimum, max(minimum, facts.Fixed))
	return fixedAllowance(facts.Fixed / 2)
}

// promiseTimeouts promises the sum of the stop timeouts, and returns by how much the stops must be cut short to keep
// the bound on which the DC relies. The caller holds bound.mu.
//
// For example, a resource was started with a stop timeout of 80 s, so its stop would be killed after 70 s (stopTime).
// Then the timeout is lowered to 16 s, and so is the bound. That leaves 14 s for the stop: a deduction of 56 s.
func (e *Enforcer) promiseTimeouts(running []*executor.Active, facts Facts) allowance {
	minimum := e.cfg.Timing.GiveUp
	ofRunning, withOrdered := e.sumStopTimeouts(running, facts)
	promised := e.bound.promise(facts.Recorded, minimum+ofRunning, minimum+roundUp(withOrdered))

	dcWaits := promised
	var earlierDeduction time.Duration
	if facts.RecordedByThisRun {
		dcWaits = min(promised, facts.Recorded) // the DC may go by either, until the promise is recorded
	} else {
		earlierDeduction = e.allowance().deduction // the DC may still rely on what an earlier run has promised
	}
	timeWithinBound := orderlyPart(max(0, dcWaits-minimum))
	timeLeftForStops := min(timeWithinBound, e.stopTimeIfLowered(running, facts))
	shortfall := e.stopTime(running) - timeLeftForStops // negative if there is more time than the stops may take
	return allowance{deduction: max(earlierDeduction, shortfall)}
}

// promise switches to the wanted bound if it may, and returns the bound that is promised now. An earlier promise stays
// until it is recorded, so that the CIB's next value is known. It is replaced sooner only if it is less than what the
// running resources need.
func (b *bound) promise(recorded, neededNow, wanted time.Duration) time.Duration {
	isRecorded := recorded == b.promised
	isTooShort := neededNow > b.promised
	if isRecorded || isTooShort {
		b.promised = wanted
	}
	return b.promised
}

// covers reports whether the CIB has at least the needed bound, and will still have it when the promise is recorded.
func (b *bound) covers(recorded, needed time.Duration) bool {
	return min(recorded, b.promised) >= needed
}

// Covers reports whether the bound in the CIB allows for stopping what op may start. If not, GiveUp asks for a longer
// bound until the given time, by which the order must have been repeated. For that, Covers remembers the order.
func (e *Enforcer) Covers(op resources.Op, until time.Time, readFacts func() Facts) bool {
	if !op.Action.MayActivate() || e.cfg.harmless(op.Agent) {
		return true
	}
	e.bound.mu.Lock()
	defer e.bound.mu.Unlock()
	facts := readFacts()
	if facts.Fixed > 0 { // any start fits, once the kill follows takeover-deadline and the CIB has that bound
		return e.allowance().isFixed() && e.bound.covers(facts.Recorded, facts.Fixed)
	}
	if e.bound.ordered == nil {
		e.bound.ordered = map[string]orderedStart{}
	}
	e.bound.ordered[cmp.Or(op.Instance, op.Resource)] = orderedStart{op: op, expires: until}
	_, withOrdered := e.sumStopTimeouts(e.exec.Active(), facts)
	return e.bound.covers(facts.Recorded, e.cfg.Timing.GiveUp+withOrdered)
}

// sumStopTimeouts sums the stop timeouts of the running resources that could do harm, without and with those that are
// ordered to start. It forgets the orders that have expired or were carried out. The caller holds bound.mu.
func (e *Enforcer) sumStopTimeouts(running []*executor.Active, facts Facts) (ofRunning, withOrdered time.Duration) {
	now := time.Now()
	maps.DeleteFunc(e.bound.ordered, func(_ string, start orderedStart) bool { return now.After(start.expires) })
	for _, active := range running {
		if !e.cfg.harmless(active.Op.Agent) {
			ofRunning += cmp.Or(facts.StopTimeout(active.Op), active.StopTimeout, resources.DefaultTimeout)
			delete(e.bound.ordered, active.ID)
		}
	}
	withOrdered = ofRunning
	for _, start := range e.bound.ordered {
		withOrdered += cmp.Or(facts.StopTimeout(start.op), resources.DefaultTimeout)
	}
	return ofRunning, withOrdered
}

// roundUp rounds a bound up to one of a few values, because each new value costs a commit that starts wait for. The
// step doubles as the bound grows: 5 s becomes 6 s, and 20 s becomes 24 s.
func roundUp(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	step := time.Second
	for step*4 < d {
		step *= 2
	}
	return (d + step - 1) / step * step
}
