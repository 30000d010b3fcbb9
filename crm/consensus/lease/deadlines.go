package lease

import "time"

// This file computes when the [Detector] moves a silent node to its next state. The DC (the cluster's coordinator)
// cannot ask such a node whether its resources have stopped, so it waits until they must have.
//
// A node renews its lease with datagrams called beats. When the lease ends, the node stops its quick resources, such as
// virtual IPs. It keeps the others for a grace period, the ride-out. Then its policy (no-quorum-policy) is due, and it
// has a further time, the give-up bound, to stop them. The DC follows that in these states:
//
//	suspect   the node's beats are missing
//	lapsed    its lease is over, so its quick resources may start elsewhere
//	lost      its ride-out is over too, so it may be fenced
//	silenced  its policy is due, and its virtual IPs are down
//	timedOut  its give-up bound is over, which proves that all its resources have stopped
//
// A state is skipped if the next one is due no later.
//
// The node's policy, ride-out and give-up bound are read from n.committed, its record in the replicated configuration.
// Timing.GiveUp is the least such bound, and is enough for virtual IPs. A span that the node counts on its own clock is
// lengthened with [Stretch], because that clock may be slow. The rule numbers are those of DESIGN.md.

// deadline is the moment at which a node that stays silent enters a state.
type deadline struct {
	at    time.Duration
	state nodeState
	event EventKind // reports that state
}

// nextDeadline returns the next state change of a node that stays silent, or false if there is none.
func (d *Detector) nextDeadline(name string, n *trackedNode) (deadline, bool) {
	if n.gone { // it is known to run nothing
		return deadline{}, false
	}
	switch n.state {
	case waiting, ready, suspect, lapsed:
		return d.nextDeadlineUntilLost(name, n), true
	case lost, silenced:
		// If the cluster fences, or the policy lets resources run on, waiting proves nothing and the node stays lost.
		return d.nextDeadlineAfterLoss(name, n), d.timeoutIsProof(n)
	}
	return deadline{}, false
}

// nextDeadlineUntilLost returns when a node becomes suspect, lapsed or lost.
func (d *Detector) nextDeadlineUntilLost(name string, n *trackedNode) deadline {
	suspectAt, leaseEnd := d.suspectAndLeaseEnd(name, n)
	lapsedAt := leaseEnd + d.timing.GiveUp
	lostAt := d.lostAt(n, suspectAt)

	// A broken node (one that sends beats but does no work) is lost at once, which would skip the state lapsed. Without
	// fencing, its quick resources would then wait for the whole ride-out. So it is lost only just after it has lapsed.
	stopsAll := n.committed.Policy.StopsAll()
	hasQuickResources := n.committed.RideOut.Quick != 0 && stopsAll
	if hasQuickResources && n.verdict == Broken && !d.fencingEnabled {
		lostAt = max(lostAt, lapsedAt+time.Nanosecond)
	}

	notSuspectYet := !n.state.isRidingOut()
	switch {
	case notSuspectYet && suspectAt < lostAt:
		return deadline{suspectAt, suspect, NodeSuspect}
	case n.state == suspect && stopsAll && lapsedAt < lostAt:
		return deadline{lapsedAt, lapsed, NodeLapsed}
	}
	return deadline{lostAt, lost, NodeLost}
}

// nextDeadlineAfterLoss returns when a lost node is silenced, or has timed out.
func (d *Detector) nextDeadlineAfterLoss(name string, n *trackedNode) deadline {
	policyDue := d.policyDue(name, n)
	silencedAt := policyDue + d.timing.GiveUp
	timedOutAt := policyDue + d.giveUpBound(n)
	if n.state == lost && silencedAt < timedOutAt {
		return deadline{silencedAt, silenced, NodeSilenced}
	}
	return deadline{timedOutAt, timedOut, NodeProven}
}

// suspectAndLeaseEnd returns when a node that stays silent becomes suspect, and when its lease has surely ended.
func (d *Detector) suspectAndLeaseEnd(name string, n *trackedNode) (suspectAt, leaseEnd time.Duration) {
	if name == d.formerDC && !n.hasSentBeat() {
		return d.formerDCSuspectAndLeaseEnd(n)
	}

	// A restart grant is a longer lease, for a restart of the daemon. A node cuts it to an ordinary lease before it
	// sends a beat that no longer asks for it. So that beat ends the long wait, even if it is never committed. The node
	// must have acknowledged this DC's term, or the beat could be a late datagram from before the grant.
	restartGrant, silentSince := n.committed.Restart, n.aliveAt
	asksForNone := n.acknowledgedTerm && n.hasSentBeat() && n.beat.Record.Restart == 0
	if restartGrant > 0 && asksForNone {
		restartGrant, silentSince = 0, max(silentSince, n.untrackedLeaseFrom) // no earlier than the cut
	}

	// A node is missed detect-within after its last beat, or after its restart grant if that is longer (rule N3).
	suspectAt = silentSince + max(d.timing.DetectWithin, Stretch(restartGrant))
	// An earlier DC may have granted a longer lease than this one does, so wait for that too (rule N4).
	untrackedLeaseEnd := n.untrackedLeaseFrom + Stretch(max(d.longestLease(n), restartGrant))
	return suspectAt, max(suspectAt, untrackedLeaseEnd)
}

