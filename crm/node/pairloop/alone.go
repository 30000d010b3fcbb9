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

// goAlone makes this machine the only voter, and writes what is known of the peer in the same step.
//
// If the peer was fenced or has stopped everything, the record of its resources is cleared, so that they may start
// here. If the peer has only given up its vote, its resources may still run, so the record stays.
func (p *Loop) goAlone(ctx context.Context, peer string, decision pair.Decision, fencing command.Fencing) {
	template := p.entryTemplate()
	var entries []command.Entry
	if peerIsOff := decision.Facts.PeerFenced || decision.Facts.PeerConfirmedOff; peerIsOff {
		// Mark it as lost first; otherwise the event log would say that it has left in good order.
		markLost := command.NodeUpdate{Node: peer, Standing: command.Standing{Expected: true}}
		markFenced := command.NodeUpdate{Node: peer, Clear: true, Fenced: fencing}
		entries = append(markLost.Entries(template), markFenced.Entries(template)...)
	} else {
		// The peer is alive, and may have been elected leader. Wait until this voter's promise to it has run out.
		if !p.cfg.Store.AwaitPromiseExpiry(ctx) {
			return
		}
		if decision.Facts.PeerGivesUpItsLog() { // it runs nothing
			entries = command.NodeUpdate{Node: peer, Clear: true}.Entries(template)
		}
	}
	p.retry(ctx, "continuing without "+peer, func() error {
		if err := p.markProof(decision.ProofDelay); err != nil {
			return err
		}
		defer wake.Nudge(p.wakeup)
		_, acknowledgedTerm := p.cfg.Permit.DC()
		return p.cfg.Store.GoAlone(ctx, acknowledgedTerm, entries...)
	})
}

// readFork sets History.Fork: the last log index before this machine became the only voter.
func (p *Loop) readFork(ctx context.Context) {
	p.retry(ctx, "reading the log", func() error {
		index, err := p.cfg.Store.BeforeServers()
		p.changeIfActive(ctx, func() { p.marks.Fork = index }) // zero after an error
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
// In the latter case the peer remembers a later run of this daemon. lostIncarnation is the number of that run, or 0. It
// is saved, so that the next run gets a higher one.
func (p *Loop) discardLog(ctx context.Context, lostIncarnation uint64) {
	p.retry(ctx, "discarding this machine's log", func() error {
		err := errors.Join(
			p.cfg.Store.SetNote(noteShared, 0), // no entry is on both disks any more
			p.cfg.Store.SetNote(noteOutlived, lostIncarnation),
			p.saveRollback(),
		)
		if err != nil {
			return err
		}
		return p.cfg.Store.Discard()
	})
}
