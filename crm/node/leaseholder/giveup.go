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

// This file maintains the give-up bound: the longest time that this node needs to stop its resources after its lease has
// ended, usually the sum of their stop timeouts. Without fencing, the DC starts them elsewhere after that time. So the node
// promises a bound in its beats, and refuses a start that needs a longer one until the DC has committed that.

// Facts is what this node's copy of the CIB says about its bound.
type Facts struct {
	// Recorded is the bound in the CIB. Current is false if an earlier run of the daemon recorded it, so it may be out of date.
	Recorded    time.Duration
	Current     bool
	StopTimeout func(resources.Op) time.Duration // the configured timeout of a resource's stop; 0 if unknown
	Alone       bool                             // nobody waits for this node's stops: it has left in good order, or no other node can be DC
	Fixed       time.Duration                    // the bound that takeover-deadline asks for, whatever runs; 0 for none
	Apart       bool                             // the copy is private: this machine of a two-node cluster has lost its peer
}

// bound is the promised give-up bound, with the ordered starts that it must cover too.
type bound struct {
	mu        sync.Mutex
	promised  time.Duration
	ordered   map[string]ordered // by instance
	allowance atomic.Int64
}

// ordered is a resource that the DC has ordered to start. Its stop timeout counts towards the bound until the executor has it, or
// until the DC stops repeating the order. Thus the bound covers all the orders of a batch together.
type ordered struct {
	op    resources.Op
	until time.Time
}

// GiveUp returns the bound to promise. It first saves the matching time for the kill, so that the deputy (the process that stops
// the resources if the daemon dies) would keep the bound too. facts is called under a lock.
func (k *Enforcer) GiveUp(facts func() Facts) time.Duration {
	b := &k.bound
	b.mu.Lock()
	defer b.mu.Unlock()
	f, running := facts(), k.exec.Active()
	var next allowance
	if f.Fixed > 0 {
		next = k.promiseFixed(f)
	} else {
		next = k.promiseTimeouts(running, f)
	}
	earlier := k.allowance()
	peerKnows := f.Current && !f.Apart && f.Recorded == b.promised
	if !peerKnows && (earlier.fixed() > 0 || next.fixed() > 0) { // the peer may rely on either bound
		next = next.stricter(earlier, k.grace(running, nil))
	}
	b.allowance.Store(int64(next))
	note := time.Duration(next)
	if f.Alone {
		note = LeaveAlone
	}
	if k.cfg.Note != nil {
		k.cfg.Note.Save(note)
	}
	return b.promised
}

// promiseFixed promises f.Fixed, of which half is left for cleaning up after a kill. The caller holds the bound's lock.
func (k *Enforcer) promiseFixed(f Facts) allowance {
	least := k.cfg.Timing.GiveUp
	k.bound.promise(f.Recorded, least, max(least, f.Fixed))
	return fixedAllowance(f.Fixed / 2)
}

// promiseTimeouts promises the sum of the stop timeouts. It returns by how much the stops must be cut short, because the DC
// relies on a shorter bound or a timeout was lowered. The caller holds the bound's lock.
func (k *Enforcer) promiseTimeouts(running []*executor.Active, f Facts) allowance {
	least := k.cfg.Timing.GiveUp
	active, all := k.stops(running, f)
	relied := k.bound.promise(f.Recorded, least+active, least+roundUp(all))
	deduction := k.allowance().deduction() // as long as the DC may rely on what an earlier run has promised
	if f.Current {
		relied = min(relied, f.Recorded)
		deduction = 0
	}
	inTime := min(k.grace(running, f.StopTimeout), forStops(max(0, relied-least)))
	return allowance(max(deduction, k.grace(running, nil)-inTime))
}

// promise switches to the wanted bound, and returns the bound that is promised now. While an earlier promise is not committed
// yet, it keeps that promise, so that the CIB's next value is known. The exception is when the active resources need more.
func (b *bound) promise(recorded, active, wanted time.Duration) time.Duration {
	if recorded == b.promised || active > b.promised {
		b.promised = wanted
	}
	return b.promised
}

// covers reports whether the CIB has at least this bound, and will still have it when the promise is committed.
func (b *bound) covers(recorded, need time.Duration) bool { return min(recorded, b.promised) >= need }

// Covers reports whether the bound in the CIB allows for stopping what op may start. If not, GiveUp asks for a longer bound
// until the given time, by which the order must have been repeated.
func (k *Enforcer) Covers(op resources.Op, until time.Time, facts func() Facts) bool {
	if !op.Action.MayActivate() || k.cfg.harmless(op.Agent) {
		return true
	}
	b := &k.bound
	b.mu.Lock()
	defer b.mu.Unlock()
	f := facts()
	if f.Fixed > 0 {
		return k.ForceAfter() > 0 && b.covers(f.Recorded, f.Fixed)
	}
	if b.ordered == nil {
		b.ordered = map[string]ordered{}
	}
	b.ordered[cmp.Or(op.Instance, op.Resource)] = ordered{op, until}
	_, all := k.stops(k.exec.Active(), f)
	return b.covers(f.Recorded, k.cfg.Timing.GiveUp+all)
}

// stops sums the stop timeouts of the resources that are not harmless. active covers those that are active, and all adds those
// that are ordered to start. The caller holds the bound's lock.
func (k *Enforcer) stops(running []*executor.Active, f Facts) (active, all time.Duration) {
	now := time.Now()
	maps.DeleteFunc(k.bound.ordered, func(_ string, o ordered) bool { return now.After(o.until) })
	for _, a := range running {
		if !k.cfg.harmless(a.Op.Agent) {
			active += cmp.Or(f.StopTimeout(a.Op), a.StopTimeout, resources.DefaultTimeout)
			delete(k.bound.ordered, a.ID)
		}
	}
	all = active
	for _, o := range k.bound.ordered {
		all += cmp.Or(f.StopTimeout(o.op), resources.DefaultTimeout)
	}
	return active, all
}

// grace returns how long the stops of these resources may take before the kill; 0 if all are harmless. It uses the executor's
// stop timeouts, or the configured ones where those are shorter. It applies even with fencing, because somebody may turn fencing
// off while this node is cut off.
func (k *Enforcer) grace(running []*executor.Active, configured func(resources.Op) time.Duration) time.Duration {
	var sum time.Duration
	for _, a := range running {
		switch {
		case k.cfg.harmless(a.Op.Agent):
		case configured == nil:
			sum += a.StopTimeout
		default:
			sum += min(a.StopTimeout, cmp.Or(configured(a.Op), a.StopTimeout))
		}
	}
	return forStops(sum)
}

// forStops returns the part of a bound that orderly stops may use. The rest is for cleaning up after a kill.
func forStops(bound time.Duration) time.Duration { return bound * 7 / 8 }

func (c Config) harmless(id resources.AgentID) bool { return c.Harmless != nil && c.Harmless(id) }

// roundUp rounds a bound up to one of a few values, because each new value costs a commit that starts wait for.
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
