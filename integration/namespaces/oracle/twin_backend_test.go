package oracle

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// backendPort is the TCP port that the proxies pass on, as they would to a database.
const backendPort = "3306"

// backend is a server outside the machines. It answers the first line of each connection, and records what that was.
type backend struct {
	address  string
	mu       sync.Mutex
	received []string
}

func newBackend(t *testing.T, host string) *backend {
	b := &backend{address: net.JoinHostPort(host, backendPort)}
	listener, err := net.Listen("tcp", b.address)
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go b.serve(conn)
		}
	}()
	return b
}

func (b *backend) serve(conn net.Conn) {
	defer conn.Close()
	// A client on a slow computer must not look like one that has sent nothing.
	_ = conn.SetDeadline(time.Now().Add(timeout)) // if this fails, so does the read
	line, _ := bufio.NewReader(conn).ReadString('\n')
	input := fmt.Sprintf("%.20q", strings.TrimSpace(line))
	if strings.HasPrefix(line, "\x16\x03") { // the rest is random
		input = "a TLS handshake"
	}
	b.mu.Lock()
	b.received = append(b.received, input+" at port "+backendPort)
	b.mu.Unlock()
	fmt.Fprintln(conn, "RESULT")
}

func (b *backend) inputs() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.received)
}

func (b *backend) forget() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.received = nil
}
