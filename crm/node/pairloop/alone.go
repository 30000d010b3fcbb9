package pairloop

import (
	"context"
	"errors"
	"time"

	"systole/crm/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
)

// This file has the jobs that end the shared log of a pair: this machine becomes the only raft voter, or it stops its
// resources and discards its log, because the peer has gone on without it.

// goAlone takes the peer's vote away. If the peer has only resigned, the records of what it left running stay.
func (p *Loop) goAlone(ctx context.Context, peer string, d pair.Decision, fenced command.Fencing) {
	var entries []command.Entry
	switch stamp := p.entry(""); {
	case d.Facts.Fenced || d.Facts.Confirmed:
		lost := command.NodeUpdate{Node: peer, Standing: command.Standing{Expected: true}} // or the events would say that it has left
		entries = append(lost.Entries(stamp), command.NodeUpdate{Node: peer, Clear: true, Fenced: fenced}.Entries(stamp)...)
	case !p.cfg.Store.AwaitPromiseExpiry(ctx): // the peer may have been elected since: wait until this voter's promise has run out
		return
	case d.Facts.PeerHasWithdrawn():
		entries = command.NodeUpdate{Node: peer, Clear: true}.Entries(stamp)
	}
	p.retry(ctx, "continuing without "+peer, func() error {
		if err := p.markProof(d.Waited, time.Now()); err != nil {
			return err
		}
		defer wake.Nudge(p.wakeup)
		return p.cfg.Store.GoAlone(ctx, entries...)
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

// discard deletes the log (rules P10 and P12). The daemon's next incarnation must be higher than outlived.
func (p *Loop) discard(ctx context.Context, outlived uint64) {
	p.retry(ctx, "discarding this machine's log", func() error {
		if err := errors.Join(p.cfg.Store.SetNote(noteShared, 0), p.cfg.Store.SetNote(noteOutlived, outlived)); err != nil {
			return err
		}
		return p.cfg.Store.Discard()
	})
}
