package probe

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"systole/agents/internal/silence"
)

// This file tells a slow server from a dead one: its machine shows a sign of life, although the answer does not come in time.

// overloadError is an answer by which a server says that it has no room for another request.
type overloadError struct{ error }

// overloadStatuses are those answers in HTTP. nginx gives 502 when the backlog of php-fpm is full.
var overloadStatuses = []int{
	http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// aliveKey is the key of a question's *atomic.Bool, which says that there was such a sign.
type aliveKey struct{}

func withAliveFlag(ctx context.Context) (context.Context, *atomic.Bool) {
	alive := new(atomic.Bool)
	return context.WithValue(ctx, aliveKey{}, alive), alive
}

// connect dials. A TCP connection is a sign of life. A server whose backlog is full accepts none, so it is pinged at half time.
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

// timedOut says that no answer has come. It looks at the error too, because dialling may notice the deadline first.
func timedOut(ctx context.Context, err error) bool {
	if silence.IsWrong(err) {
		return false
	}
	return ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)
}
