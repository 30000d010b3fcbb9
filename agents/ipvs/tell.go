package ipvs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"systole/agents/ipvs/director"
	"systole/agents/process"
)

const (
	// alertTimeout bounds one call of the program: it only hands the changes on.
	alertTimeout = 10 * time.Second
	// alertMinDelay is the least time between two calls, so that servers which fail together are
	// told of together; it doubles up to tellAgainMost while the cluster takes nothing.
	alertMinDelay = time.Second
	alertMaxDelay = 30 * time.Second
	// maxQueuedChanges and changesKept bound what waits while the cluster cannot be reached.
	maxQueuedChanges = 1000
	maxChangeAge     = 10 * time.Minute
)

// alertSender hands changes to the cluster's alerts by the program `crm lvs tell`, in
// order, all that wait at once. The keeper never waits for it.
type alertSender struct {
	logEvent func(string)
	program  func(ctx context.Context, argv, env []string, lines []byte) error // runs it

	mu        sync.Mutex
	argv, env []string
	waiting   []director.Change
	more      chan struct{}
}

func newAlertSender(logEvent func(string)) *alertSender {
	return &alertSender{logEvent: logEvent, program: runAlertCommand, more: make(chan struct{}, 1)}
}

// add takes changes, and the program for them; without one nobody is told.
func (c *alertSender) add(argv, env []string, changes []director.Change) {
	if len(argv) == 0 || len(changes) == 0 {
		return
	}
	c.mu.Lock()
	c.argv, c.env = argv, env
	room := min(len(changes), maxQueuedChanges-len(c.waiting))
	c.waiting = append(c.waiting, changes[:room]...)
	c.mu.Unlock()
	if over := len(changes) - room; over > 0 {
		c.logEvent(fmt.Sprintf("alerts for %d real server state changes were dropped, because the queue is full (%d changes are waiting)", over, maxQueuedChanges))
	}
	c.wake()
}

func (c *alertSender) wake() {
	select {
	case c.more <- struct{}{}:
	default:
	}
}

// run hands on what is added until ctx is done. What the cluster does not take is tried again.
func (c *alertSender) run(ctx context.Context) {
	wait := alertMinDelay
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.more:
		}
		err := c.flush(ctx)
		if err != nil && wait == alertMinDelay {
			c.logEvent(fmt.Sprintf("cannot report real server state changes to the cluster, so alerts are delayed; retrying: %v", err))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		if err == nil {
			wait = alertMinDelay
			continue
		}
		wait = min(2*wait, alertMaxDelay)
		c.wake()
	}
}

// flush hands on what waits now.
func (c *alertSender) flush(ctx context.Context) error {
	c.mu.Lock()
	c.waiting = slices.DeleteFunc(c.waiting, func(w director.Change) bool { return time.Since(w.Time) > maxChangeAge })
	argv, env, changes := c.argv, c.env, slices.Clone(c.waiting)
	c.mu.Unlock()
	if len(changes) == 0 {
		return nil
	}
	var lines bytes.Buffer
	out := json.NewEncoder(&lines)
	for _, change := range changes {
		if err := out.Encode(change); err != nil {
			return err
		}
	}
	if err := c.program(ctx, argv, env, lines.Bytes()); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = c.waiting[len(changes):]
	return nil
}

func runAlertCommand(ctx context.Context, argv, env []string, lines []byte) error {
	return runWithin(ctx, alertTimeout, process.Command{Path: argv[0], Args: argv[1:], Env: env, Stdin: lines})
}
