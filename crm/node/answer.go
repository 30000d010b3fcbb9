package node

import (
	"cmp"
	"slices"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
)

// This file is the part of the heartbeater that handles incoming datagrams. It runs under the heartbeater's lock, and
// must never wait. The messages are those of package lease:
//
//	Beat      a node asks the DC (the elected coordinator) to renew its lease, its right to run resources
//	Grant     the DC renews that lease
//	Hello     the DC asks a node for a beat at once
//	Renew     raft's leader asks a voter to promise that it will not elect another leader for a while
//	Renewed   the voter gives that promise
//
// The promises of a majority are the DC lease: the leader's right to act as DC. Only while it has that, it has an
// h.detector, which decides on the grants. Every node keeps its own lease in h.permit.

// reply is an answer to a node's beat that is not sent yet.
type reply struct {
	to      string
	isGrant bool // otherwise the message is a Hello
	lease.Message
}

// receive handles all datagrams that have arrived, and only then sends the replies.
func (h *heartbeater) receive(all []transport.Datagram) {
	for _, datagram := range all {
		h.receiveOne(datagram)
	}
	for _, r := range h.replies {
		h.send(r.to, lease.Encode(r.Message))
	}
	h.replies = h.replies[:0]
}

// receiveOne handles one datagram, which may have several messages. It ignores what it cannot read.
func (h *heartbeater) receiveOne(datagram transport.Datagram) {
	if isPairHeartbeat := h.pairBeats.Receive(datagram.From, datagram.Payload); isPairHeartbeat {
		return
	}
	messages, err := lease.Decode(datagram.Payload)
	if err != nil {
		h.log.Debug("a datagram could not be read", "from", datagram.Addr, "err", err)
	}
	for _, m := range messages {
		h.pairBeats.NoteTraffic(cmp.Or(datagram.From, senderOf(m))) // From is empty for a node that was removed
		if beat, isBeat := m.(lease.Beat); isBeat && beat.Node != "" {
			h.prolongAuxiliaryLease(beat) // also if the message is ignored below: this is for times without a DC
		}
		if !h.ignores(m) {
			h.handleMessage(m)
		}
	}
}

// senderOf returns the node that a message names as its sender.
func senderOf(m lease.Message) string {
	switch m := m.(type) {
	case lease.Beat:
		return m.Node
	case lease.Grant:
		return m.DC
	case lease.Hello:
		return m.DC
	case lease.Renew:
		return store.NodeOf(m.Leader)
	case lease.Renewed:
		return store.NodeOf(m.Voter)
	}
	return ""
}

// ignores reports whether this node must not act on a message.
func (h *heartbeater) ignores(m lease.Message) bool {
	if h.mode().Disconnected { // a machine of a two-node cluster that has lost its peer works only for itself
		return true
	}
	switch m.(type) {
	case lease.Grant, lease.Hello:
		return h.store.OnlyVoter() // the only voter is the DC itself, and follows no other
	}
	return false
}

func (h *heartbeater) handleMessage(m lease.Message) {
	switch m := m.(type) {
	case lease.Beat:
		h.answerBeat(m)
	case lease.Grant:
		h.takeGrant(m)
	case lease.Hello:
		h.answerHello(m)
	case lease.Renew:
		h.answerRenew(m)
	case lease.Renewed:
		h.store.Promised(m)
		if reportsFormerDC := m.Since > 0; reportsFormerDC { // Since: how long ago the voter last answered that
			h.shortenWaitForFormerDC()
		}
	}
}

