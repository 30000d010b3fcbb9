package pairloop

import (
	"context"
	"time"
)

// This file offers the agents the pair's evidence that this machine's copy of the services' data is stale.

// Rollback returns a number that changes whenever this machine is found restored from a snapshot; 0 if it never was.
func (p *Loop) Rollback() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.Rollback
}

// LeftBehind returns the last span in which a peer that was out of reach may have served clients; zero if there was none.
func (p *Loop) LeftBehind() (from, until time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at, paused := p.stale.PausedAt(); paused {
		return time.Now().Add(at - p.cfg.Clock()), time.Now()
	}
	return p.peerMayHaveServed, p.peerMayHaveServed
}

// noteRollback records that this machine was restored from a snapshot. The caller holds p.mu.
func (p *Loop) noteRollback() {
	p.cfg.Log.Warn("this machine was restored from a snapshot: its peer remembers a later state of it")
	p.marks.Rollback, p.rollbackUnsaved = uint64(time.Now().UnixNano()), true
}

// keepRollback saves the mark, so that a restart of the daemon does not forget it.
func (p *Loop) keepRollback(ctx context.Context) {
	p.retry(ctx, "saving the pair's state to disk", p.saveRollback)
}

func (p *Loop) saveRollback() error {
	mark := p.Rollback()
	err := p.cfg.Store.SetNote(noteRollback, mark)
	p.change(func() { p.rollbackUnsaved = p.rollbackUnsaved && err != nil })
	return err
}
