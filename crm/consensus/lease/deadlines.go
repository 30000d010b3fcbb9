package lease

import "time"

// This file computes when the [Detector] moves a silent node to its next state (rules N3, N4, R4 and R5): suspect (its beats are
// missing), lapsed (its lease is over), lost (the ride-out, a grace period after the lease, is over too), silenced (its virtual
// IPs are down), timed out (all its resources have stopped). Quick resources are those that may move as soon as it has lapsed.

// deadline is the moment at which a node that stays silent enters a state.
type deadline struct {
	at    time.Duration
	state nodeState
	event EventKind
}

// nextDeadline returns the next state change of a node that stays silent, or false if there is none.
func (d *Detector) nextDeadline(name string, n *trackedNode) (deadline, bool) {
	if n.gone {
		return deadline{}, false
	}
	suspectAt, leaseEnd := d.silence(name, n)
	lostAt := d.lostAt(n, suspectAt)
	lapsedAt := leaseEnd + d.timing.GiveUp
	hasQuick := n.record.RideOut.Quick != 0 && n.record.Policy.StopsAll()
	if hasQuick && n.verdict == Broken && !d.fencing { // report lapsed before lost, or the quick resources would wait for the ride-out
		lostAt = max(lostAt, lapsedAt+1)
	}
	silencedAt := d.policyDue(name, n) + d.timing.GiveUp
	provenAt := d.policyDue(name, n) + d.giveUp(n)
	switch n.state {
	case waiting, ready:
		if suspectAt < lostAt {
			return deadline{suspectAt, suspect, NodeSuspect}, true
		}
		return deadline{lostAt, lost, NodeLost}, true
	case suspect, lapsed:
		if n.state == suspect && n.record.Policy.StopsAll() && lapsedAt < lostAt {
			return deadline{lapsedAt, lapsed, NodeLapsed}, true
		}
		return deadline{lostAt, lost, NodeLost}, true
	case lost, silenced:
		if n.state == lost && silencedAt < provenAt {
			return deadline{silencedAt, silenced, NodeSilenced}, d.proves(n)
		}
		return deadline{provenAt, timedOut, NodeProven}, d.proves(n)
	}
	return deadline{}, false
}

// silence returns when a node that stays silent becomes suspect, and when its lease has surely ended.
func (d *Detector) silence(name string, n *trackedNode) (suspectAt, leaseEnd time.Duration) {
	longest := d.longest(n)
	if name == d.former && n.beat.Seq == 0 { // the former DC, which has not been heard in this term
		end := d.elected + d.timing.FormerDC
		if longest > d.timing.NodeLease { // FormerDC is too short for a DC that granted longer leases
			end = d.elected + Stretch(longest)
		}
		if d.answeredKnown {
			end = min(end, d.answered+Stretch(longest))
		}
		if d.fencing {
			// Fencing need not wait for the end of a lease. The voters had not heard the former DC for Timing.Promise when they elected
			// this node, so that part of detect-within had already passed.
			return d.elected + d.timing.DetectWithin - d.timing.Promise, end
		}
		return end + d.timing.GiveUp, end
	}
	restart, last := n.record.Restart, n.last
	if restart > 0 && n.acknowledged && n.beat.Seq > 0 && n.beat.Record.Restart == 0 {
		restart, last = 0, max(last, n.restartEnded) // the node has given its restart grant back, even if that is never committed
	}
	suspectAt = last + max(d.timing.DetectWithin, Stretch(restart))
	// An earlier DC may have granted a longer lease until this DC was elected (rule N4). A node that
	// comes back from a restart grant also keeps a lease of that length.
	return suspectAt, max(suspectAt, n.restartEnded+Stretch(max(longest, restart)))
}

// lostAt returns when the DC stops waiting for a node's return. It affects only timing: safety depends on policyDue.
func (d *Detector) lostAt(n *trackedNode, suspectAt time.Duration) time.Duration {
	if n.writtenOff || n.seenOff || n.verdict == Broken {
		return suspectAt
	}
	return max(suspectAt+n.record.RideOut.Span, n.stopping.until)
}

// policyDue is when a silent node has surely begun to act on its policy.
func (d *Detector) policyDue(name string, n *trackedNode) time.Duration {
	_, leaseEnd := d.silence(name, n)
	return leaseEnd + Stretch(n.record.RideOut.Span)
}

// giveUp returns how long the node needs to stop its resources. A longer time counts as soon as a beat reports it.
func (d *Detector) giveUp(n *trackedNode) time.Duration {
	return max(d.timing.GiveUp, n.record.GiveUp, n.beat.Record.GiveUp)
}

// SkipRideOut sets whether a silent node is lost without a ride-out: it was lost before, is leaving, or is to be fenced anyway.
func (d *Detector) SkipRideOut(node string, off bool) {
	if n := d.nodes[node]; n != nil {
		n.writtenOff = off
	}
}

// NotePoweredOff ends the wait for a suspect node, because its fence device says that it has no power. That is no proof.
func (d *Detector) NotePoweredOff(node string) {
	if n := d.nodes[node]; n != nil && n.state.ridesOut() {
		n.seenOff = true
	}
}

// stopNotice delays the fencing of a lost node whose beats say that it is stopping its resources.
type stopNotice struct {
	limit time.Duration // the stops are late from then on
	until time.Duration // the node is not fenced before
}

// takeStoppingBeat handles a beat that asks for no lease, because its node is stopping its resources (rule R5).
func (d *Detector) takeStoppingBeat(now time.Duration, b Beat, n *trackedNode, valid bool) (answer Message, ok bool) {
	if !d.isHeardBy(b) {
		return Hello{DC: d.dc, Term: d.term}, valid
	}
	if !d.fencing || n.verdict == Broken {
		return nil, false
	}
	if n.stopping.limit == 0 {
		n.stopping.limit = now + max(d.giveUp(n), b.Record.GiveUp) + d.timing.NoProgressTimeout
	}
	n.stopping.until = min(now+2*d.timing.DetectWithin, n.stopping.limit)
	return nil, false
}

// Presence is the state of a node that is about to be fenced for its silence.
type Presence byte

const (
	Absent   Presence = iota // it is lost
	Stopping                 // it is lost, but says that it is stopping its resources
	Present                  // it is not lost
)

// Presence reports whether a node is still lost.
func (d *Detector) Presence(now time.Duration, node string) Presence {
	n := d.nodes[node]
	switch {
	case n == nil:
		return Absent
	case n.state == ready, n.state.ridesOut():
		return Present
	case now < n.stopping.until:
		return Stopping
	}
	return Absent
}
