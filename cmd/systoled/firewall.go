package main

import (
	"sync"
	"time"

	"systole/agents/guard/ruleset"
	"systole/crm/problem"
)

// This file warns if a firewall ruleset saved below /etc contains Systole's own rules, which a boot would then restore.

const checkFirewallEvery = 10 * time.Second

// savedFirewall has the result of the last check. The zero value is ready.
type savedFirewall struct {
	mu       sync.Mutex
	checking bool
	checked  time.Time
	fault    error
}

// problems returns the result of the last check, and starts the next in the background, because the disk may hang.
func (f *savedFirewall) problems(node string) []problem.Problem {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.checking && time.Since(f.checked) > checkFirewallEvery {
		f.checking = true
		go f.check()
	}
	if f.fault == nil {
		return nil
	}
	return []problem.Problem{{
		Kind: problem.Machine, Subject: "saved firewall", SeenBy: node, Nodes: []string{node}, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "The saved firewall of node " + node + " contains Systole's rules", Cause: f.fault.Error() + ".",
	}}
}

func (f *savedFirewall) check() {
	fault := ruleset.CheckSaved("/etc")
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = fault
	f.checked = time.Now()
	f.checking = false
}
