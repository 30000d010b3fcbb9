// Package connsync speaks the protocol of the kernel's IPVS sync daemons, for what they do not do themselves: to send a whole
// connection table, and to test whether messages arrive while there is no traffic.
//
// A message without connections is ignored by the kernel. The text after its header makes it a probe, which names its sender, or a
// request for the table.
package connsync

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
	udpHeaderSize                    = 8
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
	// The daemon's own messages, which have connections, need not wake this process.
	onlyTexts := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: udpHeaderSize + countAt},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: 0, Jf: 1},
		{Code: unix.BPF_RET, K: maxMessage},
		{Code: unix.BPF_RET, K: 0},
	}
	program := unix.SockFprog{Len: uint16(len(onlyTexts)), Filter: &onlyTexts[0]}
	if err := unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program); err != nil {
		return err
	}
	if d.Group.Is6() {
		request := &unix.IPv6Mreq{Multiaddr: d.Group.As16(), Interface: uint32(device)}
		return errors.Join(unix.BindToDevice(fd, d.Interface),
			unix.SetsockoptIPv6Mreq(fd, unix.IPPROTO_IPV6, unix.IPV6_JOIN_GROUP, request))
	}
	request := &unix.IPMreqn{Multiaddr: d.Group.As4(), Ifindex: int32(device)}
	return errors.Join(unix.BindToDevice(fd, d.Interface),
		unix.SetsockoptIPMreqn(fd, unix.IPPROTO_IP, unix.IP_ADD_MEMBERSHIP, request))
}

// message returns a sync message with count connections in its body.
func (s *Socket) message(count int, body []byte) []byte {
	m := append(make([]byte, headerSize), body...)
	m[idAt], m[countAt], m[versionAt] = s.id, byte(count), 1
	binary.BigEndian.PutUint16(m[sizeAt:], uint16(len(m)))
	return m
}

func (s *Socket) write(count int, body []byte) error {
	_, err := s.WriteTo(s.message(count, body), net.UDPAddrFromAddrPort(s.Group))
	return err
}

// Send repeats a probe until the socket is closed.
func (s *Socket) Send(sender string) {
	// Other errors are ignored: they affect the sync daemon's messages too, and the receiver reports the missing probes.
	for !errors.Is(s.write(0, []byte(sender)), net.ErrClosed) {
		time.Sleep(sendEvery)
	}
}

// Receives reports whether a probe arrives from one of the senders, with an ID that the daemon accepts.
func (s *Socket) Receives(senders ...string) bool {
	_ = s.SetReadDeadline(time.Now().Add(Within)) // if this fails, the read fails too
	return s.await(senders...)
}

// await reports whether a message without connections arrives with one of the texts.
func (s *Socket) await(texts ...string) bool {
	for m := make([]byte, 512); ; {
		n, _, err := s.ReadFrom(m)
		if err != nil {
			return false
		}
		isText := n > headerSize && m[countAt] == 0 && (s.id == 0 || s.id == m[idAt])
		if isText && slices.Contains(texts, string(m[headerSize:n])) {
			return true
		}
	}
}
