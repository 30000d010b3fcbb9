package node

import (
	"cmp"
	"maps"
	"sync"
	"time"

	"systole/crm/command"
	"systole/resources"
	"systole/resources/executor"
)

// The give-up bound, G of crm/lease/DESIGN.md: how long after the end of this node's lease
// something exclusive may still be running here. Without fencing the DC takes the
// node's silence for proof only after it, so it must know the bound before anything
// that raises it is begun: the node promises it in its beats, the DC commits it, and
// until then the order that needs it is refused.

// bound is what this node promises, and for what beside the active resources.
type bound struct {
	mu       sync.Mutex
	promised time.Duration
	ordered  map[string]ordered // by instance
}

// ordered is a resource that an order wants to activate. It counts until the executor has it, or for orderPatience
// if the order does not come again. So orders that come together count each other.
type ordered struct {
	op    resources.Op
	until time.Time
}

// giveUp is the bound to promise.
func (n *Node) giveUp() time.Duration {
	n.bound.mu.Lock()
	defer n.bound.mu.Unlock()
	c := n.CIB()
	active, all := n.stops(n.defined(c))
	least := n.cfg.Timing.GiveUp
	return n.bound.promise(command.RecordOf(c, n.cfg.Name).Promise.GiveUp, least+active, least+coarse(all))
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

// stopIsCovered says whether the bound in the CIB covers the stop of what an
// order may activate; if not, it is asked for.
func (n *Node) stopIsCovered(op resources.Op) bool {
	switch op.Action {
	case resources.ActionStart, resources.ActionPromote, resources.ActionMigrateTo, resources.ActionMigrateFrom:
	default:
		return true
	}
	if n.harmless(op.Agent) || optionsOf(n.CIB()).Fencing() {
		return true
	}
	n.bound.mu.Lock()
	defer n.bound.mu.Unlock()
	if n.bound.ordered == nil {
		n.bound.ordered = map[string]ordered{}
	}
	n.bound.ordered[cmp.Or(op.Instance, op.Resource)] = ordered{op, time.Now().Add(orderPatience)}
	c := n.CIB()
	if _, all := n.stops(n.defined(c)); n.bound.covers(command.RecordOf(c, n.cfg.Name).Promise.GiveUp, n.cfg.Timing.GiveUp+all) {
		return true
	}
	nudge(n.hurry)
	return false
}

// stops is the time for stopping what could hurt, one after the other as the executor does: for what is active
// here, and for that and what is ordered. The caller holds the bound's lock.
func (n *Node) stops(d defined) (active, all time.Duration) {
	now := time.Now()
	maps.DeleteFunc(n.bound.ordered, func(_ string, o ordered) bool { return now.After(o.until) })
	for _, a := range n.exec.Active() {
		if !n.harmless(a.Op.Agent) {
			active += cmp.Or(stopTimeout(d, a.Op), a.StopTimeout, resources.DefaultTimeout)
			delete(n.bound.ordered, a.ID)
		}
	}
	all = active
	for _, o := range n.bound.ordered {
		all += cmp.Or(stopTimeout(d, o.op), resources.DefaultTimeout)
	}
	return active, all
}

// patience is how long the stops here may take after the end of the lease before force is used.
func (n *Node) patience() time.Duration { return n.cfg.patience(n.exec.Active(), n.defined(n.CIB())) }

// patience is the same for these resources. The rest of the bound is for clearing away what force leaves. It does not depend on
// whether the cluster fences: somebody may turn fencing off while this node is cut off. It can do without the definitions, which a daemon
// that has just begun lacks, and a deputy too.
func (c *Config) patience(active []*executor.Active, now defined) (sum time.Duration) {
	for _, a := range active {
		if c.harmless(a.Op.Agent) {
			continue
		}
		t := a.StopTimeout
		if now != nil {
			if shorter := stopTimeout(now, a.Op); shorter > 0 {
				t = min(t, shorter) // the DC knows
			}
		}
		sum += t
	}
	return sum * 7 / 8
}

func (n *Node) harmless(id resources.AgentID) bool { return n.cfg.harmless(id) }

func (c *Config) harmless(id resources.AgentID) bool { return c.Harmless != nil && c.Harmless(id) }

// coarse rounds up to a quarter of the order of magnitude: each other value costs
// a commit and is waited for, and many resources start one after the other.
func coarse(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	step := time.Second
	for step*4 < d {
		step *= 2
	}
	return (d + step - 1) / step * step
}
