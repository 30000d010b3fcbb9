// Package loopback reserves ports for tests whose server binds its address later, or more than once.
package loopback

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"testing"
)

// These ports are below the ephemeral range, from which any outgoing connection may take one.
const (
	firstPort = 20000
	ports     = 10000
)

// Reserve returns an address of 127.0.0.1 that is free for TCP and UDP. No other test gets it until this one ends.
func Reserve(t testing.TB) netip.AddrPort {
	t.Helper()
	for range 100 {
		addr := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(firstPort+rand.IntN(ports)))
		// An abstract socket is a lock for all processes and users of the network namespace.
		lock, err := net.Listen("unix", "@systole-test-"+addr.String())
		if err != nil {
			continue
		}
		t.Cleanup(func() { lock.Close() })
		if !inUse(addr) {
			return addr
		}
	}
	t.Fatal("no port of 127.0.0.1 is free")
	return netip.AddrPort{}
}

// inUse does not bind the port to find out: a child that another test forks at that moment would keep it bound until its exec.
func inUse(addr netip.AddrPort) bool {
	suffix := fmt.Appendf(nil, ":%04X ", addr.Port())
	for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
		sockets, _ := os.ReadFile("/proc/net/" + table) // without the table, there are no such sockets
		if bytes.Contains(sockets, suffix) {
			return true
		}
	}
	return false
}
