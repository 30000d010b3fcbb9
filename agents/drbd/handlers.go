package drbd

import (
	"context"
	"slices"
	"strings"
	"time"

	"systole/agents/internal/proc"
	"systole/agents/support/process"
)

// This file makes sure that no fence-peer handler outlives a demotion. DRBD 8.4 lets a resource be taken down while a
// kernel thread waits for the handler, and the kernel panics when the handler then answers.

// handlerGrace is how long a handler gets to exit by itself. drbd-fence-peer polls DRBD at least once a second.
const handlerGrace = 2 * time.Second

// helpers returns the processes `drbdadm fence-peer RESOURCE`, through which the kernel calls the handler.
func (m mirror) helpers() []proc.Process {
	isHelper := func(p proc.Process) bool {
		return strings.HasSuffix(strings.TrimSpace(p.Command), " fence-peer "+m.name)
	}
	return proc.Select(func(pid int) bool {
		return strings.HasPrefix(proc.Name(pid), "drbdadm") && proc.Is(pid, isHelper)
	})
}

// awaitHandlers waits up to handlerGrace for all handlers to exit, and reports whether they have.
func (m mirror) awaitHandlers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, handlerGrace)
	defer cancel()
	for len(m.helpers()) > 0 {
		if !sleepBriefly(ctx) {
			return false
		}
	}
	return true
}

// endHandlers waits for the handlers to exit, and then kills the remaining ones with their descendants. A handler remains if it
// does not notice the demotion: a third-party handler, or ours if it predates an upgrade or serves a promotion that has timed
// out. DRBD treats a killed handler as having given no answer, and changes nothing.
func (m mirror) endHandlers(ctx context.Context) error {
	if m.awaitHandlers(ctx) {
		return nil
	}
	all := proc.Living(proc.PIDs())
	family := m.helpers()
	for i := 0; i < len(family); i++ {
		for _, p := range all {
			if p.Parent == family[i].PID {
				family = append(family, p)
			}
		}
	}
	return process.EndAll(ctx, "the fence-peer handler of "+m.name, func(pid int) bool {
		isIt := func(f proc.Process) bool { return f.PID == pid && f.Session == proc.SessionOf(pid) }
		return slices.ContainsFunc(family, isIt)
	})
}
