package relay

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/nofollow"
)

// endpoint is the path of a Unix socket, or ADDRESS:PORT.
type endpoint string

const (
	// Connection attempts are short, because a new one finds a moved address sooner than the kernel's SYN retries do.
	attemptTimeout = time.Second
	attemptPause   = 100 * time.Millisecond
)

// keepAlive detects a dead server after about 10 s, which is longer than the short pauses that the cluster tolerates without a
// failover. If the address has moved, its new owner answers the next probe with a reset.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 10}

func (e endpoint) isFile() bool { return filepath.IsAbs(string(e)) }

func (e endpoint) network() string {
	if e.isFile() {
		return "unix"
	}
	return "tcp"
}

func (e endpoint) exists() bool {
	info, err := os.Lstat(string(e))
	return err == nil && info.Mode().Type() == fs.ModeSocket
}

// removeIfStale removes a socket file at which nobody listens.
func (e endpoint) removeIfStale() {
	if !e.isFile() || !e.exists() {
		return
	}
	switch conn, err := e.dial(0); {
	case err == nil:
		conn.Close()
	case errors.Is(err, unix.ECONNREFUSED):
		_ = nofollow.Remove(string(e)) // if this fails, the next listen fails too
	}
}

func (e endpoint) listen() (net.Listener, error) {
	if !e.isFile() {
		config := net.ListenConfig{KeepAliveConfig: keepAlive, Control: freeBind}
		config.SetMultipathTCP(false)
		return config.Listen(context.Background(), "tcp", string(e))
	}
	if err := makeDir(filepath.Dir(string(e))); err != nil {
		return nil, err
	}
	e.removeIfStale()
	return net.Listen("unix", string(e))
}

func freeBind(_, _ string, socket syscall.RawConn) (err error) {
	controlErr := socket.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) })
	return errors.Join(controlErr, err)
}

// dial connects, and retries until the timeout.
func (e endpoint) dial(timeout time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Timeout: attemptTimeout, KeepAliveConfig: keepAlive}
	for end := time.Now().Add(timeout); ; time.Sleep(attemptPause) {
		conn, err := dialer.Dial(e.network(), string(e))
		if err == nil || time.Now().After(end) {
			return conn, err
		}
	}
}
