package hangcheck

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/sockdiag"
)

// This file reads a server's stream sockets through sock_diag(7).

// socket is one TCP or Unix stream socket of the server.
type socket struct {
	cookie  uint64 // unique until the next boot
	local   string // a port or a path
	remote  string // HOST:PORT or a path; "" if it is not known
	listens bool
	queue   bool // for a listener: connections wait to be accepted
	dialled bool // it may be a connection to a backend

	// The kernel counts these only for TCP.
	written, received uint64
	turn              turn
	idle              time.Duration // since it last sent data
}

// turn says which end of a connection is expected to send next.
type turn int

const (
	eitherEnd turn = iota // both sent within one tick of the kernel's clock, or it is not known
	thisEnd
	otherEnd
)

type socketTable struct {
	byInode   map[uint32]socket
	own       map[string]bool // the ports and paths at which the server listens
	closed    map[uint64]bool // by cookie, the connections that this machine closed first
	noSockets bool            // the kernel cannot list sockets
}

// readListeners returns all listening sockets of the machine. For TCP this is cheap: the kernel need not scan connections.
func readListeners() socketTable {
	t := socketTable{byInode: map[uint32]socket{}, closed: map[uint64]bool{}}
	tcpErr := sockdiag.TCP(sockdiag.Query{States: sockdiag.Listening}, t.addTCP)
	local, unixErr := sockdiag.Unix(sockdiag.Listening)
	t.addUnix(local)
	t.noSockets = tcpErr != nil || unixErr != nil
	return t
}

// readSockets returns the sockets with some inodes. The kernel leaves out the connections that other servers have
// accepted.
func readSockets(inodes []uint32) socketTable {
	t := readListeners()
	t.own = t.listeners(inodes)
	query := sockdiag.Query{States: sockdiag.Connected, Info: true}
	for _, l := range t.byInode {
		if port, err := strconv.ParseUint(l.local, 10, 16); err == nil && !t.own[l.local] {
			query.NotPorts = append(query.NotPorts, uint16(port))
		}
	}
	held := make(map[uint32]bool, len(inodes))
	for _, inode := range inodes {
		held[inode] = true
	}
	tcpErr := sockdiag.TCP(query, func(s sockdiag.Socket) {
		if held[s.Inode] || s.Inode == 0 && t.own[strconv.Itoa(int(s.Local.Port()))] {
			t.addTCP(s)
		}
	})
	local, unixErr := sockdiag.Unix(sockdiag.Established)
	t.addUnix(local)
	t.noSockets = t.noSockets || tcpErr != nil || unixErr != nil
	return t
}

// addTCP adds a socket to the table, and infers from its counters which end sends next.
func (t socketTable) addTCP(m sockdiag.Socket) {
	s := socket{
		cookie:  m.ID.Cookie(),
		local:   strconv.Itoa(int(m.Local.Port())),
		remote:  m.Remote.String(),
		listens: m.State == netlink.TCP_LISTEN,
		queue:   m.ReceiveQueue > 0,
		dialled: m.State != netlink.TCP_CLOSE_WAIT,
	}
	if m.State == netlink.TCP_FIN_WAIT1 || m.State == netlink.TCP_FIN_WAIT2 || m.State == netlink.TCP_TIME_WAIT {
		t.closed[s.cookie] = true
	}
	if m.Inode == 0 { // no process has it
		return
	}
	s.written = m.Info.Bytes_acked + uint64(m.SendQueue) // this sum grows only when the server's program writes
	s.received = m.Info.Bytes_received
	s.idle = time.Duration(m.Info.Last_data_sent) * time.Millisecond
	switch {
	case m.State == netlink.TCP_SYN_SENT, s.received == 0, m.Info.Last_data_sent < m.Info.Last_data_recv:
		s.turn = otherEnd
	case s.written == 0, m.Info.Last_data_sent > m.Info.Last_data_recv:
		s.turn = thisEnd
	}
	t.byInode[m.Inode] = s
}

func (t socketTable) addUnix(all []sockdiag.UnixSocket) {
	paths := map[uint32]string{}
	for _, s := range all {
		paths[s.Inode] = s.Path
	}
	for _, s := range all {
		t.byInode[s.Inode] = socket{
			cookie: s.Cookie, local: s.Path, remote: paths[s.Peer], listens: s.Listening, queue: s.ReceiveQueue > 0,
			dialled: s.Connected && (s.Peer == 0 || isBackend(paths[s.Peer])),
		}
	}
}

// isBackend reports whether path may be a backend's socket. System services do not count: idle processes stay connected to them.
func isBackend(path string) bool {
	return path != "" && !slices.ContainsFunc([]string{"/systemd/", "/dbus/", "/sss/"}, func(dir string) bool { return strings.Contains(path, dir) })
}

// listeners are the ports and paths at which some of the sockets listen.
func (t socketTable) listeners(inodes []uint32) map[string]bool {
	found := map[string]bool{}
	for _, inode := range inodes {
		if s := t.byInode[inode]; s.listens {
			found[s.local] = true
		}
	}
	return found
}

// at returns the sockets that listen at an address, in the form "socket:[INODE]" of /proc/PID/fd.
func (t socketTable) at(address string) (names []string) {
	local := address[strings.LastIndexByte(address, ':')+1:]
	for inode, s := range t.byInode {
		if s.listens && s.local == local {
			names = append(names, fmt.Sprintf("socket:[%d]", inode))
		}
	}
	return names
}
