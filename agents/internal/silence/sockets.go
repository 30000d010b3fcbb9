package silence

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// This file reads the machine's stream sockets through sock_diag(7).

type socket struct {
	cookie  uint64 // unique until the next boot
	local   string // a port or a path
	remote  string // HOST:PORT or a path; "" if it is not known
	listens bool
	queue   bool // of a listener: connections wait to be accepted
	dialled bool // it may lead to another server

	// The kernel counts these only for TCP.
	written, received uint64
	turn              turn
	idle              time.Duration // since it last sent data
}

// turn says which end of a connection is to speak next.
type turn int

const (
	eitherEnd turn = iota // both spoke within one tick of the kernel's clock, or it is not known
	thisEnd
	otherEnd
)

type socketTable struct {
	byInode map[uint32]socket
	closed  map[uint64]bool
	blind   bool
}

func readSockets() socketTable {
	t := socketTable{byInode: map[uint32]socket{}, closed: map[uint64]bool{}}
	failed := func(err error) bool { return err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) }
	v4, tcpErr := netlink.SocketDiagTCPInfo(unix.AF_INET)
	v6, _ := netlink.SocketDiagTCPInfo(unix.AF_INET6) // IPv6 may be turned off
	local, unixErr := unixSockets()
	t.blind = failed(tcpErr) || failed(unixErr)
	for _, entry := range slices.Concat(v4, v6) {
		t.addTCP(entry.InetDiagMsg, entry.TCPInfo)
	}
	t.addUnix(local)
	return t
}

func cookie(halves [2]uint32) uint64 { return uint64(halves[1])<<32 | uint64(halves[0]) }

func (t socketTable) addTCP(m *netlink.Socket, info *netlink.TCPInfo) {
	s := socket{
		cookie:  cookie(m.ID.Cookie),
		local:   strconv.Itoa(int(m.ID.SourcePort)),
		remote:  net.JoinHostPort(m.ID.Destination.String(), strconv.Itoa(int(m.ID.DestinationPort))),
		listens: m.State == netlink.TCP_LISTEN,
		queue:   m.RQueue > 0,
		dialled: m.State != netlink.TCP_CLOSE_WAIT,
	}
	if m.State == netlink.TCP_FIN_WAIT1 || m.State == netlink.TCP_FIN_WAIT2 || m.State == netlink.TCP_TIME_WAIT {
		t.closed[s.cookie] = true
	}
	if info == nil {
		return
	}
	s.written = info.Bytes_acked + uint64(m.WQueue) // this sum stands still while only the kernel sends
	s.received = info.Bytes_received
	s.idle = time.Duration(info.Last_data_sent) * time.Millisecond
	switch {
	case m.State == netlink.TCP_SYN_SENT, s.received == 0, info.Last_data_sent < info.Last_data_recv:
		s.turn = otherEnd
	case s.written == 0, info.Last_data_sent > info.Last_data_recv:
		s.turn = thisEnd
	}
	t.byInode[m.INode] = s
}

func (t socketTable) addUnix(all []unixSocket) {
	paths := map[uint32]string{}
	for _, s := range all {
		paths[s.inode] = s.local
	}
	for _, s := range all {
		s.remote = paths[s.peer]
		s.dialled = s.connected && (s.peer == 0 || isBackend(s.remote))
		t.byInode[s.inode] = s.socket
	}
}

// isBackend leaves out socket pairs, and the system's services, to which idle processes stay connected.
func isBackend(path string) bool {
	return path != "" && !slices.ContainsFunc([]string{"/systemd/", "/dbus/", "/sss/"}, func(dir string) bool { return strings.Contains(path, dir) })
}

// listeners are the ports and paths at which some processes listen.
func (t socketTable) listeners(held holdings) map[string]bool {
	found := map[string]bool{}
	for _, inodes := range held {
		for _, inode := range inodes {
			if s := t.byInode[inode]; s.listens {
				found[s.local] = true
			}
		}
	}
	return found
}

func (t socketTable) listensAt(inodes []uint32, address string) bool {
	local := address[strings.LastIndexByte(address, ':')+1:]
	return slices.ContainsFunc(inodes, func(inode uint32) bool { return t.byInode[inode].listens && t.byInode[inode].local == local })
}
