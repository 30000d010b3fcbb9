// Package syncprobe tests whether IPVS sync messages get from one director to another, even while there is no traffic.
// A probe is a sync message without connections, which the kernel ignores. The sender's name follows its header.
package syncprobe

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
)

const (
	// Within is how long a receiver waits for probes.
	Within    = 2 * time.Second
	sendEvery = 100 * time.Millisecond
)

// These are the field offsets and the size of a sync message's header, version 1 (ip_vs_sync.c).
const (
	idAt, sizeAt, countAt, versionAt = 1, 2, 4, 5
	headerSize                       = 8
)

// Daemons returns the sync daemons that run on this machine. It does not load IPVS.
func Daemons() ([]table.Daemon, error) {
	if _, err := os.Stat("/proc/thread-self/net/ip_vs"); err != nil {
		return nil, nil
	}
	h, err := kernel.Open()
	if err != nil {
		return nil, err
	}
	defer h.Close()
	return h.Daemons()
}

// Socket shares the multicast group of a sync daemon.
type Socket struct {
	net.PacketConn
	Group netip.AddrPort
	id    byte
}

// Open joins the daemon's multicast group. The daemon still receives all its messages.
func Open(d table.Daemon) (*Socket, error) {
	link, err := netlink.LinkByName(d.Interface)
	if err != nil {
		return nil, err
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		failure := c.Control(func(fd uintptr) { err = join(int(fd), d, link.Attrs().Index) })
		return errors.Join(failure, err)
	}}
	s, network := &Socket{Group: netip.AddrPortFrom(d.Group, d.Port), id: byte(d.ID)}, "udp4"
	if d.Group.Is6() {
		network = "udp6"
	}
	s.PacketConn, err = config.ListenPacket(context.Background(), network, s.Group.String())
	return s, err
}

func join(fd int, d table.Daemon, device int) error {
	if d.Group.Is6() {
		request := &unix.IPv6Mreq{Multiaddr: d.Group.As16(), Interface: uint32(device)}
		return errors.Join(unix.BindToDevice(fd, d.Interface),
			unix.SetsockoptIPv6Mreq(fd, unix.IPPROTO_IPV6, unix.IPV6_JOIN_GROUP, request))
	}
	request := &unix.IPMreqn{Multiaddr: d.Group.As4(), Ifindex: int32(device)}
	return errors.Join(unix.BindToDevice(fd, d.Interface),
		unix.SetsockoptIPMreqn(fd, unix.IPPROTO_IP, unix.IP_ADD_MEMBERSHIP, request))
}

// Send repeats a probe until the socket is closed.
func (s *Socket) Send(sender string) {
	probe := append(make([]byte, headerSize), sender...)
	probe[idAt], probe[versionAt] = s.id, 1
	binary.BigEndian.PutUint16(probe[sizeAt:], uint16(len(probe)))
	for ; ; time.Sleep(sendEvery) {
		// Other errors are ignored: they affect the sync daemon's messages too, and the receiver reports the missing probes.
		if _, err := s.WriteTo(probe, net.UDPAddrFromAddrPort(s.Group)); errors.Is(err, net.ErrClosed) {
			return
		}
	}
}

// Receives reports whether a probe arrives from one of the senders, with an ID that the daemon accepts.
func (s *Socket) Receives(senders ...string) bool {
	_ = s.SetReadDeadline(time.Now().Add(Within)) // if this fails, the read fails too
	for m := make([]byte, 512); ; {
		n, _, err := s.ReadFrom(m)
		if err != nil {
			return false
		}
		isProbe := n > headerSize && m[countAt] == 0 && (s.id == 0 || s.id == m[idAt])
		if isProbe && slices.Contains(senders, string(m[headerSize:n])) {
			return true
		}
	}
}
