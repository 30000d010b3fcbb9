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

// The give-up bound, G of crm/lease/DESIGN.md: how long after the end of this node's lease
// something exclusive may still be running here. Without fencing the DC takes the
// node's silence for proof only after it, so it must know the bound before anything
// that raises it is begun: the node promises it in its beats, the DC commits it, and
// until then the order that needs it is refused.

// Facts is what this node's copy of the CIB says about its bound.
type Facts struct {
	// Recorded is the bound on record. Current says that the record is of this run of the daemon; an older one may be long out of date.
	Recorded time.Duration
	Current  bool
	// StopTimeout is the configured time-out of a resource's stop, 0 if it is not known.
	StopTimeout func(resources.Op) time.Duration
	// Alone says that nobody waits for this node's stops: it has left in good order, or no other node can be DC.
	Alone bool
	// Fixed is the bound that takeover-deadline asks for, whatever runs; 0 for none.
	Fixed time.Duration
	// Apart says that the copy is a branch, which the peer does not see.
	Apart bool
}

// bound is what this node promises, and for what beside the active resources.
type bound struct {
	mu        sync.Mutex
	promised  time.Duration
	ordered   map[string]ordered // by instance
	allowance atomic.Int64
}

// ordered is a resource that an order wants to activate. It counts until the executor has it, or until the DC
// would no longer repeat the order. So orders that come together count each other.
type ordered struct {
	op    resources.Op
	until time.Time
}

// GiveUp is the bound to promise. When it returns, force will come in time for it, whoever has to use it. facts is called under a lock.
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
	if !peerKnows && (earlier.fixed() > 0 || next.fixed() > 0) {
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

// promiseFixed leaves half of the bound for clearing away what force leaves. The caller holds the bound's lock.
func (k *Enforcer) promiseFixed(f Facts) allowance {
	least := k.cfg.Timing.GiveUp
	k.bound.promise(f.Recorded, least, max(least, f.Fixed))
	return fixedAllowance(f.Fixed / 2)
}

// promiseTimeouts promises the sum of the stop timeouts. The caller holds the bound's lock.
func (k *Enforcer) promiseTimeouts(running []*executor.Active, f Facts) allowance {
	least := k.cfg.Timing.GiveUp
	active, all := k.stops(running, f)
	relied := k.bound.promise(f.Recorded, least+active, least+roundUp(all))
	less := k.allowance().deduction() // as long as the DC may rely on what an earlier run has promised
	if f.Current {
		relied, less = min(relied, f.Recorded), 0
	}
	inTime := min(k.grace(running, f.StopTimeout), forStops(max(0, relied-least)))
	return allowance(max(less, k.grace(running, nil)-inTime))
}

// promise changes the promise to the wanted one, but not while the last change is on its way: the node could not tell
// any more what the CIB will say next. Only what is active already, found by a probe for example, cannot wait.
func (b *bound) promise(recorded, active, wanted time.Duration) time.Duration {
	if recorded == b.promised || active > b.promised {
		b.promised = wanted
	}
	return b.promised
}

// covers says whether the CIB has at least this bound, and will still have it when the promise is committed.
func (b *bound) covers(recorded, need time.Duration) bool { return min(recorded, b.promised) >= need }

// Covers says whether the bound in the CIB covers the stop of what an order may activate. If not, the next
// GiveUp asks for it, unless the order has not come again until the given time.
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

// stops is the time for stopping what could hurt, one after the other as the executor does: for what is running
// here, and for that and what is ordered. The caller holds the bound's lock.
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

// grace is how long the stops of these resources may take after the end of the lease before force is used; 0 if none of them can hurt.
// It goes by the executor's record, or by the configured time-out where that is given and shorter. It does not depend on
// whether the cluster fences: somebody may turn fencing off while this node is cut off.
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

// forStops is the part of a bound that the stops have. The rest is for clearing away what force leaves.
func forStops(bound time.Duration) time.Duration { return bound * 7 / 8 }

func (c Config) harmless(id resources.AgentID) bool { return c.Harmless != nil && c.Harmless(id) }

// roundUp rounds up to a quarter of the order of magnitude: each other value costs
// a commit and is waited for, and many resources start one after the other.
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
