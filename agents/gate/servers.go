package gate

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file tests the servers that the node needs. If one is unreachable, the gate closes: the node ignores new clients.

// With these values, the gate closes at most 2.6 s after a server became unreachable.
const (
	testEvery      = 500 * time.Millisecond
	connectTimeout = 700 * time.Millisecond
	// maxFailures is the number of failures in a row that close the gate.
	maxFailures = 3
)

// serverState counts the failed connections to one server.
type serverState struct {
	server   netip.AddrPort
	failures int // in a row
}

type serverStates []serverState

// accumulate returns the new round, with the earlier failures added for each server that has failed again.
func (states serverStates) accumulate(round serverStates) serverStates {
	for i, now := range round {
		for _, before := range states {
			if before.server == now.server && now.failures > 0 {
				round[i].failures = before.failures + 1
			}
		}
	}
	return round
}

// closeReason returns why the gate must be closed, or "" if all servers count as reachable.
func (states serverStates) closeReason() string {
	var lost []string
	for _, p := range states {
		if p.failures >= maxFailures {
			lost = append(lost, p.server.String())
		}
	}
	if lost == nil {
		return ""
	}
	return "it cannot connect to " + strings.Join(lost, ", ")
}

func testAll(ctx context.Context, servers []netip.AddrPort) serverStates {
	round := make(serverStates, len(servers))
	var all sync.WaitGroup
	for i, server := range servers {
		round[i].server = server
		all.Go(func() {
			if !reachable(ctx, server) {
				round[i].failures = 1
			}
		})
	}
	all.Wait()
	return round
}

// reachable reports whether a server accepts a TCP handshake. It sends a reset in place of the last packet, so the
// server's program never sees the connection, and logs nothing.
func reachable(ctx context.Context, server netip.AddrPort) bool {
	dialer := net.Dialer{Timeout: connectTimeout, KeepAlive: -1}
	dialer.Control = func(_, _ string, s syscall.RawConn) (err error) {
		controlErr := s.Control(func(fd uintptr) {
			err = errors.Join(
				unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0),
				unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}))
		})
		return errors.Join(controlErr, err)
	}
	conn, err := dialer.DialContext(ctx, "tcp", server.String())
	if err == nil {
		conn.Close()
	}
	return err == nil
}
