package store

import (
	"time"

	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/lease"
)

// This file renews the DC lease by datagram. The leader asks each voter to extend its promise not to vote for another
// node; gate.go keeps track of the promises.

// Renew asks all voters by datagram to renew their promises, if this node leads. Its DC lease depends on
// that. crm/node must call it every [lease.Timing.Beat], on every node: it also notices that no leader has been
// heard for some time. It never waits.
func (s *Store) Renew() {
	r := s.leading()
	stalled := s.RidesOutStall()
	if r.term == 0 || stalled || s.LeaseEnd(r.term)-s.cfg.Clock() < s.twoBeats() {
		wake.Nudge(s.recheck)
	}
	if r.term == 0 || r.over || !s.gate.mayRenew(r.term) {
		s.gate.wakeWaiting() // waiting messages are now sent, or fail
		return
	}
	m := lease.Renew{Leader: string(s.id), Term: r.term, Sent: s.cfg.Clock(), Lease: s.cfg.Timing.DCLease, Stalled: stalled}
	s.noteRenew(m)
	ask := lease.Encode(m)
	for _, v := range s.members().all {
		if v.ID != string(s.id) {
			s.cfg.Fabric.Send(v.Node, transport.ChannelBeat, ask) // one that is lost is not sent again
		}
	}
	s.gate.countRenewal()
}

// UnrecordedLease is the longest node lease that a DC of an older release may have granted. Such releases do not
// record what they grant. It is 0 if this node has followed no such DC.
func (s *Store) UnrecordedLease() time.Duration {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	if s.gate.unrecorded == 0 {
		return 0
	}
	return lease.NodeLeaseOf(s.gate.unrecorded)
}

// Promise answers a leader's Renew, if this voter may. The caller must send the answer at once.
func (s *Store) Promise(m lease.Renew) (lease.Renewed, bool) {
	s.noteRenew(m)
	answer, ok := s.gate.renew(m)
	if ok && m.Stalled {
		wake.Nudge(s.stalls.test)
		answer.Writable = s.writable()
	}
	return answer, ok
}

// Promised takes a voter's answer to a Renew of this node.
func (s *Store) Promised(m lease.Renewed) { s.gate.renewed(m) }