// formerDCSuspectAndLeaseEnd is suspectAndLeaseEnd for the previous DC, while it has sent no beat in this term. Its
// lease was renewed by the voters' answers, and those ended some time before this node was elected.
func (d *Detector) formerDCSuspectAndLeaseEnd(n *trackedNode) (suspectAt, leaseEnd time.Duration) {
	longest := d.longestLease(n)
	leaseEnd = d.electedAt + d.timing.FormerDC
	if longest > d.timing.NodeLease { // FormerDC is too short for a DC that granted longer leases
		leaseEnd = d.electedAt + Stretch(longest)
	}
	if d.knowsLastOlderAnswer { // the voters have reported when they last answered it, which may be earlier
		leaseEnd = min(leaseEnd, d.lastOlderAnswer+Stretch(longest))
	}
	if d.fencingEnabled {
		// Fencing need not wait for the end of a lease. The voters had not heard the former DC for Timing.Promise when
		// they elected this node, so that part of detect-within had already passed.
		return d.electedAt + d.timing.DetectWithin - d.timing.Promise, leaseEnd
	}
	// Without fencing, nothing can be taken over before its virtual IPs are down.
	return leaseEnd + d.timing.GiveUp, leaseEnd
}

// lostAt returns when the DC stops waiting for the return of a suspect node: usually after its ride-out (rule R4). An
// early loss is harmless, because it is no proof; safety depends on policyDue.
func (d *Detector) lostAt(n *trackedNode, suspectAt time.Duration) time.Duration {
	if n.skipsRideOut || n.poweredOff || n.verdict == Broken {
		return suspectAt
	}
	// A node that says that it is stopping its resources gets longer; see takeStoppingBeat.
	return max(suspectAt+n.committed.RideOut.Span, n.stopping.noFencingUntil)
}

// policyDue is when a silent node has surely begun to act on its policy.
func (d *Detector) policyDue(name string, n *trackedNode) time.Duration {
	_, leaseEnd := d.suspectAndLeaseEnd(name, n)
	return leaseEnd + Stretch(n.committed.RideOut.Span)
}

// giveUpBound returns how long the node needs to stop its resources. A longer time counts as soon as a beat reports it.
func (d *Detector) giveUpBound(n *trackedNode) time.Duration {
	return max(d.timing.GiveUp, n.committed.GiveUp, n.beat.Record.GiveUp)
}

// SkipRideOut sets whether a silent node is lost without a ride-out: it was lost before, is leaving, or is to be fenced
// anyway.
func (d *Detector) SkipRideOut(node string, skip bool) {
	if n := d.nodes[node]; n != nil {
		n.skipsRideOut = skip
	}
}

// NotePoweredOff ends the wait for a suspect node, because its fence device says that it has no power. That is no
// proof.
func (d *Detector) NotePoweredOff(node string) {
	if n := d.nodes[node]; n != nil && n.state.isRidingOut() {
		n.poweredOff = true
	}
}

// stopNotice delays the fencing of a lost node whose beats say that it is stopping its resources.
type stopNotice struct {
	noFencingUntil time.Duration // each such beat moves it on, up to limit
	limit          time.Duration // when the stops are overdue; 0 before the first such beat
}

// takeStoppingBeat handles a beat that asks for no lease, because its node is stopping its resources. While such beats
// arrive, the DC does not fence the node, unless the stops are overdue (rule R5).
func (d *Detector) takeStoppingBeat(now time.Duration, b Beat, n *trackedNode, hasDCLease bool) (_ Message, ok bool) {
	if !d.isHeardBy(b) { // the node does not know this DC yet, or does not hear it
		return Hello{DC: d.dc, Term: d.term}, hasDCLease
	}
	if !d.fencingEnabled || n.verdict == Broken { // there is no fencing to put off, or no hope that the stops work
		return nil, false
	}
	if n.stopping.limit == 0 {
		n.stopping.limit = now + max(d.giveUpBound(n), b.Record.GiveUp) + d.timing.NoProgressTimeout
	}
	n.stopping.noFencingUntil = min(now+2*d.timing.DetectWithin, n.stopping.limit)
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
	case n.state == ready, n.state.isRidingOut():
		return Present
	case now < n.stopping.noFencingUntil:
		return Stopping
	}
	return Absent
}
