package pairloop

import (
	"context"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
)

// This file tells the resource agents of a two-node cluster when this machine's copy of the services' data may be
// stale. The agent for DRBD acts on that. There are two causes: the machine was restored from a snapshot (a rollback),
// or the peer may have served clients without it.

// Rollback returns a number that changes whenever this machine is found restored from a snapshot; 0 if it never was.
func (p *Loop) Rollback() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.marks.Rollback
}

// LeftBehind returns the last span in which a peer that was out of reach may have served clients, and so changed its
// copy of the data. Both times are zero if there was none.
func (p *Loop) LeftBehind() (from, until time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// If this machine was paused and has not been in touch since, the span lasts from the pause until now.
	if pausedAt, paused := p.staleWatch.PausedAt(); paused {
		ago := p.cfg.Clock() - pausedAt
		return time.Now().Add(-ago), time.Now()
	}
	// Otherwise only one moment is known: when a probe last found that the silent peer answered for a virtual IP, or
	// that this machine had no network.
	return p.peerMayHaveServed, p.peerMayHaveServed
}

// noteIfPeerMayServe records the time if a survey finds that the peer may be serving. The caller holds p.mu.
func (p *Loop) noteIfPeerMayServe(survey pair.Survey) {
	if survey.PeerMayServe(p.lastPrecheck()) {
		p.peerMayHaveServed = time.Now()
	}
}

// DRBD gives up on a silent peer after a few seconds, and the primary then writes alone. The surveys that decide on a
// takeover end only after twice detect-within, so with a long one they could miss that cut. Early surveys close the gap.
const (
	earlySurveyAfter = time.Second // when a heartbeat is this late
	earlySurveyWait  = 2 * time.Second
	earlySurveyPause = 250 * time.Millisecond
)

// needsEarlySurveys reports whether the ordinary ones would begin too late.
func (p *Loop) needsEarlySurveys(state pair.State) bool {
	peerMayRunServices := state == pair.Together || state.Apart()
	return peerMayRunServices && p.cfg.Timing.DetectWithin > earlySurveyAfter
}

// keepSurveyingEarly surveys the network whenever a heartbeat is overdue. No decision of the pair depends on the result.
func (p *Loop) keepSurveyingEarly(ctx context.Context, peer string) {
	timeouts := surveyTimeouts{neighbours: earlySurveyWait, tieBreakers: earlySurveyWait}
	for wake.Sleep(ctx, earlySurveyPause) {
		heartbeatIsOverdue := p.peerSilence() >= p.cfg.Timing.Beat+earlySurveyAfter
		if !heartbeatIsOverdue {
			continue
		}
		// Unlike the ordinary survey, this job outlasts changes of the options.
		newest := p.Known(p.cfg.Store.Snapshot()).CIB
		settings := pair.Configure(newest.Root(), time.Now())
		found := p.surveyOnce(ctx, peer, settings, timeouts, map[string]bool{})
		p.setUnlessCancelled(ctx, func() { p.noteIfPeerMayServe(found.Survey) })
	}
}

// noteRollback records that this machine was restored from a snapshot. The caller holds p.mu.
func (p *Loop) noteRollback() {
	p.cfg.Log.Warn("this machine was restored from a snapshot: its peer remembers a later state of it")
	p.marks.Rollback = uint64(time.Now().UnixNano())
	p.rollbackUnsaved = true // makes the loop start saveRollbackWithRetries
}

// saveRollback writes that record to disk, so that a restart of the daemon does not forget it.
func (p *Loop) saveRollback() error {
	err := p.cfg.Store.SetNote(noteRollback, p.Rollback())
	p.setAndWake(func() {
		if err == nil {
			p.rollbackUnsaved = false
		}
	})
	return err
}

func (p *Loop) saveRollbackWithRetries(ctx context.Context) {
	p.retry(ctx, savingState, p.saveRollback)
}
