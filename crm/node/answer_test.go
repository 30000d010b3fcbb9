package node

import (
	"slices"
	"testing"
	"testing/synctest"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/transport"
)

// outbox keeps what a heartbeater sends.
type outbox struct {
	transport.Fabric
	sent []lease.Message
}

func (o *outbox) Send(_ string, _ transport.Channel, payload []byte) error {
	messages, err := lease.Decode(payload)
	o.sent = append(o.sent, messages...)
	return err
}

// answers returns what a heartbeater sends when messages arrive together. The caller holds its lock.
func (h *heartbeater) answers(from string, messages ...lease.Message) []lease.Message {
	o := &outbox{Fabric: h.fabric}
	var all []transport.Datagram
	for _, m := range messages {
		all = append(all, transport.Datagram{From: from, Payload: lease.Encode(m)})
	}
	h.fabric = o
	h.receive(all)
	h.fabric = o.Fabric
	return o.sent
}

func TestOnlyTheNewestBeatGetsAGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.allIn()
		h, b := c.dc().heartbeater, c.nodes["b"]
		h.update(func() {
			old, other, newest := b.permit.Beat(0), c.nodes["c"].permit.Beat(0), b.permit.Beat(0)
			var got []uint64
			for _, m := range h.answers(b.addr(), old, other, newest) {
				got = append(got, m.(lease.Grant).Seq)
			}
			if want := []uint64{other.Seq, newest.Seq}; !slices.Equal(got, want) {
				t.Errorf("beats %v were answered, want %v", got, want)
			}
		})
	})
}

func TestNodeThatHearsItsDCBeatsToItAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.allIn()
		h, dc := c.nodes["b"].heartbeater, c.dc()
		h.update(func() {
			h.dcHeardAt = 0 // no grant has come for long
			sent := h.answers(dc.addr(), lease.Renew{Leader: dc.Store().ID(), Term: dc.Store().DC().Term, Sent: dc.cfg.Clock(), Lease: h.timing.DCLease})
			if len(sent) != 2 || !h.dcHeardLately() {
				t.Errorf("sent %+v, want a promise with a beat; the next beat goes to all: %t", sent, !h.dcHeardLately())
			}
		})
	})
}
