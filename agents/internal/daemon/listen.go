package daemon

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/internal/web"
)

// This file finds out from /proc which process listens where, so that no other server can answer a check.

// Listens returns an error if a process that does not belong to master's server listens at a "tcp" or "unix" address. It returns
// nil if nothing listens there, or if the address is on another machine.
func Listens(ctx context.Context, master proc.Process, network, addr string) error {
	var sockets []string
	if network == "unix" {
		sockets = unixListeners(ctx, addr)
	} else {
		for _, local := range web.Local(ctx, addr) {
			sockets = append(sockets, socketsFor(tcpListeners(), local)...)
		}
	}
	held := proc.Files(master.PID)
	sockets = slices.DeleteFunc(sockets, func(s string) bool { return slices.Contains(held, s) })
	if len(sockets) == 0 || len(held) == 0 { // no foreign socket, or the master has just exited
		return nil
	}
	others := slices.DeleteFunc(proc.SocketOwners(sockets), func(p proc.Process) bool { return p.Session == master.PID })
	if len(others) == 0 {
		return nil // only old workers from before a reload
	}
	return retry.Final(TakenError{others[0], addr})
}

// ListenAddresses returns the TCP addresses at which a process listens, sorted.
func ListenAddresses(pid int) (addrs []netip.AddrPort) {
	files := proc.Files(pid)
	for _, l := range tcpListeners() {
		if slices.Contains(files, l.name) {
			addrs = append(addrs, l.addr)
		}
	}
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	return addrs
}

// CanListen returns an error if master certainly could not open a TCP port at a reload. The host "" means all addresses.
func CanListen(master int, host, port string) error {
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil
	}
	ip, _ := netip.ParseAddr(host)
	if host != "" && !ip.IsValid() { // a name
		return nil
	}
	files := proc.Files(master)
	for _, l := range tcpListeners() {
		bound := l.addr.Addr()
		wildcard := bound.Is4() == ip.Is4() && (bound.IsUnspecified() || ip.IsUnspecified())
		overlaps := l.addr.Port() == uint16(number) && (host == "" || bound == ip || wildcard)
		if overlaps && len(files) > 0 && !slices.Contains(files, l.name) {
			return fmt.Errorf("cannot listen on port %s: it is in use by %s", port, strings.Join(Listeners(l.addr.Port()), ", "))
		}
	}
	// Binding a throwaway UDP socket shows whether this node has the address.
	trial, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
	if err == nil {
		trial.Close()
	}
	if errors.Is(err, unix.EADDRNOTAVAIL) {
		return fmt.Errorf("cannot listen on %s: this node does not have that address", host)
	}
	return nil
}

// Listeners names the programs that listen on a TCP port, at any address.
func Listeners(port uint16) (names []string) {
	var sockets []string
	for _, l := range tcpListeners() {
		if l.addr.Port() == port {
			sockets = append(sockets, l.name)
		}
	}
	for _, p := range proc.SocketOwners(sockets) {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// TakenError names the process that listens at an address in a server's place.
type TakenError struct {
	By   proc.Process
	Addr string
}

func (e TakenError) Error() string {
	return fmt.Sprintf("another server, %s, is listening on %s; stop and disable that server, or correct the address", proc.Describe(e.By), e.Addr)
}

// listener is a listening TCP socket. name is "socket:[INODE]", as in /proc/PID/fd.
type listener struct {
	addr netip.AddrPort
	name string
}

// tcpListeners reads /proc rather than sock_diag, so that it also works on a kernel without tcp_diag.
func tcpListeners() (all []listener) {
	for _, table := range []string{"/proc/self/net/tcp", "/proc/self/net/tcp6"} {
		if f, err := os.Open(table); err == nil {
			all = append(all, parseTCP(f)...)
			f.Close()
		}
	}
	return all
}

// parseTCP reads a table of proc_net(5). Listening sockets come first, so the connections of a busy server are not read.
func parseTCP(table io.Reader) (all []listener) {
	const address, state, inode, listening = 1, 3, 9, "0A"
	lines := bufio.NewScanner(table)
	lines.Scan() // skip the heading
	for lines.Scan() {
		f := strings.Fields(lines.Text())
		if len(f) <= inode || f[state] != listening {
			break
		}
		host, port, _ := strings.Cut(f[address], ":")
		words, _ := hex.DecodeString(host)
		var raw []byte
		for ; len(words) >= 4; words = words[4:] {
			raw = binary.NativeEndian.AppendUint32(raw, binary.BigEndian.Uint32(words))
		}
		number, err := strconv.ParseUint(port, 16, 16)
		if ip, ok := netip.AddrFromSlice(raw); ok && err == nil {
			all = append(all, listener{netip.AddrPortFrom(ip.Unmap(), uint16(number)), "socket:[" + f[inode] + "]"})
		}
	}
	return all
}

// socketsFor returns the listeners that may get a connection to an address. An exact match beats a wildcard.
func socketsFor(all []listener, to netip.AddrPort) (names []string) {
	preferred := []netip.Addr{to.Addr(), netip.IPv4Unspecified(), netip.IPv6Unspecified()}
	if to.Addr().Is6() {
		preferred = slices.Delete(preferred, 1, 2)
	}
	for _, ip := range preferred {
		for _, l := range all {
			if l.addr == netip.AddrPortFrom(ip, to.Port()) {
				names = append(names, l.name)
			}
		}
		if names != nil {
			break
		}
	}
	return names
}

// unixListeners returns the sockets that may get a connection to path. /proc still lists a socket under its path after the file
// was replaced. If several are listed, it therefore connects, and returns the sockets of the process that answers.
func unixListeners(ctx context.Context, path string) []string {
	table, _ := os.ReadFile("/proc/self/net/unix")
	names := parseUnix(string(table), func(bound string) bool { return samePath(bound, path) })
	if len(names) < 2 {
		return names
	}
	held := proc.Files(peer(ctx, path))
	return slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(held, name) })
}

// parseUnix finds listening sockets by their path in the table of proc_net(5).
func parseUnix(table string, chosen func(path string) bool) (names []string) {
	const flags, inode, path, listening = 3, 6, 7, "00010000"
	for line := range strings.Lines(table) {
		if f := strings.Fields(line); len(f) > path && f[flags] == listening && chosen(strings.Join(f[path:], " ")) {
			names = append(names, "socket:["+f[inode]+"]")
		}
	}
	return names
}

// peer connects to a Unix socket, and returns the PID of the process that created the listener, or 0 on failure.
func peer(ctx context.Context, path string) (pid int) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return 0
	}
	defer conn.Close()
	if raw, err := conn.(*net.UnixConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
				pid = int(cred.Pid)
			}
		})
	}
	return pid
}
