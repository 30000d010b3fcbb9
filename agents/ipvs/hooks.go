package ipvs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"systole/agents/ipvs/director"
	"systole/agents/support/process"
)

const (
	hookTimeout = 30 * time.Second
	// maxQueuedHooks allows 200 services of 10 servers to change twice at once. Further hooks are dropped and logged.
	maxQueuedHooks = 4400
	// stopHooksTimeout bounds the hooks at a stop, so that a program that hangs cannot fail the operation.
	stopHooksTimeout = 10 * time.Second
)

// hooks runs the notification programs (notify-up, quorum-down and so on) in order, outside the reconciler's loop.
type hooks struct {
	queue    chan director.Hook
	done     chan struct{} // closed by run
	logEvent func(string)
	program  func(context.Context, director.Hook) error // runs one
}

func newHooks(logEvent func(string)) *hooks {
	return &hooks{queue: make(chan director.Hook, maxQueuedHooks), done: make(chan struct{}), logEvent: logEvent, program: runHook}
}

func (h *hooks) add(hook director.Hook) {
	select {
	case h.queue <- hook:
	default:
		h.logEvent(fmt.Sprintf("%s was not run, because the queue is full (%d notification programs are waiting to run)", hook.Argv[0], maxQueuedHooks))
	}
}

// run runs queued hooks until ctx is done, or until the queue is empty after [hooks.finish].
func (h *hooks) run(ctx context.Context) {
	defer close(h.done)
	for {
		select {
		case <-ctx.Done():
			return
		case hook, more := <-h.queue:
			if !more {
				return
			}
			if err := h.program(ctx, hook); err != nil {
				h.logEvent(fmt.Sprintf("%s: %v", hook.Argv[0], err))
			}
		}
	}
}

// finish waits at most limit for the queued hooks. No hook may be added afterwards.
func (h *hooks) finish(limit time.Duration) {
	close(h.queue)
	select {
	case <-h.done:
	case <-time.After(limit):
		h.logEvent(fmt.Sprintf("the notification programs were killed, because they were still running %v after the director stopped", limit))
	}
}

func runHook(ctx context.Context, hook director.Hook) error {
	return runWithin(ctx, hookTimeout, process.Command{Path: hook.Argv[0], Args: hook.Argv[1:], Env: environ(hook)})
}

// runWithin runs a program for at most limit. Its error is for the director's events.
func runWithin(ctx context.Context, limit time.Duration, c process.Command) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	exit, err := process.Run(ctx, c)
	switch {
	case err != nil, exit.Code == 0:
		return err
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("timed out after %v", limit)
	}
	return fmt.Errorf("exit status %d: %s", exit.Code, exit.Text())
}

// environ returns the environment that describes the event to a hook.
func environ(h director.Hook) []string {
	state := "down"
	if h.Up {
		state = "up"
	}
	env := []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "IPVS_SERVICE=" + h.Virtual.String(), "IPVS_STATE=" + state}
	if h.Server.IsValid() {
		env = append(env, "IPVS_SERVER="+h.Server.String())
	}
	return env
}
