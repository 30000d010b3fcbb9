package node

import (
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
)

// This file is the DC's side of the heartbeater. The DC is the elected node that coordinates the cluster, and it may
// act only while a majority of the voters renews its DC lease. For as long as it has that lease without a gap, it runs
// a [lease.Detector], which watches the beats (lease requests) of all nodes. What the detector finds, such as a lost
// node, is passed on to the controller, which decides what to do about it.
//
// Such a stretch of time is a term as DC. One raft term can have several:
//
//	elected in raft term 7    beginTerm: a new detector, and h.term = 7
//	the DC lease lapses       endTerm: no detector; h.term stays 7
//	the DC lease is back      beginTerm: a new detector, still in raft term 7
//
// h.dc is what the store says now. h.term is the raft term in which the newest detector was made.
//
// A machine of a two-node cluster (a pair) that has lost its peer is "apart": it is DC only for itself.
//
// All of this runs under the heartbeater's lock and must never wait, unless a comment says otherwise.

// syncTerm reads from the store whether this node is DC, and begins, continues or ends its term accordingly.
func (h *heartbeater) syncTerm() {
	previousElectionTime := h.dc.Elected // 0 if this node did not lead
	h.dc = h.store.DC()
	h.store.TolerateStalls(h.toleratesStalls())
	now := h.clock()
	leaseEnd := h.dcLeaseEnd()
	isDC := leaseEnd > now
	wasDC := h.detector != nil
	sameElection := h.dc.Term == h.term && h.dc.Elected == previousElectionTime
	termGoesOn := isDC && sameElection
	if wasDC && !termGoesOn {
		h.endTerm()
	}
	h.checkHealth()
	if !isDC {
		return
	}
	h.permit.Lead(h.dc.Term, leaseEnd) // the DC's own resources run on its DC lease, instead of on grants
	if h.detector == nil {
		h.beginTerm(now)
	}
	if h.peerSuspect {
		h.reportPeerLost() // does nothing until the peer's grace period is over
	}
}

// dcLeaseEnd returns until when this node may act as DC, or 0 if it may not.
func (h *heartbeater) dcLeaseEnd() time.Duration {
	if h.dc.Apart {
		return h.store.LeaseEnd(h.dc.Term)
	}
	// After a pair was apart, the shared log may still lack what a machine has started or stopped meanwhile. The leader
	// would then plan from a wrong status.
	if !h.dc.Active || h.mode().PlansNothing {
		return 0
	}
	return h.store.LeaseEnd(h.dc.Term)
}

func (h *heartbeater) endTerm() {
	h.log.Info("DC lease ended", "term", h.term)
	h.detector = nil
	h.post(controller.Deposed{Cause: "the DC lease ended"})
	h.permit.Follow() // this node's resources need grants again
}

// beginTerm starts to watch all nodes, starts the controller, and asks each node for a beat at once.
func (h *heartbeater) beginTerm(now time.Duration) {
	h.startDetector(now)
	h.post(controller.Elected{
		Term: h.term, UUID: termUUID(), CIB: h.snap.CIB, Index: h.snap.Index,
		Apart: h.dc.Apart, Auxiliaries: h.auxiliaries(),
	})
	h.beat()
	peerMayReturn := h.dc.Apart && h.mode().RidingOut // its grace period is not over
	h.peerSuspect = peerMayReturn
	switch {
	case peerMayReturn:
		h.post(controller.NodeSuspect{Node: h.pairPeer()})
	case h.dc.Apart:
		h.post(controller.NodeLost{Node: h.pairPeer()})
	default:
		h.sendToAll(lease.Encode(lease.Hello{DC: h.name, Term: h.term}))
		h.workers.Go(h.recordDCInLog)
	}
}

// pairPeer returns the name of the other machine of a pair, as long as the shared log needs its vote.
func (h *heartbeater) pairPeer() string { return h.mode().Needed }

// startDetector makes the detector of a new term, and forgets what was known in the last one.
func (h *heartbeater) startDetector(now time.Duration) {
	electedAt, formerDC := h.dc.Elected, h.dc.Former
	if h.term == h.dc.Term {
		// The DC lease had ended and is back without an election. The leases that this node granted before may still
		// last, and the new detector does not know them. So it must wait for them as if the election were now.
		electedAt, formerDC = now, ""
		h.noteHeldUp(now)
	}
	h.becameDCAt.Store(int64(now))
	h.lastDetectionAt = now
	h.lastDCLeaseEnd = 0 // the time before this term counts as a gap in the DC lease
	h.term = h.dc.Term
	h.detector = lease.NewDetector(h.timing, h.name, h.term, electedAt, formerDC)
	h.conditions = map[string]lease.Condition{}
	h.shortenWaitForFormerDC()
	h.heard.Store(&map[string]beatInfo{})
	h.expected = map[string]expectation{}
	h.readCIB()
}

