package changeover

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// client asks for the page every 10 ms. A request has failed if it gets no page, or if its first packet had to be sent again.
// Unlike a short timeout, that does not depend on how busy this machine is.
type client struct {
	mu       sync.Mutex
	failures []time.Time // when the requests began
	newest   time.Time   // the same of the last good one
	page     string
}

// dialer probes a silent connection every second, so that one whose server has lost the address ends soon.
var dialer = net.Dialer{Timeout: soon, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 3}}

func (c *client) run(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		asking.Go(func() {
			began := time.Now()
			page := get(ctx)
			c.mu.Lock()
			defer c.mu.Unlock()
			if page == "" {
				c.failures = append(c.failures, began)
			} else if began.After(c.newest) {
				c.newest, c.page = began, page
			}
		})
	}
}

// get returns "" for a failure.
func get(ctx context.Context) string {
	conn, err := dialer.DialContext(ctx, "tcp", vip+":80")
	if err != nil {
		return ""
	}
	defer conn.Close()
	var info *unix.TCPInfo
	if raw, err := conn.(*net.TCPConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { info, _ = unix.GetsockoptTCPInfo(int(fd), unix.SOL_TCP, unix.TCP_INFO) })
	}
	if info == nil || info.Total_retrans > 0 {
		return ""
	}
	conn.SetDeadline(time.Now().Add(soon))
	io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
	answer, _ := io.ReadAll(conn)
	_, page, _ := strings.Cut(string(answer), "\r\n\r\n")
	return strings.TrimSpace(page)
}

// gets says whether the newest answer is this page, to a request after a time.
func (c *client) gets(page string, after time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.page == page && c.newest.After(after)
}

// failed returns the number of failures since the last call, and the time from the first of them to the last.
func (c *client) failed() (count int, span time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if count = len(c.failures); count > 0 {
		span = slices.MaxFunc(c.failures, time.Time.Compare).Sub(slices.MinFunc(c.failures, time.Time.Compare))
	}
	c.failures = nil
	return count, span
}
