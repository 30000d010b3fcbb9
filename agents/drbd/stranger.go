package drbd

import (
	"context"
	"strings"

	"golang.org/x/sys/unix"
)

// This file keeps a stranger (a machine without the mirror's shared secret) from ending the replication. When a machine
// fails to authenticate, DRBD goes to the state StandAlone, and no longer waits for the real peer. A split brain and an
// administrator's "drbdadm disconnect" lead to the same state, and must last. Only the kernel's log tells them apart.

// reconnectAfterStranger offers a new connection if a failed authentication has ended the last one.
// It reports whether it has.
func (m mirror) reconnectAfterStranger(ctx context.Context, s State) bool {
	if isStandAlone := s.Alone; !isStandAlone || !authenticationFailed(m.cfg.KernelLog(), m.name) {
		return false
	}
	m.cfg.Log.Warn("a machine without the mirror's secret was refused; waiting for the peer again",
		"rsc", m.op.Resource)
	return m.adm(ctx, "connect", m.name) == nil
}

// authenticationFailed reports whether a resource's latest connection has failed to authenticate.
// The log is oldest first, so the last line that matches decides.
func authenticationFailed(kernelLog, resource string) (failed bool) {
	for line := range strings.Lines(kernelLog) {
		// DRBD 8 writes "drbd r0: ...", and DRBD 9 "drbd r0 PEER: ...".
		isOurs := strings.Contains(line, "drbd "+resource+":") || strings.Contains(line, "drbd "+resource+" ")
		switch {
		case !isOurs:
		case strings.HasSuffix(strings.TrimSpace(line), "Authentication of peer failed"):
			failed = true
		case strings.Contains(line, "conn( StandAlone ->"): // a new connection has been offered since
			failed = false
		}
	}
	return failed
}

// kernelLog returns the newest messages of the kernel, or "" if they cannot be read.
func kernelLog() string {
	text := make([]byte, 256<<10)
	n, _ := unix.Klogctl(unix.SYSLOG_ACTION_READ_ALL, text)
	return string(text[:max(n, 0)])
}
