package transport

import (
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// This file serves HTTP with limits, so that a client that stops halfway cannot keep its connection.

// Server is one HTTP server with its listener.
type Server struct {
	Name    string
	Listen  net.Listener
	Handler http.Handler
	Peer    func(context.Context, net.Conn) context.Context // used as http.Server.ConnContext
	Log     *slog.Logger
	// Idle is how long a connection may stay open without a request. 0 means for ever, as between nodes; NoNext
	// closes it after the first request.
	Idle time.Duration
}

// Limits for connections. The API's client closes idle connections after 30 s. That must be earlier than
// the server does, so that no request uses a closed one.
const (
	NoNext      = time.Duration(-1)
	IdleTime    = 2 * time.Minute
	headerTime  = 10 * time.Second
	bodyTime    = time.Minute      // the largest CIB over a slow line
	joiningTime = 10 * time.Second // a join request has a few hundred bytes
)

// Run answers requests until ctx is done.
func (s Server) Run(ctx context.Context) error {
	body := bodyTime
	if s.Idle == NoNext {
		body = joiningTime
	}
	srv := &http.Server{
		Handler:           limitBodyTime(s.Handler, body),
		ConnContext:       s.Peer,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: headerTime,
		IdleTimeout:       max(s.Idle, 0),
		ErrorLog:          log.New(lines{s.Log}, "", 0),
	}
	srv.SetKeepAlivesEnabled(s.Idle != NoNext)
	ended := context.AfterFunc(ctx, func() { srv.Close() })
	defer ended()
	err := srv.Serve(s.Listen)
	srv.Close()
	if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) || ctx.Err() != nil {
		return nil
	}
	return err
}

// limitBodyTime limits how long a client may take to send the body of a request. http.Server.ReadTimeout cannot be
// used, because it would also end requests whose answer takes long.
func limitBodyTime(next http.Handler, within time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c := http.NewResponseController(w); r.Body != http.NoBody && c.SetReadDeadline(time.Now().Add(within)) == nil {
			r.Body = limitedBody{r.Body, c}
		}
		next.ServeHTTP(w, r)
	})
}

type limitedBody struct {
	io.ReadCloser
	conn *http.ResponseController
}

// Read removes the limit at the end of the body. After an error the limit stays, because the server goes on reading.
func (b limitedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		_ = b.conn.SetReadDeadline(time.Time{}) // no error: setting it has worked before
	}
	return n, err
}

// lines writes net/http's log lines to the daemon's log.
type lines struct{ log *slog.Logger }

func (l lines) Write(b []byte) (int, error) {
	l.log.Debug("http", "text", string(b))
	return len(b), nil
}
