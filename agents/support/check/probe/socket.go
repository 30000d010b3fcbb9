package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"systole/agents/internal/hangcheck"
	"systole/agents/support/check"
)

// This file has the checks of the kinds tcp and udp.

// onlyConnects reports whether the check exchanges no data, so that the server need not see it.
func (q *request) onlyConnects() bool {
	return q.Kind == check.TCP && !q.TLS && len(q.Send) == 0 && q.Expect.Empty()
}

// tcp connects, and then sends and expects data if the check has the options send and expect.
func (q *request) tcp(ctx context.Context) (success, error) {
	conn, err := q.dialStream(ctx)
	if err != nil {
		return success{}, err
	}
	defer conn.Close()
	if len(q.Send) > 0 {
		if _, err := conn.Write(q.Send); err != nil {
			return success{}, err
		}
	}
	if q.Expect.Empty() {
		return passed("connected")
	}
	var got []byte
	chunk := make([]byte, 4<<10)
	for len(got) < maxAnswer {
		n, err := conn.Read(chunk)
		got = append(got, chunk[:n]...)
		if q.Expect.Match(got) {
			return passed("the answer matches")
		}
		if err != nil && len(got) == 0 {
			return success{}, err
		}
		if err != nil {
			break
		}
	}
	return success{}, mismatch(clip(string(got)))
}

// udp sends a datagram. It fails on an ICMP error, or if the check expects an answer and none matches.
func (q *request) udp(ctx context.Context) (success, error) {
	conn, err := q.dial(ctx, "udp")
	if err != nil {
		return success{}, err
	}
	defer conn.Close()
	if _, err := conn.Write(q.Send); err != nil {
		return success{}, err
	}
	return q.datagrams(conn)
}

// datagrams reads replies until one matches, or the timeout expires.
func (q *request) datagrams(conn net.Conn) (success, error) {
	lastMismatch, buf := "", make([]byte, maxAnswer)
	for {
		n, err := conn.Read(buf)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded) && q.Expect.Empty():
			return passed("no ICMP error within %s", q.Timeout)
		case errors.Is(err, os.ErrDeadlineExceeded) && lastMismatch != "":
			return success{}, mismatch(lastMismatch)
		case err != nil:
			return success{}, err
		case q.Expect.Empty():
			return passed("answered with %d bytes", n)
		case q.Expect.Match(buf[:n]):
			return passed("the answer matches")
		}
		lastMismatch = clip(string(buf[:n]))
	}
}

// prefixed is a connection whose reads fail as soon as the server's first bytes differ from the protocol's prefix. Without it,
// the protocol's library would wait for the rest of a wrong answer until the timeout.
type prefixed struct {
	net.Conn
	protocol string
	awaited  string // the part of those bytes that has not come yet
}

func (c *prefixed) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	rest, fits := strings.CutPrefix(c.awaited, string(p[:min(n, len(c.awaited))]))
	if !fits {
		return 0, hangcheck.Wrong(fmt.Errorf("malformed %s response %q", c.protocol, clip(string(p[:n]))))
	}
	c.awaited = rest
	return n, err
}

// mismatch returns the error of an answer other than the expected.
func mismatch(got string) error {
	return hangcheck.Wrong(fmt.Errorf("the response %q does not match the expect option", got))
}