// noteHeldUp records that this DC may have missed beats until now. A node's silence may then be the DC's own fault, so
// the controller asks the node again before it fences it.
func (h *heartbeater) noteHeldUp(now time.Duration) { h.heldUpAt.Store(int64(now)) }

// termUUID makes a random UUID for a term. It is part of the keys of all operations that the DC orders.
func termUUID() string {
	b := make([]byte, 16)
	_, _ = rand.Read(b)     // never fails (crypto/rand)
	b[6] = b[6]&0x0f | 0x40 // version 4
	b[8] = b[8]&0x3f | 0x80 // the variant of RFC 9562
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// recordDCInLog records that this node's resources now depend on its DC lease. If this node is lost, the next DC then
// needs to wait only for the end of that lease. recordDCInLog waits for the commit, so it runs without the lock.
func (h *heartbeater) recordDCInLog() {
	if err := h.store.MarkDC(h.runCtx); err != nil && h.runCtx.Err() == nil {
		h.log.Debug("this DC could not record itself in the replicated log: "+
			"if this node is lost, the next DC will wait longer before it takes over", "err", err)
	}
}

// expectation is what the CIB (the cluster's configuration and status) said about a node when that was last passed to
// the detector.
type expectation struct {
	record lease.Record // what the node has promised for the end of its lease
	gone   bool         // the node has left or is proven to run nothing, so it gets no lease
}

// configureDetector passes the nodes of the CIB, and what they have promised, to the detector.
func (h *heartbeater) configureDetector() {
	h.detector.SetFencing(h.options.Fencing())
	needsOwnBeat := false
	for _, name := range h.nodes {
		if h.dc.Apart && name != h.name { // it watches no other node
			continue
		}
		if mayGrant := h.passRecordToDetector(name); !mayGrant {
			continue
		}
		// The node may get a lease now. Ask for a beat at once, so that it need not wait.
		if name == h.name {
			needsOwnBeat = true
		} else {
			h.send(name, lease.Encode(lease.Hello{DC: h.name, Term: h.term}))
		}
	}
	h.forgetRemovedNodes()
	if needsOwnBeat {
		h.beat()
	}
}

// passRecordToDetector hands the CIB's record of a node to the detector. It reports whether a change may allow a new
// grant: the detector relies on a promise, or on a node's return, only once the CIB has it.
func (h *heartbeater) passRecordToDetector(node string) (mayGrant bool) {
	record := command.RecordOf(h.snap.CIB, node)
	current := expectation{record: record.Promise, gone: record.Gone()}
	h.detector.Expect(node, current.record, current.gone)

	// The DC does not wait for the return of a silent node that was lost before, is leaving, or is to be fenced anyway.
	isLostAtOnce := !record.Online || !record.Expected || record.FenceRequest() != ""
	h.detector.SkipRideOut(node, isLostAtOnce)

	before, known := h.expected[node]
	h.expected[node] = current
	return known && current != before && !current.gone
}

// forgetRemovedNodes stops watching, and granting leases to, the nodes that are no longer in the CIB.
func (h *heartbeater) forgetRemovedNodes() {
	for name := range h.expected {
		if !slices.Contains(h.nodes, name) {
			h.detector.Forget(name)
			h.health.Forget(name)
			h.post(controller.NodeRemoved{Node: name})
			delete(h.expected, name)
		}
	}
}

// detectLosses hands the detector's events, such as lost nodes, to the controller. Call it only after all received
// beats were read, or a DC that was held up would take healthy nodes for lost.
func (h *heartbeater) detectLosses() {
	if h.detector == nil {
		return
	}
	now := h.clock()
	h.resetAuxiliarySilenceAfterGap() // the peer of a pair may have extended the leases of further nodes meanwhile
	if wasHeldUp := now-h.lastDetectionAt > h.timing.DetectWithin/2; wasHeldUp {
		h.noteHeldUp(now)
	}
	h.lastDetectionAt = now
	events := h.detector.Tick(now)
	h.publishHeard(now) // before the events, because their handling reads it
	for _, event := range events {
		h.post(h.controllerEvent(event))
	}
	h.postConditions(now)
	// A later deadline can wait for the next beat. Moving the timer at every beat would cost more than the beat.
	if deadline, ok := h.detector.Next(); ok && deadline-now < h.timing.Beat {
		h.detectTimer.Reset(max(0, deadline-now))
	}
}

// publishHeard makes what the beats say about each node visible to the other parts.
func (h *heartbeater) publishHeard(now time.Duration) {
	heard := make(map[string]beatInfo, len(h.nodes))
	for _, name := range h.nodes {
		if beat, at, ok := h.detector.Heard(name); ok {
			heard[name] = beatInfo{
				age: now - at, applied: beat.Applied, incarnation: beat.Incarnation, beat: beat.Seq,
				losses: h.detector.Losses(name), asksForRestart: beat.Record.Restart > 0, stalled: beat.Stalled,
			}
		}
	}
	h.heard.Store(&heard)
}

// controllerEvent turns an event of the detector into one of the controller, and logs it if a person should know.
func (h *heartbeater) controllerEvent(e lease.Event) controller.Event {
	switch e.Kind {
	case lease.NodeSuspect: // silent, but within its grace period
		return controller.NodeSuspect{Node: e.Node}
	case lease.NodeLapsed: // a suspect node's lease has ended
		return controller.NodeLapsed{Node: e.Node}
	case lease.NodeReady:
		recordedBoot := controller.Boot(command.RecordOf(h.snap.CIB, e.Node).Incarnation)
		if controller.Boot(e.Incarnation) == recordedBoot { // it is back without a reboot
			h.reportHiccup(e.Node, e.Silent) // records a short silence as an event
		}
		return controller.NodeReady{
			Node: e.Node, Incarnation: e.Incarnation, Promise: e.Record, QuorumWithout: h.quorumWithout(e.Node),
		}
	case lease.NodeRecord: // it has changed its promise
		return controller.NodeRecord{
			Node: e.Node, Incarnation: e.Incarnation, Promise: e.Record, QuorumWithout: h.quorumWithout(e.Node),
		}
	case lease.NodeLost:
		h.log.Debug("a node has not answered", "node", e.Node, "silent", e.Silent)
		fault, _ := h.faultOf(e.Node)
		if fault != "" { // log it, because the status shows it only until the repair
			h.log.Warn("a node is not working properly", "node", e.Node, "reason", fault)
		}
		return controller.NodeLost{Node: e.Node, Fault: fault, Proof: e.Proof}
	case lease.NodeSilenced:
		h.log.Info("the lost node's lease has expired, so its virtual IPs are no longer active",
			"node", e.Node, "silent", e.Silent)
		return controller.NodeSilenced{Node: e.Node}
	case lease.NodeProven: // a lost node has had the time to stop all its resources
		return controller.NodeProven{Node: e.Node}
	case lease.NodeLeft:
		return controller.NodeLeft{Node: e.Node}
	}
	return controller.Tick{} // says nothing about any node
}

// quorumWithout reports whether the cluster can do without a node for a moment: it is a healthy pair, or the other
// voters that are alive form a majority.
func (h *heartbeater) quorumWithout(node string) bool {
	now := h.clock()
	isAlive := func(voter string) bool {
		_, at, heard := h.detector.Heard(voter)
		heardLately := heard && now-at < h.timing.DetectWithin
		return voter == h.name || heardLately
	}
	return h.mode().SurvivesOneLoss || h.store.Voters().MetWithout(node, isAlive)
}

// noteFenced makes the detector ignore late beats of a fenced node: those of this incarnation (run of its daemon) and
// of all earlier ones. It takes the lock.
func (h *heartbeater) noteFenced(node string, incarnation uint64) {
	h.update(func() {
		if h.detector != nil {
			h.detector.Fenced(node, incarnation)
			h.health.InvalidateChecks(h.clock(), node)
		}
	})
}

// noteSeenOff makes the detector stop waiting for a silent node whose fence device reports it as off. It takes the
// lock.
func (h *heartbeater) noteSeenOff(node string) {
	h.update(func() {
		if h.detector != nil {
			h.detector.NotePoweredOff(node)
		}
	})
}

// withholdLease gives a node no lease until release is called. Both take the lock.
func (h *heartbeater) withholdLease(node string) (release func()) {
	add := func(delta int) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.withheld[node] += delta
	}
	add(1)
	return func() { add(-1) }
}
