package vrrp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// This file has both ends of the Unix socket between the agent and the speaker, its VRRP process. The agent sends one
// request, and gets the status as JSON, at once and after each change. A speaker outlives an upgrade of the daemon, so
// fields may be added but never changed.

type request struct{ Claim bool }

const (
	// claimTimeout ends the claim of a daemon that hangs. A start needs a few seconds at most.
	claimTimeout = 10 * time.Second
	// writeTimeout keeps a caller that does not read from holding up advertisements.
	writeTimeout = 100 * time.Millisecond
)

// socketOf returns the path of the speaker's socket for an address. For all but its first address, that is a symlink.
func socketOf(dir string, ip netip.Addr) string {
	return filepath.Join(dir, "vrrp-"+ip.String()+".sock")
}

// caller is the speaker's end of a connection.
type caller struct {
	conn     net.Conn
	claims   bool // the caller is about to add an address, so the speaker must become master
	lastSent status
}

// accept sends each caller on the channel twice: once when its request arrives, and again when its connection ends.
func accept(l net.Listener) <-chan *caller {
	calls := make(chan *caller)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return // the monitor gets no answer
			}
			go func() {
				defer conn.Close()
				var r request
				if json.NewDecoder(conn).Decode(&r) != nil {
					return
				}
				if r.Claim {
					conn.SetReadDeadline(time.Now().Add(claimTimeout))
				}
				c := &caller{conn: conn, claims: r.Claim}
				calls <- c
				_, _ = io.Copy(io.Discard, conn)
				calls <- c
			}()
		}
	}()
	return calls
}

func (c *caller) sendStatus(s status) {
	if s == c.lastSent {
		return
	}
	c.lastSent = s
	c.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	if json.NewEncoder(c.conn).Encode(s) != nil {
		c.conn.Close()
	}
}

// errNoSpeaker means that no process listens.
var errNoSpeaker = errors.New("the VRRP process is not running")

// clientConn is the agent's end of a connection.
type clientConn struct {
	*net.UnixConn
	answers *json.Decoder
}

// dial connects to a speaker. It succeeds even if the speaker hangs.
func dial(path string) (*clientConn, error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path})
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ECONNREFUSED) {
		return nil, errNoSpeaker
	}
	if err != nil {
		return nil, err
	}
	return &clientConn{conn, json.NewDecoder(conn)}, nil
}

// call sends a request, and returns the first answer. Unless it fails, the caller must close the connection.
func call(ctx context.Context, path string, r request) (*clientConn, status, error) {
	l, err := dial(path)
	if err != nil {
		return nil, status{}, err
	}
	_ = json.NewEncoder(l).Encode(r) // if that fails, there is no answer
	s, err := l.next(ctx)
	if err != nil {
		l.Close()
	}
	return l, s, err
}

func (l *clientConn) next(ctx context.Context) (s status, err error) {
	stopWatching := context.AfterFunc(ctx, func() { l.SetReadDeadline(time.Now()) })
	defer stopWatching()
	if l.answers.Decode(&s) != nil {
		return s, errors.New("the VRRP process is not responding")
	}
	return s, nil
}

// pid returns the speaker's PID.
func (l *clientConn) pid() (int, error) {
	raw, err := l.SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *unix.Ucred
	controlErr := raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err = errors.Join(controlErr, err); err != nil {
		return 0, err
	}
	return int(peer.Pid), nil
}

// Claim makes this node the VRRP master for an address that is about to be added. After release is called, the node stays master
// only as long as it has the address. release is nil if no VRRP runs here for the address. dir is [Config.Dir].
func Claim(ctx context.Context, dir string, ip netip.Addr) (release func(), err error) {
	path := socketOf(dir, ip)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	l, s, err := call(ctx, path, request{Claim: true})
	if err != nil {
		return nil, fmt.Errorf("cannot claim %v through %s: %w; restart the vrrp resource", ip, path, err)
	}
	if !s.State.holds() {
		l.Close()
		return nil, fmt.Errorf("this node cannot take %v, because it is not the VRRP master: %s", ip, s.Why)
	}
	return func() { l.Close() }, nil
}

// Speaks reports whether this machine may have a speaker for an address.
func Speaks(dir string, ip netip.Addr) bool {
	l, err := dial(socketOf(dir, ip))
	if err == nil {
		l.Close()
	}
	return !errors.Is(err, errNoSpeaker)
}
