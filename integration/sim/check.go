package sim

import (
	"context"
	"hash/maphash"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/options"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
)

// watch checks the rules that concern whole machines, every millisecond: there is at most one DC lease, a
// new DC knows all acknowledged writes, equal index means equal CIB, and a node without a lease stops everything.
// The rules about single resources are checked where these change, in world.go.
func (c *cluster) watch(ctx context.Context) {
	seed := maphash.MakeSeed()
	bytes := make(map[uint64]uint64)    // index → hash of the CIB
	reached := make(map[*daemon]uint64) // the index checked last
	var newest uint64                   // the newest term with a DC
	alone := make(map[*daemon]stopObligation)
	claimed := make(map[thing]time.Time)
	var text []byte // of the CIB looked at last
	for ctx.Err() == nil && !c.failed() {
		c.watchPair(claimed)
		c.endExcuses()
		var leased *machine
		for _, n := range c.members() {
			m := c.machines[n]
			d := m.responsive()
			if d == nil {
				delete(alone, m.up())
				continue
			}
			st := d.Store()
			if dc := st.DC(); dc.Active && !dc.Apart && dc.Term > newest {
				newest = dc.Term
				c.register.read(ctx, 50, d) // a new DC must know all acknowledged writes
			}
			if m.leads() {
				// Ask the first again: in a hand-over its lease may have ended just now.
				if leased != nil && leased.leads() && !c.world.mayFork() {
					c.fail(safety+"%s and %s hold a DC lease at the same time", leased.name, n)
				}
				leased = m
			}
			var snap store.Snapshot
			if !d.shared(func() { snap = st.Snapshot() }) {
				continue
			}
			if d.LeaseRemaining() > 0 {
				delete(alone, d)
			} else if a, ok := alone[d]; !ok || a.index != snap.Index {
				alone[d] = a.after(snap.Index, stops(d.CIB(), n))
			} else if a.stops && time.Since(a.since) > policyWithin+m.rideOut() {
				c.policyObeyed(m)
			}
			if reached[d] == snap.Index {
				continue
			}
			if reached[d] = snap.Index; c.world.mayFork() {
				clear(bytes) // the log that wins may use these indexes again
				continue
			}
			text = snap.CIB.Root().AppendXML(text[:0])
			h := maphash.Bytes(seed, text)
			if old, ok := bytes[snap.Index]; ok && old != h {
				c.fail(safety+"%s has another CIB at index %d than an earlier node", n, snap.Index)
			}
			bytes[snap.Index] = h
		}
		time.Sleep(c.pace)
	}
}

// leads says whether the machine's daemon has a DC lease now.
func (m *machine) leads() (leads bool) {
	d := m.up()
	return d != nil && d.shared(func() { leads = d.Store().LeaseEnd(d.Store().DC().Term) > m.clock() }) && leads
}

// policyWithin is how long a node without a lease may take to stop its resources: the sum of
// the longest times that their stops can take.
const policyWithin = 8 * time.Second

// arrivalKnown is how long after the time-out of a live migration its target may take to find and stop a guest that
// arrived after the order to stop it.
const arrivalKnown = 13*time.Second + policyWithin

// stopObligation says whether a node without a lease must stop everything, according to the CIB it knows, and since when.
type stopObligation struct {
	index uint64
	stops bool
	since time.Time
}

// after returns the obligation to stop after a change of the CIB. If the node did not have to stop before, its time starts now.
func (d stopObligation) after(index uint64, stops bool) stopObligation {
	if !d.stops {
		d.since = time.Now()
	}
	return stopObligation{index, stops, d.since}
}

// policyObeyed checks that no configured resource is active on a machine whose node must have stopped everything.
// It is called only for the policy "stop". With "freeze", "demote" or "ignore", resources go on running after the
// lease has ended, and the other nodes do not take the node's silence as proof.
func (c *cluster) policyObeyed(m *machine) {
	for _, s := range c.services {
		if slices.Contains(c.world.where(s.id), m.name) && !c.world.arriving(s.id, m.name) {
			c.fail(safety+"%s still runs on %s, %v after its ride-out has ended", s.id, m.name, policyWithin)
		}
	}
}

// converge checks that after the last fault the cluster serves everything again and comes to rest.
func (c *cluster) converge(ctx context.Context) {
	began := time.Now()
	if c.failed() {
		return
	}
	if !c.until(convergeWithin, c.atRest) {
		c.fail("the cluster is not at rest %v after the last fault: %s", convergeWithin, c.describe())
		return
	}
	took := time.Since(began)
	c.world.note("converged")
	if took > time.Minute {
		c.world.note("converged after more than a minute")
	}
	c.trace.add("", "converged after %v", took)
}

// atRest says whether everything is served, all machines are in touch, and the DC has nothing to do.
func (c *cluster) atRest() bool {
	dc := c.dc()
	if dc == nil || !c.served() || c.paired() && !c.together() {
		return false
	}
	if c.isFarm() && !c.directs() {
		return false
	}
	d := dc.up()
	for _, n := range c.members() {
		up := c.machines[n].responsive()
		if d == nil || up == nil || up.LeaseRemaining() == 0 || up.Store().Snapshot().Index != d.Store().Snapshot().Index {
			return false
		}
	}
	return d.Controller().Settled()
}

// convergeWithin is how long the cluster may take to come to rest. If the result of an operation was lost, the cluster
// waits until the operation's time-out, which is more than a minute. That may happen twice.
const convergeWithin = 5 * time.Minute

// finish reads the register once more, for linearizable.
func (c *cluster) finish(ctx context.Context) {
	if c.failed() {
		return
	}
	if dc := c.dcWithin(10 * time.Second); dc != nil {
		c.register.read(ctx, 99, dc.up())
	}
}

// stops says whether a node will stop everything at the end of its lease, according to the CIB that it has.
func stops(c *cib.CIB, node string) bool {
	promised := ""
	for s := range c.Status().Each("node_state") {
		if s.Get("uname") == node {
			promised = s.Get("no-quorum-policy")
		}
	}
	o := options.Read(c.Configuration(), time.Now())
	p, err := lease.ParsePolicy(o.NoQuorumPolicy())
	return err == nil && !o.Maintenance() && promised == p.String() && p.StopsAll()
}
