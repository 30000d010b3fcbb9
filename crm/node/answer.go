package node

import (
	"cmp"
	"slices"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
)

// This file is the part of the heartbeater that handles incoming datagrams: the nodes' beats (lease requests), the DC's grants,
// and the voters' promises not to elect another leader. It runs under the heartbeater's lock, and must never wait.

// reply is the DC's answer to a node's beat.
type reply struct {
	to    string
	grant bool // the message is a Grant, and not a Hello
	lease.Message
}

// receive handles the datagrams that have arrived; those that cannot be read are ignored. Each node gets only its newest
// grant. A DC that has fallen behind would otherwise spend its time on leases that have already ended, and never catch up.
func (h *heartbeater) receive(all []transport.Datagram) {
	for _, d := range all {
		if h.pairBeats.Receive(d.From, d.Payload) {
			continue
		}
		messages, err := lease.Decode(d.Payload)
		if err != nil {
			h.log.Debug("a datagram could not be read", "from", d.Addr, "err", err)
		}
		for _, m := range messages {
			h.pairBeats.NoteTraffic(cmp.Or(d.From, senderOf(m)))
			if b, isBeat := m.(lease.Beat); isBeat && b.Node != "" {
				h.prolong(b)
			}
			if !h.mode().Disconnected && (!fromDC(m) || !h.store.OnlyVoter()) {
				h.handleMessage(m)
			}
		}
	}
	for _, r := range h.replies {
		h.send(r.to, lease.Encode(r.Message))
	}
	h.replies = h.replies[:0]
}

// senderOf returns the node that a message names as its sender. The transport does not know a node that was removed.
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

// fromDC reports whether m is a kind of message that only a DC sends. A cluster's only voter ignores those: it is the DC itself.
func fromDC(m lease.Message) bool {
	switch m.(type) {
	case lease.Grant, lease.Hello:
		return true
	}
	return false
}

// handleMessage handles one message of the lease protocol.
func (h *heartbeater) handleMessage(m lease.Message) {
	switch m := m.(type) {
	case lease.Beat:
		h.answer(m)
	case lease.Grant:
		if m.Prolongs() {
			h.permit.Granted(m)
			return
		}
		h.contact = h.clock()
		h.meter.noteGrant(m.Seq, h.contact)
		h.permit.Granted(m)
		h.noteGrant(m)
	case lease.Hello:
		if !h.store.MissesLeap(m.Term) && h.permit.Hello(m) {
			h.contact = 0 // beats go to all nodes until the new DC has answered
			h.beat()
		}
	case lease.Renew:
		h.promiseTo(m)
	case lease.Renewed:
		h.store.Promised(m)
		if m.Since > 0 {
			h.learnAnswered()
		}
	}
}

// learnAnswered passes to the detector when a majority last answered the former DC. That can shorten the wait for its lease.
func (h *heartbeater) learnAnswered() {
	if h.detector == nil {
		return
	}
	if at, ok := h.store.Answered(h.term); ok {
		h.detector.SetLastOlderAnswer(at)
	}
}

// promiseTo answers a leader that asks for this voter's promise. If the leader is also this node's DC, the
// next beat is sent in the same datagram. That saves both nodes a wake-up.
func (h *heartbeater) promiseTo(m lease.Renew) {
	promise, ok := h.store.Promise(m)
	if !ok {
		return
	}
	dc, term := h.permit.DC()
	from := store.NodeOf(m.Leader)
	isOwnDC := h.detector == nil && term == m.Term && dc == from
	if !isOwnDC || h.keepsRestartGrant || h.permit.MustSettle() {
		h.send(from, lease.Encode(promise))
		return
	}
	h.contact = h.clock() // count the DC as heard: if its grants are late, beats to all nodes would only add to its work
	h.beatAlarm.Set(h.permit.Pace() * 3 / 2)
	h.send(from, lease.Encode(promise, h.nextBeat()))
}

// answer answers a node's beat, if this node is the DC. It renews the node's lease if that is allowed.
func (h *heartbeater) answer(b lease.Beat) {
	now := h.clock()
	b.Stalled = b.Stalled && h.rideOut > 0
	h.updateHealth(now, b)
	if h.detector == nil || h.withheld[b.Node] > 0 {
		return
	}
	msg, ok := h.detector.Beat(now, b, h.store.LeaseEnd(h.term) > now)
	if !ok {
		return
	}
	_, grant := msg.(lease.Grant)
	h.replies = slices.DeleteFunc(h.replies, func(r reply) bool { return r.to == b.Node && r.grant == grant })
	h.replies = append(h.replies, reply{b.Node, grant, msg})
}
