package systemd

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
)

// This file has the idle connections of "make bench-host".

const (
	// holderVariable makes the test program a holder. It has the source address, the server, and how many connections.
	holderVariable = "SYSTOLE_BENCH_HOLDER"
	// perHolder stays below common limits on open files.
	perHolder = 10000
	// firstHeldPort keeps the holders out of the range from which the visitors get their ports.
	firstHeldPort = 10000
	// The holders' addresses are the only ones in heldFrom.
	heldFrom    = "10.77.0.128/28"
	firstHolder = 129
)

// holder is a process that keeps connections open until it is killed. Its output ends when it has made them all.
type holder struct {
	process *exec.Cmd
	output  io.Reader
}

func holderMain(order string) int {
	var source, server string
	var count int
	_, err := fmt.Sscan(order, &source, &server, &count)
	var held []net.Conn
	for err == nil && len(held) < count {
		var c net.Conn
		c, err = connectAndIdle(&net.TCPAddr{IP: net.ParseIP(source), Port: firstHeldPort + len(held)}, server)
		held = append(held, c)
	}
	if err != nil {
		fmt.Println(err)
		return 1
	}
	os.Stdout.Close()
	io.Copy(io.Discard, os.Stdin)
	runtime.KeepAlive(held)
	return 0
}

// connectAndIdle returns a connection on which one request has been answered. It will end with a reset.
func connectAndIdle(from net.Addr, server string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: from, KeepAlive: -1, Timeout: waitTimeout}
	c, err := dialer.Dial("tcp", server)
	if err != nil {
		return nil, err
	}
	if err := c.(*net.TCPConn).SetLinger(0); err != nil {
		return nil, err
	}
	if err := c.SetDeadline(time.Now().Add(waitTimeout)); err != nil {
		return nil, err
	}
	if _, err := io.WriteString(c, "HEAD / HTTP/1.1\r\nHost: idle\r\n\r\n"); err != nil {
		return nil, err
	}
	_, err = http.ReadResponse(bufio.NewReaderSize(c, 512), &http.Request{Method: http.MethodHead})
	return c, err
}

func startHolder(t *testing.T, source, server string, count int) *holder {
	command(t, "ip", "address", "replace", source+"/32", "dev", netlab.Bridge)
	process := exec.Command("/proc/self/exe")
	process.Env = append(os.Environ(), fmt.Sprintf("%s=%s %s %d", holderVariable, source, server, count))
	_, err := process.StdinPipe()
	must(t, err)
	output, err := process.StdoutPipe()
	must(t, err)
	must(t, process.Start())
	return &holder{process, output}
}

// restoreConnections replaces the connections if a fault has cost any.
func (h *hosts) restoreConnections(t *testing.T) {
	if h.size.connections == 0 {
		return
	}
	await(t, "the service", func() error { return h.visit(t.Context()) })
	h.findActive(t)
	if h.hasConnections(t) {
		return
	}
	h.dropConnections()
	h.onBoth(t, "ss -Htn --kill dst "+heldFrom+" >/dev/null") // a machine without the address has not got the resets
	server := fmt.Sprintf("%s:%d", h.address, h.entrant.idlePort)
	for left := h.size.connections; left > 0; left -= perHolder {
		source := fmt.Sprint("10.77.0.", firstHolder+len(h.holders))
		h.holders = append(h.holders, startHolder(t, source, server, min(left, perHolder)))
	}
	for _, holder := range h.holders {
		complaint, err := io.ReadAll(holder.output)
		must(t, err)
		if len(complaint) > 0 {
			progress(t, strings.TrimSpace(string(complaint))) // the count decides
		}
	}
}

func (h *hosts) dropConnections() {
	for _, holder := range h.holders {
		holder.process.Process.Kill()
	}
	for _, holder := range h.holders {
		holder.process.Wait()
	}
	h.holders = nil
}

func idleConnections(t *testing.T, m *machine) int {
	return countLines(t, m, "ss -Htn state established dst "+heldFrom)
}

func (h *hosts) hasConnections(t *testing.T) bool {
	return idleConnections(t, h.active) == h.size.connections
}

func (h *hosts) mustHaveConnections(t *testing.T) {
	if n := idleConnections(t, h.active); n != h.size.connections {
		t.Fatalf("%s has %d of %d idle connections", h.active.name, n, h.size.connections)
	}
}
