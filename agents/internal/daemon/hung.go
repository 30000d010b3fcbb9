package daemon

import (
	"context"
	"slices"
	"sync"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/proc"
	"systole/agents/support/process"
)

// Processes returns a function that lists the master and its workers. The master is found at the first call.
func (d Daemon) Processes(ctx context.Context) func() []int {
	master := sync.OnceValue(func() int { return d.PID(ctx) })
	return func() []int { return proc.Family(master()) }
}

// EndIfHung kills a server that a monitor has found hung, so that [Daemon.Stop] does not wait for its requests.
func (d Daemon) EndIfHung(ctx context.Context, server hangcheck.Server) {
	if !server.Hung() {
		return
	}
	defer server.ClearHung()
	master := d.PID(ctx)
	if master == 0 {
		return
	}
	if scope := process.ScopeOf(ctx); scope.Has(master) {
		_ = scope.End(ctx) // Stop reports any process that survives
		return
	}
	family := proc.Family(master)
	_ = process.EndAll(ctx, d.Name, func(pid int) bool { // Stop reports any process that survives
		isChild := slices.Contains(family, pid) && proc.ParentOf(pid) == master
		return pid == master || proc.SessionOf(pid) == master || isChild
	})
}
