package transport

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener whose connections are in memory.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { return nil }
func (p pipes) Addr() net.Addr { return &net.UnixAddr{} }

// A client that sends half a request, or nothing more, cannot keep its connection open for long. An answer may
// take long.
func TestConnectionsEnd(t *testing.T) {
	const (
		half  = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n\"ha"
		whole = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\n\"ha\""
	)
	for name, c := range map[string]struct {
		idle  time.Duration
		sent  string
		takes time.Duration // the handler
		ends  time.Duration // the connection, 0 for never
	}{
		"joiner, no request":    {NoNext, "", 0, headerTime},
		"joiner, half a body":   {NoNext, half, 0, joiningTime},
		"joiner, after one":     {NoNext, whole, 0, time.Second},
		"tool, half a body":     {IdleTime, half, 0, bodyTime},
		"tool, after one":       {IdleTime, whole, 0, IdleTime},
		"tool, a long answer":   {IdleTime, whole, time.Hour, time.Hour + IdleTime},
		"node, half a body":     {0, half, 0, bodyTime},
		"node, after one":       {0, whole, 0, 0},
		"joiner, a long answer": {NoNext, whole, time.Hour, time.Hour + time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				asked := error(nil)
				s := Server{"test", make(pipes, 1), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					_, asked = io.ReadAll(r.Body)
					select {
					case <-time.After(c.takes):
					case <-r.Context().Done():
						asked = r.Context().Err()
					}
				}), func(ctx context.Context, _ net.Conn) context.Context { return ctx }, slog.New(slog.DiscardHandler), c.idle}
				here, there := net.Pipe()
				s.Listen.(pipes) <- there
				go s.Run(ctx)
				began := time.Now()
				if _, err := io.WriteString(here, c.sent); err != nil {
					t.Fatal(err)
				}
				ended := make(chan time.Duration, 1)
				go func() { _, _ = io.Copy(io.Discard, here); ended <- time.Since(began) }()
				select {
				case took := <-ended:
					if c.ends == 0 || took > c.ends+time.Second {
						t.Errorf("closed after %v, want %v", took, c.ends)
					}
				case <-time.After(24 * time.Hour):
					if c.ends != 0 {
						t.Errorf("open for a day, want %v", c.ends)
					}
				}
				synctest.Wait() // if the connection stays open, nothing else orders the handler's write before this read
				if c.sent == whole && asked != nil {
					t.Errorf("a whole request: %v", asked)
				}
				cancel()
				close(s.Listen.(pipes))
				here.Close()
				synctest.Wait()
			})
		})
	}
}
