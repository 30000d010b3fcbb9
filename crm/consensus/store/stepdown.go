package store

import (
	"time"

	"systole/crm/consensus/wake"
)

// This file lets a leader that cannot do its work give up the role, and keeps it from taking the role again while another
// voter can (rule W5 in crm/consensus/lease/DESIGN.md).

const (
	// deferralFactor times lease.Timing.NoProgressTimeout is the length of a deferral: about a minute.
	deferralFactor = 12
	// maxDeferredTimeouts ends a deferral early: after that many heartbeat timeouts without a leader, the voter becomes a
	// candidate anyway. The others have had time for three elections by then.
	maxDeferredTimeouts = 8
	// maxDoublings limits the exponential backoff in mayStepDown.
	maxDoublings = 4
)

// deferral is the period in which this voter lets the others be candidates first.
type deferral struct {
	since, until time.Duration
	times        int // how often it has stepped down and was elected again in a row
}

// StepDown ends this node's leadership of the term by stopping its heartbeats, which works whatever is broken. It never
// waits. It returns false if the node does not lead, or has stepped down recently and nobody else was elected.
func (s *Store) StepDown(term uint64) bool {
	s.ownTermMu.Lock()
	defer s.ownTermMu.Unlock()
	if s.ownTerm.term != term || s.ownTerm.resigned || !s.gate.mayStepDown(s.ownTerm.elected) {
		return false
	}
	s.ownTerm.resigned = true
	s.gate.deferCandidacy()
	s.gate.stopHeartbeats(term)
	wake.Nudge(s.recheck)
	return true
}

// mayStepDown reports whether this leader, elected at the given time, may step down now; if so, it counts the step. A leader that
// keeps being re-elected waits twice as long each time, because services stop while there is no DC.
func (g *gate) mayStepDown(elected time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := &g.deferral
	if elected >= r.until {
		r.times = 0
	}
	if r.times > 0 && g.clock()-elected < g.timing.NoProgressTimeout<<min(r.times, maxDoublings) {
		return false
	}
	r.times++
	return true
}

// deferCandidacy makes this voter let the others go first in the next elections.
func (g *gate) deferCandidacy() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deferral.since = g.clock()
	g.deferral.until = g.deferral.since + deferralFactor*g.timing.NoProgressTimeout
}

// defersCandidacy reports whether this voter must not be a candidate for the term yet.
func (g *gate) defersCandidacy(term uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.clock()
	leaderlessFor := now - max(g.deferral.since, g.voter.LastAnswerBefore(term))
	return now < g.deferral.until && leaderlessFor < maxDeferredTimeouts*g.timing.Heartbeat
}
