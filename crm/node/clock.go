package node

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"systole/crm/api/problem"
	"systole/crm/planning/status"
)

// This file compares the wall clock with that of the DC. Leases do not depend on it, but retries, rules and certificates do.

// clockSkew is the last comparison. The zero value says that none was made.
type clockSkew struct {
	dc    string
	at    time.Time
	ahead time.Duration // how far this node is ahead of the DC; 0 if that has not answered
}

// noteClock compares the clocks if that is due.
func (l *problemMonitor) noteClock(ctx context.Context) {
	now := clockSkew{dc: l.store.DC().Leader, at: time.Now()}
	l.mu.Lock()
	last := l.skew
	l.mu.Unlock()
	if last.dc == now.dc && now.at.Sub(last.at) < reevaluateEvery {
		return
	}
	if now.dc != "" && now.dc != l.name {
		now.ahead = l.peers.aheadOf(ctx, now.dc)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.skew = now
}

// aheadOf reads a node's clock from the Date header of an answer, which every release sends. It returns 0 without one.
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

// wrongClock is the problem of a node whose clock differs from that of the DC. Neither knows which one is right.
func (l *problemMonitor) wrongClock() []problem.Problem {
	l.mu.Lock()
	skew := l.skew
	l.mu.Unlock()
	if skew.ahead.Abs() <= status.ClockTolerance {
		return nil
	}
	early, late := l.name, skew.dc
	if skew.ahead < 0 {
		early, late = late, early
	}
	by := skew.ahead.Abs().Round(time.Minute) // the DC gives its time in whole seconds
	return l.machineWarning("clock", fmt.Sprintf("The clock of node %s is %s ahead of that of %s", early, problem.Length(by), late),
		"Retries, time limits and the history depend on it.",
		`Compare "date" on both, and run "timedatectl set-ntp true" on the one that is wrong.`)
}
