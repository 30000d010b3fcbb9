package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
	"systole/resources"
)

// killRounds bounds how often a kill searches again for processes that were forked meanwhile.
const killRounds = 10

// Kill sends SIGKILL to every process that was started for the resource of ctx, such as its service or a hanging stop. It finds
// them by the resource's [Scope] and by the variable markName, so it misses a process outside the scope that has wiped its
// environment. If some survive, the error is [ErrStuck].
func Kill(ctx context.Context) error {
	name := resources.Mark(ctx)
	if name == "" {
		return errors.New("cannot kill processes: no operation was specified")
	}
	scope := ScopeOf(ctx)
	marked := func(pid int) bool {
		_, _, processMark, ok := parseMark(markOf(pid))
		return ok && processMark == name
	}
	// The scope comes first, so that the service does not outlive the search for the rest.
	signalAll(ctx, targets{scope.members, scope.Has}, unix.SIGKILL, 0)
	both := func() []int {
		return append(scope.members(), slices.DeleteFunc(proc.PIDs(), func(pid int) bool { return !marked(pid) })...)
	}
	return killAll(ctx, name, targets{both, func(pid int) bool { return scope.Has(pid) || marked(pid) }})
}

// targets are processes to be ended. list finds the candidates, and has reports whether a pid belongs to a target.
type targets struct {
	list func() []int
	has  func(pid int) bool
}

// EndAll ends the chosen processes, with SIGTERM and then SIGKILL. name is for the error, which is [ErrStuck]. chosen
// is called for every process of the machine, which [Scope.End] avoids.
func EndAll(ctx context.Context, name string, chosen func(pid int) bool) error {
	return endAll(ctx, name, targets{proc.PIDs, chosen})
}

func endAll(ctx context.Context, name string, chosen targets) error {
	if !signalAll(ctx, chosen, unix.SIGTERM, TermGrace) {
		return nil
	}
	return killAll(ctx, name, chosen)
}

func killAll(ctx context.Context, name string, chosen targets) error {
	for range killRounds {
		if !signalAll(ctx, chosen, unix.SIGKILL, killGrace) {
			return nil
		}
	}
	return fmt.Errorf("cannot kill the processes of %s: %w", name, ErrStuck)
}

// signalAll sends a signal to the chosen processes, and waits up to grace for them to exit. It reports whether there
// were any.
func signalAll(ctx context.Context, chosen targets, sig unix.Signal, grace time.Duration) bool {
	found := proc.Living(slices.DeleteFunc(chosen.list(), func(pid int) bool { return !chosen.has(pid) }))
	var signalled []*proc.Handle
	for _, p := range found {
		h, err := proc.Open(p.PID)
		if err != nil {
			continue // it has ended, or the next round finds it
		}
		defer h.Close()
		if chosen.has(p.PID) { // checked again after the open, because the pid may have been reused
			_ = h.Signal(sig) // an error says that it has just ended
			signalled = append(signalled, h)
		}
	}
	wait, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	for _, h := range signalled {
		h.Wait(wait)
	}
	return len(found) > 0
}
