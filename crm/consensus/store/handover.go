package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/quorum"
	"systole/crm/consensus/transport"
)

// HandOver gives the leadership to another voter (rule D3 in crm/consensus/lease/DESIGN.md). The caller must have stopped giving orders.
// HandOver first withdraws this node's mark (see MarkDC), because its services will keep running under the next DC. It then ends
// the DC lease, releases the voters from their promises not to vote for another node, and asks the voter with the longest log to
// become leader. If it fails after the lease has ended, this node must still not give orders; the voters elect another DC.
func (s *Store) HandOver(ctx context.Context) error {
	dc := s.DC()
	if dc.Elected == 0 {
		return fmt.Errorf("cannot hand over the DC role: %w", s.notLeader())
	}
	if len(s.voterIDs()) < 2 {
		return errors.New("cannot hand over the DC role: no other node has a vote, so none can become the DC")
	}
	if err := s.mark(ctx, ""); err != nil {
		return fmt.Errorf("cannot hand over the DC role: %w", err)
	}
	resume, err := s.pauseProposals(ctx)
	if err != nil {
		return fmt.Errorf("cannot hand over the DC role: changes are still being committed: %w", err)
	}
	defer resume()
	s.gate.releaseLease()
	// If nobody takes over, this node must not stay leader, because it may not give orders any more.
	time.AfterFunc(2*s.cfg.Timing.Heartbeat, func() { s.gate.stopHeartbeats(dc.Term) })
	s.ownTermMu.Lock()
	if s.ownTerm.term == dc.Term {
		s.ownTerm.resigned = true
	}
	s.ownTermMu.Unlock()
	s.refreshDC()

	target, err := s.releaseVoters(ctx, dc.Term)
	if err != nil {
		return fmt.Errorf("cannot hand over the DC role: %w", err)
	}
	if err := s.raft.LeadershipTransferToServer(target.ID, target.Address).Error(); err != nil {
		return fmt.Errorf("cannot hand over the DC role to %s: %w", nodeOf(target.ID), err)
	}
	return nil
}

// pauseProposals waits until no entry is being committed, and blocks new proposals until resume is called. Voters stop accepting
// entries once they are released, so without the pause the new leader might lack the last entries.
func (s *Store) pauseProposals(ctx context.Context) (resume func(), err error) {
	held := 0
	resume = func() {
		for range held {
			<-s.proposals
		}
	}
	for held < cap(s.proposals) {
		select {
		case s.proposals <- struct{}{}:
			held++
		case <-ctx.Done():
			resume()
			return nil, context.Cause(ctx)
		case <-s.done:
			resume()
			return nil, ErrClosed
		}
	}
	return resume, nil
}

// releaseVoters frees the voters from their promise to this node and returns the one with the longest log. It is
// an error if fewer than a majority, with this node, were freed: they could not elect a new leader.
func (s *Store) releaseVoters(ctx context.Context, term uint64) (raft.Server, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timing.Heartbeat)
	defer cancel()
	f := s.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return raft.Server{}, err
	}
	type answer struct {
		voter raft.Server
		last  uint64
		err   error
	}
	answers := make(chan answer, len(f.Configuration().Servers))
	voters, asked := 0, 0
	for _, v := range f.Configuration().Servers {
		if v.Suffrage != raft.Voter {
			continue
		}
		voters++
		if v.ID == s.id {
			continue
		}
		asked++
		go func() {
			last, err := s.askRelease(ctx, target(v.ID, v.Address), term)
			answers <- answer{v, last, err}
		}()
	}
	var best answer
	free := 1
	var problems []error
	for range asked {
		a := <-answers
		if a.err != nil {
			problems = append(problems, a.err)
			continue
		}
		free++
		if best.voter.ID == "" || a.last > best.last {
			best = a
		}
	}
	if free < quorum.Of(voters) || best.voter.ID == "" {
		return raft.Server{}, fmt.Errorf("too few voters answered to elect a new DC immediately: %w", errors.Join(problems...))
	}
	return best.voter, nil
}

// askRelease asks one voter to end its promise to this node. The message is the term and this node's raft id. The answer
// is one byte, 1 for done, and the last index of the voter's log.
func (s *Store) askRelease(ctx context.Context, to raft.ServerAddress, term uint64) (last uint64, err error) {
	c, err := s.streams.dial(ctx, to, purposeRelease)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	if deadline, ok := ctx.Deadline(); ok {
		c.SetDeadline(deadline)
	}
	msg := binary.BigEndian.AppendUint64(nil, term)
	msg = append(append(msg, byte(len(s.id))), s.id...)
	if _, err := c.Write(msg); err != nil {
		return 0, err
	}
	var b [9]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return 0, fmt.Errorf("%s did not answer the handover request: %w", to, err)
	}
	if b[0] != 1 {
		return 0, fmt.Errorf("%s has already granted a lease to another leader", to)
	}
	return binary.BigEndian.Uint64(b[1:]), nil
}

// serveRelease answers askRelease of another node. Only the leader itself may ask for its release.
func (s *Store) serveRelease(c net.Conn) {
	c.SetDeadline(time.Now().Add(preludeTime))
	var head [9]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return
	}
	id := make([]byte, head[8])
	if _, err := io.ReadFull(c, id); err != nil {
		return
	}
	if peer := transport.PeerName(c); peer != "" && peer != nodeOf(raft.ServerID(id)) {
		s.log.Warn("a DC handover request was refused, because it was sent in the name of another node", "peer", peer)
		return
	}
	// Read the index before the release. Raft also stores entries that arrive after the release, but the leader gets no
	// acknowledgement for them. If they were counted, the leader would wait for ever for this voter to catch up.
	last := s.raft.LastIndex()
	answer := []byte{0}
	if s.gate.releasePromise(string(id), binary.BigEndian.Uint64(head[:8])) {
		answer[0] = 1
	}
	c.Write(binary.BigEndian.AppendUint64(answer, last))
}
