package pairloop

import (
	"context"
	"errors"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
)

// This file has the jobs that end the shared log of a two-node cluster. Either this machine "goes alone", which means that it
// becomes the only raft voter, or it stops its resources and discards its log, because the peer has done so first.

// goAlone makes this machine the only voter. If the peer was fenced or has stopped everything, it also clears the peer's resource
// history. If the peer has only given up its vote, its resources may still run, so the history stays.
func (p *Loop) goAlone(ctx context.Context, peer string, d pair.Decision, fenced command.Fencing) {
	var entries []command.Entry
	switch template := p.entry(""); {
	case d.Facts.PeerFenced || d.Facts.PeerConfirmedOff:
		lost := command.NodeUpdate{Node: peer, Standing: command.Standing{Expected: true}} // first as lost; otherwise the events would say that it has left
		entries = append(lost.Entries(template), command.NodeUpdate{Node: peer, Clear: true, Fenced: fenced}.Entries(template)...)
	case !p.cfg.Store.AwaitPromiseExpiry(ctx): // the peer may have been elected since: wait until this voter's promise has run out
		return
	case d.Facts.PeerGivesUpItsLog():
		entries = command.NodeUpdate{Node: peer, Clear: true}.Entries(template)
	}
	p.retry(ctx, "continuing without "+peer, func() error {
		if err := p.markProof(d.ProofDelay); err != nil {
			return err
		}
		defer wake.Nudge(p.wakeup)
		_, acknowledged := p.cfg.Permit.DC()
		return p.cfg.Store.GoAlone(ctx, acknowledged, entries...)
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

// discard deletes the log (rules P10 and P12). It saves outlived, a run number that the daemon's next run must exceed.
func (p *Loop) discard(ctx context.Context, outlived uint64) {
	p.retry(ctx, "discarding this machine's log", func() error {
		if err := errors.Join(p.cfg.Store.SetNote(noteShared, 0), p.cfg.Store.SetNote(noteOutlived, outlived), p.saveRollback()); err != nil {
			return err
		}
		return p.cfg.Store.Discard()
	})
}
