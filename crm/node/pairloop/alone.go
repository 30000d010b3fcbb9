package pairloop

import (
	"context"
	"errors"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
)

// This file has the jobs that end the shared raft log of a two-node cluster. There are two sides to that:
//
//   - This machine has proof that its peer is off or has resigned. It "goes alone": it becomes the only raft voter.
//   - The peer has gone alone, and its log wins. This machine stops its resources and discards its own log.

// goAlone makes this machine the only voter, and writes what is known of the peer in the same step. fencing is the
// record of how the peer was switched off, if it was.
//
// The log has a record of the resources that run on the peer. If the peer was fenced or has stopped everything, that
// record is cleared, so that they may start here. If the peer has only given up its vote, they may still run, so the
// record stays.
func (p *Loop) goAlone(ctx context.Context, peer string, decision pair.Decision, fencing command.Fencing) {
	template := p.entryTemplate()
	var entries []command.Entry
	if peerIsOff := decision.Facts.PeerFenced || decision.Facts.PeerConfirmedOff; peerIsOff {
		// Mark it as lost (expected, but not online) first. Otherwise the event log would say that it has left in good
		// order.
		markLost := command.NodeUpdate{Node: peer, Standing: command.Standing{Expected: true}}
		markFenced := command.NodeUpdate{Node: peer, Clear: true, Fenced: fencing}
		entries = append(markLost.Entries(template), markFenced.Entries(template)...)
	} else {
		// The peer is alive, and may be the leader. Its right to give orders rests on this voter's promise to elect
		// nobody else for a while, so wait until that promise has run out.
		if !p.cfg.Store.AwaitPromiseExpiry(ctx) {
			return
		}
		if decision.Facts.PeerGivesUpItsLog() { // it accepts that this log wins, and has stopped everything
			entries = command.NodeUpdate{Node: peer, Clear: true}.Entries(template)
		}
	}
	p.retry(ctx, "continuing without "+peer, func() error {
		// Save when the proof came. If the peer goes alone too, that decides whose log wins (rule P10).
		if err := p.markProof(decision.ProofDelay); err != nil {
			return err
		}
		defer wake.Nudge(p.wakeup)
		// The new term must be above every term in which this node has taken orders, or it would refuse its own.
		_, acknowledgedTerm := p.cfg.Permit.DC()
		return p.cfg.Store.GoAlone(ctx, acknowledgedTerm, entries...)
	})
}

// readFork finds the point where this machine's log may part from the peer's: the last index before it became the only
// voter. The peer compares that with its own log when it is back (rule P12).
func (p *Loop) readFork(ctx context.Context) {
	p.retry(ctx, "reading the log", func() error {
		index, err := p.cfg.Store.BeforeServers()                  // the index before the newest change of the voters
		p.setUnlessCancelled(ctx, func() { p.marks.Fork = index }) // zero after an error
		return err
	})
}

func (p *Loop) stopAll(ctx context.Context) {
	p.retry(ctx, "yielding to the other machine", func() error {
		return p.cfg.Executor.StopAll(ctx, "the other machine has continued without this one")
	})
}

// discardLog deletes this machine's log, because the peer's has won (rule P10) or this machine was restored from a
// snapshot (rule P12).
//
// An incarnation is the number of a run of the daemon. A machine that is restored to run 5 may find that the peer has
// already heard run 8. lostIncarnation is then 8, and is saved so that the next run gets a higher number. Otherwise it
// is 0. fork is the result of readFork, or 0 if this machine has not gone alone.
func (p *Loop) discardLog(ctx context.Context, lostIncarnation, fork uint64) {
	p.retry(ctx, "discarding this machine's log", func() error {
		err := errors.Join(
			p.cfg.Store.SetNote(noteShared, 0), // no entry is on both disks any more
			p.cfg.Store.SetNote(noteOutlived, lostIncarnation),
			p.saveRollback(),
		)
		if err == nil && fork != 0 {
			err = p.cfg.DetachEvents(fork)
		}
		if err != nil {
			return err
		}
		return p.cfg.Store.Discard()
	})
}
