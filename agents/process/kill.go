package process

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
	"systole/resources"
)

// killRounds bounds how often a kill looks again for what was begun meanwhile.
const killRounds = 10

// Kill ends every process that operations with the mark of ctx have left behind, at once and by force: the
// service of a start, and a stop that hangs. Outside of the resource's [Scope], what has wiped its environment is not found.
// Its error is [ErrStuck].
func Kill(ctx context.Context) error {
	name := resources.Mark(ctx)
	if name == "" {
		return errors.New("cannot kill processes: no operation was specified")
	}
	scope := ScopeOf(ctx)
	return killAll(ctx, name, func(pid int) bool {
		if scope.Has(pid) {
			return true
		}
		value, _ := proc.Variable(pid, markName)
		_, _, its, ok := parseMark(value)
		return ok && its == name
	})
}

// EndAll ends the processes that are chosen, with TERM and then KILL. The name is for its error, which is [ErrStuck].
func EndAll(ctx context.Context, name string, chosen func(pid int) bool) error {
	if !signalAll(ctx, chosen, unix.SIGTERM, TermGrace) {
		return nil
	}
	return killAll(ctx, name, chosen)
}

func killAll(ctx context.Context, name string, chosen func(pid int) bool) error {
	for range killRounds {
		if !signalAll(ctx, chosen, unix.SIGKILL, killGrace) {
			return nil
		}
	}
	return fmt.Errorf("cannot kill the processes of %s: %w", name, ErrStuck)
}

// signalAll sends a signal to the chosen processes and waits for their end, at most for grace. False: there were none.
func signalAll(ctx context.Context, chosen func(pid int) bool, sig unix.Signal, grace time.Duration) bool {
	found := proc.Select(chosen)
	var signalled []*proc.Handle
	for _, p := range found {
		h, err := proc.Open(p.PID)
		if err != nil {
			continue // it has ended, or the next round finds it
		}
		defer h.Close()
		if chosen(p.PID) { // another may have got its pid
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
