package main

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"systole/agents/support/guard/ruleset"
	"systole/crm/api/problem"
)

// This file keeps Systole's own rules out of the firewall that is saved below /etc, and warns if it cannot.

const (
	cleanFirewallEvery = 10 * time.Second
	// lastCleaningTimeout is how long a daemon that ends waits for the files, because the disk may hang.
	lastCleaningTimeout = 2 * time.Second
)

// savedFirewall has the result of the last cleaning. The zero value is ready.
type savedFirewall struct {
	mu    sync.Mutex
	fault error
}

// keepClean cleans the saved firewall until ctx is done, and once more then: an administrator often saves it just before a reboot.
func (f *savedFirewall) keepClean(ctx context.Context, log *slog.Logger) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			f.clean(log)
			select {
			case <-ctx.Done():
			case <-time.After(cleanFirewallEvery):
			}
		}
		f.clean(log)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(lastCleaningTimeout):
	}
}

func (f *savedFirewall) clean(log *slog.Logger) {
	copies, fault := ruleset.CleanSaved("/etc")
	for _, kept := range copies {
		log.Warn("removed Systole's rules from the saved firewall, which might not have loaded at boot with them", "copy", kept)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = fault
}

func (f *savedFirewall) problems(node string) []problem.Problem {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fault == nil {
		return nil
	}
	return []problem.Problem{{
		Kind: problem.Machine, Subject: "saved firewall", SeenBy: node, Nodes: []string{node}, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "The saved firewall of node " + node + " contains Systole's rules", Cause: f.fault.Error() + ".",
	}}
}
