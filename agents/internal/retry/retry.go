// Package retry waits for a server to work, and keeps the reason why it does not.
package retry

import (
	"context"
	"errors"
	"time"
)

// final is an error that no waiting fixes.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// Final marks an error at which [Until] gives up at once.
func Final(err error) error { return final{err} }

// firstPause is short because most servers are ready within milliseconds.
const firstPause = 2 * time.Millisecond

// Until tries until it succeeds or ctx is done, with pauses that grow up to a limit. Its error is that of the last attempt that
// came to an end by itself: the one that ctx has cut off only says that the time is over.
func Until(ctx context.Context, longestPause time.Duration, try func(context.Context) error) error {
	var last error
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := try(ctx)
		if _, hopeless := errors.AsType[final](err); hopeless || err == nil {
			return err
		}
		if last == nil || !expired(ctx) {
			last = err
		}
		if !Sleep(ctx, pause) {
			return last
		}
	}
}

// Sleep waits for d. It returns false if ctx ended before.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// RequestContext bounds one question to a server. A busy server is not a dead one, so the question gets most of the time that the
// administrator has given the operation, and at least so long; the rest is for reporting why it failed.
func RequestContext(ctx context.Context, least time.Duration) (context.Context, context.CancelFunc) {
	if end, bounded := ctx.Deadline(); bounded {
		least = max(least, time.Until(end)*3/4)
	}
	return context.WithTimeout(ctx, least)
}

// expired also reads the clock: a connection's deadline may fire before that of its context.
func expired(ctx context.Context) bool {
	end, bounded := ctx.Deadline()
	return ctx.Err() != nil || bounded && !time.Now().Before(end)
}
