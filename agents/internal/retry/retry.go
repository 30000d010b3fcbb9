// Package retry waits for a server to work, and keeps the reason why it does not.
package retry

import (
	"context"
	"errors"
	"math"
	"time"
)

// final is an error that no waiting fixes.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// Final marks an error at which [Until] gives up at once.
func Final(err error) error { return final{err} }

// firstPause is short because most servers are ready within milliseconds.
const firstPause = 2 * time.Millisecond

// Until calls try until it succeeds, returns a [Final] error, or ctx is done. The pauses double up to longestPause. It
// returns the error of the last attempt that ctx did not cut off, which says more than a timeout.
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

// TimeLeft returns the time until ctx's deadline. Without a deadline it returns the longest duration, so that
// min(limit, TimeLeft(ctx)/2) is then limit.
func TimeLeft(ctx context.Context) time.Duration {
	if end, bounded := ctx.Deadline(); bounded {
		return time.Until(end)
	}
	return math.MaxInt64
}

// RequestContext limits one request to 3/4 of the operation's remaining time, or to the duration least if that is longer. A busy
// server thus gets most of the time, and the rest is for reporting a failure.
func RequestContext(ctx context.Context, least time.Duration) (context.Context, context.CancelFunc) {
	if end, bounded := ctx.Deadline(); bounded {
		least = max(least, time.Until(end)*3/4)
	}
	return context.WithTimeout(ctx, least)
}

// expired reports whether ctx is done or past its deadline. A connection's deadline may fire before the context's.
func expired(ctx context.Context) bool {
	end, bounded := ctx.Deadline()
	return ctx.Err() != nil || bounded && !time.Now().Before(end)
}
