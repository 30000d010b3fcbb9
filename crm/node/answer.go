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
			h.prolong(beat)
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
		if m.Since > 0 { // the voter also says how long ago it last answered the former DC
			h.boundFormerDCLease()
		}
	}
}

// answerBeat renews a node's lease, if this node is the DC and the detector allows it.
func (h *heartbeater) answerBeat(beat lease.Beat) {
	now := h.clock()
	beat.Stalled = beat.Stalled && h.rideOut > 0 // a cluster without a grace period does not wait for a stalled disk
	h.updateHealth(now, beat)
	if h.detector == nil || h.withheld[beat.Node] > 0 {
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
	if grant.Prolongs() { // it comes from a node that is not the DC (auxiliaries.go), so it is no contact with one
		h.permit.Granted(grant)
		return
	}
	h.dcHeardAt = h.clock()
	h.meter.noteGrant(grant.Seq, h.dcHeardAt)
	h.permit.Granted(grant)
	h.noteGrant(grant)
}

// answerHello acknowledges a DC's term with a beat.
func (h *heartbeater) answerHello(hello lease.Hello) {
	if h.store.MissesLeap(hello.Term) { // this term is so far ahead that raft must store it first
		return
	}
	if h.permit.Hello(hello) {
		h.dcHeardAt = 0 // beats go to all nodes until the new DC has answered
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
	leaderIsOurDC := h.detector == nil && term == renew.Term && dc == leader
	if !leaderIsOurDC || h.mustNotAskForLease() {
		h.send(leader, lease.Encode(promise))
		return
	}
	h.dcHeardAt = h.clock()                  // if the DC's grants are late, beats to all nodes would add to its work
	h.beatAlarm.Set(h.permit.Pace() * 3 / 2) // late, so that the next Renew comes first and takes the beat along
	h.send(leader, lease.Encode(promise, h.nextBeat()))
}

// mustNotAskForLease reports whether this node still needs the long lease of its restart, or has yet to do what it
// promised for the end of its last lease.
func (h *heartbeater) mustNotAskForLease() bool { return h.keepsRestartGrant || h.permit.MustSettle() }

// boundFormerDCLease passes to the detector when a majority last answered the former DC. That can shorten the wait for
// the end of that node's lease.
func (h *heartbeater) boundFormerDCLease() {
	if h.detector == nil {
		return
	}
	if at, ok := h.store.Answered(h.term); ok {
		h.detector.SetLastOlderAnswer(at)
	}
}
