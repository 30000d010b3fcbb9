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

	"systole/agents/nofollow"
)

// endpoint is the path of a Unix socket, or ADDRESS:PORT.
type endpoint string

const (
	// A new attempt finds a moved address sooner than the kernel's own retries, whose pauses double.
	attemptTimeout = time.Second
	attemptPause   = 100 * time.Millisecond
)

// keepAlive detects a dead server, but outlasts a pause that the cluster rides out. A new owner answers with a reset.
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
		_ = nofollow.Remove(string(e)) // the next listener reports it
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
	refused := socket.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) })
	return errors.Join(refused, err)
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