// answerBeat renews a node's lease, if this node is the DC and the detector allows it.
func (h *heartbeater) answerBeat(beat lease.Beat) {
	now := h.clock()
	// A node whose disk hangs asks to be waited for. That is honoured only if a grace period is configured.
	hasGracePeriod := h.rideOut > 0
	beat.Stalled = beat.Stalled && hasGracePeriod
	h.updateHealth(now, beat)
	isDC := h.detector != nil
	leaseIsWithheld := h.withheld[beat.Node] > 0 // for example, so that the node's watchdog resets it
	if !isDC || leaseIsWithheld {
		return
	}
	hasDCLease := h.store.LeaseEnd(h.term) > now
	answer, answered := h.detector.Beat(now, beat, hasDCLease)
	if !answered {
		return
	}
	// Each node gets only its newest reply of each kind. A DC that has fallen behind would otherwise spend its time on
	// leases that have already ended, and never catch up.
	_, isGrant := answer.(lease.Grant)
	h.replies = slices.DeleteFunc(h.replies, func(r reply) bool { return r.to == beat.Node && r.isGrant == isGrant })
	h.replies = append(h.replies, reply{to: beat.Node, isGrant: isGrant, Message: answer})
}

// takeGrant renews this node's lease.
func (h *heartbeater) takeGrant(grant lease.Grant) {
	// While a two-node cluster has no DC, its machines extend the leases of the other nodes (auxiliaries.go).
	if isFromNonDC := grant.Prolongs(); isFromNonDC {
		h.permit.Granted(grant)
		return
	}
	h.noteDCHeard()
	h.meter.noteGrant(grant.Seq, h.dcHeardAt)
	h.permit.Granted(grant)
	h.checkForOwnHiccup(grant)
}

// answerHello acknowledges a DC's term with a beat.
func (h *heartbeater) answerHello(hello lease.Hello) {
	// A machine of a two-node cluster that takes over alone raises raft's term by a large step. A node without a vote
	// must not acknowledge that term before raft has stored it, because the other machine learns of it only from raft.
	if raftLacksTerm := h.store.MissesLeap(hello.Term); raftLacksTerm {
		return
	}
	if acknowledged := h.permit.Hello(hello); acknowledged {
		h.beatToAllUntilDCAnswers()
		h.beat()
	}
}

// answerRenew gives this voter's promise to the leader. If the leader is also this node's DC, the next beat is sent in
// the same datagram. That saves both nodes a wake-up.
func (h *heartbeater) answerRenew(renew lease.Renew) {
	promise, ok := h.store.Promise(renew)
	if !ok {
		return
	}
	dc, term := h.permit.DC()
	leader := store.NodeOf(renew.Leader)
	isDC := h.detector != nil // a DC answers its own beats, and sends none
	followsThisLeader := !isDC && term == renew.Term && dc == leader
	if !followsThisLeader || h.mustNotAskForLease() {
		h.send(leader, lease.Encode(promise))
		return
	}
	// The Renew shows that the DC is alive, even if its grants are late. Beats to all nodes would only add to its work.
	h.noteDCHeard()
	// Set the alarm half an interval late, so that the next Renew comes first and again takes the beat along.
	h.beatAlarm.Set(h.permit.Pace() * 3 / 2)
	h.send(leader, lease.Encode(promise, h.nextBeat()))
}

// mustNotAskForLease reports whether a beat would do harm now. There are two such times:
//
//   - A restarted daemon still has the extra long lease that covered its restart. A beat would cut that short.
//   - The lease has ended, and the node has not yet stopped what it promised to stop. A new lease would keep resources
//     alive that may have started elsewhere.
func (h *heartbeater) mustNotAskForLease() bool {
	return h.keepsRestartGrant || h.owesStops()
}

// shortenWaitForFormerDC runs on a new DC, which may take over the resources of a silent former DC only when that
// node's lease has ended. The lease was last renewed when a majority last answered that node. Once enough voters have
// said when that was, the detector can count from then, instead of from the election.
func (h *heartbeater) shortenWaitForFormerDC() {
	if h.detector == nil {
		return
	}
	if lastAnsweredAt, known := h.store.Answered(h.term); known {
		h.detector.SetLastOlderAnswer(lastAnsweredAt)
	}
}
