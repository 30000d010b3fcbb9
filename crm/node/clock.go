package node

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"systole/crm/api/problem"
	"systole/crm/planning/status"
)

// This file compares this node's wall clock with that of the DC, the elected coordinator, and warns if they differ.
// Failure detection does not depend on the wall clock, but retries, rules about the date and certificates do.

// clockSkew is the last comparison. The zero value says that none was made.
type clockSkew struct {
	dc    string
	at    time.Time
	ahead time.Duration // how far this node is ahead of the DC; 0 if that has not answered
}

// noteClock compares the clocks if the DC has changed, or the last comparison is old.
func (m *problemMonitor) noteClock(ctx context.Context) {
	next := clockSkew{dc: m.store.DC().Leader, at: time.Now()}
	m.mu.Lock()
	last := m.skew
	m.mu.Unlock()
	if last.dc == next.dc && next.at.Sub(last.at) < reevaluateEvery {
		return
	}
	if next.dc != "" && next.dc != m.name {
		next.ahead = m.peers.aheadOf(ctx, next.dc)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.skew = next
}

// aheadOf returns how far this node's clock is ahead of another's, or 0 if that does not answer. It reads the Date
// header, which every release sends with any answer.
func (c caller) aheadOf(ctx context.Context, node string) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, announceEvery)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, "http://"+node+"/rpc/", nil)
	if err != nil {
		return 0
	}
	resp, err := c.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	theirs, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return 0
	}
	return time.Since(theirs)
}

// wrongClock returns a problem if the clocks differ too much. Neither node knows which one is right.
func (m *problemMonitor) wrongClock() []problem.Problem {
	m.mu.Lock()
	skew := m.skew
	m.mu.Unlock()
	if skew.ahead.Abs() <= status.ClockTolerance {
		return nil
	}
	ahead, behind := m.name, skew.dc
	if skew.ahead < 0 {
		ahead, behind = behind, ahead
	}
	by := skew.ahead.Abs().Round(time.Minute) // the DC gives its time in whole seconds
	summary := fmt.Sprintf("The clock of node %s is %s ahead of that of %s", ahead, problem.Length(by), behind)
	return m.machineWarning("clock", summary,
		"Retries, time limits and the history depend on it.",
		`Compare "date" on both, and run "timedatectl set-ntp true" on the one that is wrong.`)
}
