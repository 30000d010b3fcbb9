package ipvs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"systole/agents/internal/retry"
	"systole/agents/ipvs/director"
	"systole/agents/support/process"
)

const (
	// alertTimeout limits one run of the alert command, which only passes the changes on to the daemon.
	alertTimeout = 10 * time.Second
	// alertMinDelay is the least time between two calls, so that servers that fail together are reported together. It
	// doubles up to alertMaxDelay while the calls fail.
	alertMinDelay = time.Second
	alertMaxDelay = 30 * time.Second
	// maxQueuedChanges and maxChangeAge bound the queue while the cluster cannot be reached.
	maxQueuedChanges = 1000
	maxChangeAge     = 10 * time.Minute
)

// alertSender queues the state changes of servers and quorums, and passes them to the cluster's alerts by running `crm
// lvs tell`. It keeps their order, and sends all queued ones at once. The reconciler never waits for it.
type alertSender struct {
	logEvent func(string)
	program  func(ctx context.Context, argv, env []string, lines []byte) error // runs the alert command; tests replace it

	mu        sync.Mutex
	argv, env []string
	waiting   []director.Change
	more      chan struct{}
}

func newAlertSender(logEvent func(string)) *alertSender {
	return &alertSender{logEvent: logEvent, program: runAlertCommand, more: make(chan struct{}, 1)}
}

// add queues changes for the command argv. Without a command, they are dropped.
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

// run sends queued changes until ctx is done, and retries after a failure.
func (c *alertSender) run(ctx context.Context) {
	wait := alertMinDelay
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.more:
		}
		err := c.flush(ctx)
		if err != nil && wait == alertMinDelay { // log only the first failure of a series
			c.logEvent(fmt.Sprintf("cannot report real server state changes to the cluster, so alerts are delayed; retrying: %v", err))
		}
		if !retry.Sleep(ctx, wait) {
			return
		}
		if err == nil {
			wait = alertMinDelay
			continue
		}
		wait = min(2*wait, alertMaxDelay)
		c.wake()
	}
}

// flush sends the changes that are queued now.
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
