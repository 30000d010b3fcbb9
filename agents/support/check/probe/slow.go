package probe

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"systole/agents/internal/hangcheck"
)

// This file distinguishes a slow server from a dead one. A slow one misses the timeout, but its machine shows a sign of
// life.

// overloadError marks a response which means that the server is overloaded.
type overloadError struct{ error }

// overloadStatuses are the HTTP statuses that mean overload. nginx returns 502 when php-fpm's backlog is full.
var overloadStatuses = []int{
	http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// aliveKey is the context key of an *atomic.Bool, which is set at the first sign of life during a probe.
type aliveKey struct{}

func withAliveFlag(ctx context.Context) (context.Context, *atomic.Bool) {
	alive := new(atomic.Bool)
	return context.WithValue(ctx, aliveKey{}, alive), alive
}

// connect dials the server, and sets the context's alive flag if the connection succeeds. If the dial is still pending after
// half of the timeout, it also pings the machine, and a reply sets the flag too.
func (q *request) connect(ctx context.Context, d net.Dialer, network string) (net.Conn, error) {
	alive, watched := ctx.Value(aliveKey{}).(*atomic.Bool)
	if !watched || network != "tcp" {
		return d.DialContext(ctx, network, q.server.String())
	}
	ctx, cancel := context.WithCancel(ctx)
	pinged := make(chan struct{})
	halfTime := time.AfterFunc(q.Timeout/2, func() {
		defer close(pinged)
		ctx, cancel := context.WithTimeout(ctx, q.Timeout/2)
		defer cancel()
		if _, err := q.ping(ctx); err == nil {
			alive.Store(true)
		}
	})
	conn, err := d.DialContext(ctx, network, q.server.String())
	cancel()
	if !halfTime.Stop() {
		<-pinged
	}
	if err == nil {
		alive.Store(true)
	}
	return conn, err
}

// timedOut reports whether no answer came. It checks the error too, because a dial may notice the deadline first.
func timedOut(ctx context.Context, err error) bool {
	if hangcheck.IsWrong(err) {
		return false
	}
	return ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)
}
