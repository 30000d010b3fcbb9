package templatejob

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"systole/crm/api"
)

// This file is the command's side of a job: it starts the job through the daemon, and polls for its output.

const (
	pollInterval   = 100 * time.Millisecond
	requestTimeout = 30 * time.Second
	// silenceTimeout outlasts the reload of a daemon, which some steps ask for.
	silenceTimeout = 90 * time.Second
)

// newID returns a job's ID. IDs sort by time.
func newID() string { return fmt.Sprintf("%016X%s", time.Now().UnixNano(), rand.Text()) }

// Run starts a job on a node, and copies what it writes to output until it has exited. If ctx ends, Run interrupts the
// job, and waits until that has cleaned up. After an error, the job may still be running. order is the job's input,
// which says what it is to do.
func Run(ctx context.Context, c *api.Client, node string, order []byte, output io.Writer) error {
	return run(ctx, node, order, output, func(ctx context.Context, r request) (p progress, err error) {
		err = c.Do(ctx, http.MethodPost, AdminPath, r, &p)
		return p, err
	})
}

func run(
	ctx context.Context, node string, order []byte, output io.Writer,
	ask func(context.Context, request) (progress, error),
) error {
	r := request{Node: node, ID: newID(), Order: order}
	lastAnswer, wasInterrupted := time.Now(), false
	for ; ; time.Sleep(pollInterval) {
		r.Interrupt = ctx.Err() != nil && !wasInterrupted
		asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		p, err := ask(asking, r)
		cancel()
		switch {
		case err == nil:
		case isFinal(err), time.Since(lastAnswer) > silenceTimeout:
			return err
		case ctx.Err() != nil: // the person does not want to wait for a silent machine
			return context.Cause(ctx)
		default:
			continue
		}
		interruptArrived := r.Interrupt && r.Order == nil // a request that starts the job does nothing else
		wasInterrupted = wasInterrupted || interruptArrived
		lastAnswer, r.Order = time.Now(), nil // the job has started, so the next requests only poll
		r.Offset += int64(len(p.Output))
		if _, err := output.Write(p.Output); err != nil || p.Ended {
			return err
		}
	}
}

// isFinal reports whether an error is a daemon's refusal, which a repetition would get too.
func isFinal(err error) bool {
	return slices.Contains([]int{api.CodeUsage, api.CodeNoSuch, api.CodePrivilege}, api.ExitCode(err))
}
