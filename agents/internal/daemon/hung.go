package daemon

import (
	"context"
	"sync"

	"systole/agents/internal/proc"
	"systole/agents/internal/silence"
	"systole/agents/process"
)

// Processes chooses the master that runs when it is first asked, and that master's workers.
func (d Daemon) Processes(ctx context.Context) func(pid int) bool {
	master := sync.OnceValue(func() int { return d.PID(ctx) })
	return func(pid int) bool {
		return master() != 0 && (pid == master() || proc.SessionOf(pid) == master() || proc.ParentOf(pid) == master())
	}
}

// EndIfHung precedes [Daemon.Stop]. It does not wait for the requests of a server that a monitor has found hung.
func (d Daemon) EndIfHung(ctx context.Context, server silence.Server) {
	if server.Hung() {
		_ = process.EndAll(ctx, d.Name, d.Processes(ctx)) // the stop reports what is left
		server.ClearHung()
	}
}
