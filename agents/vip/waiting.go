package vip

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"systole/agents/internal/frame"
)

// This file collects the packets that arrive for a virtual IP during a planned move, so that successor.go can pass them
// on to the next owner. Otherwise a visitor (a client that is trying to connect) would wait until it repeats its SYN,
// which it does after 1, 3, 7, 15 and 31 s.
//
// A [collector] is a packet socket with a BPF filter, and its receive buffer is the queue. It is opened by the
// address's stop, or earlier by [Waiting.Collect]. In that case it is "unclaimed" until the stop takes it over.

const (
	// maxCollectors bounds the addresses that are collected for at once,
	// because every packet of the device passes their filters.
	maxCollectors = 16
	// maxCollected is the size of a socket's buffer, which is the queue. It has room for about 10,000 packets.
	maxCollected = 8 << 20
	// virtioHeader is the size of the header before each frame,
	// which names the checksums and the segmentation that are still to be done.
	virtioHeader = 10
)

// Waiting has the collectors of a node, with the visitors that wait in them.
// The zero value is ready, and safe for concurrent use.
type Waiting struct {
	mu        sync.Mutex
	unclaimed map[netip.Addr]*collector // those that no stop has taken over
	open      []*collector              // all, whether claimed or not
}

// Collect begins to collect the visitors of an address on this machine. Call it when new connections are being held
// back ahead of the address's stop. The collector is closed after longestMove, unless somebody has taken it over.
func (w *Waiting) Collect(ip netip.Addr) {
	p, isHere, _ := config{ip: ip}.locate()
	if !isHere {
		return
	}
	c := w.claim(ip, p)
	if c == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unclaimed == nil {
		w.unclaimed = map[netip.Addr]*collector{}
	}
	w.unclaimed[ip] = c
	c.expiry = time.AfterFunc(longestMove, func() { w.release(w.takeUnclaimed(ip)) })
}

// takeUnclaimed returns the collector that Collect has opened, or nil. The caller must release it.
func (w *Waiting) takeUnclaimed(ip netip.Addr) *collector {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.unclaimed[ip]
	if c != nil {
		c.expiry.Stop()
		delete(w.unclaimed, ip)
	}
	return c
}

// claim takes over the unclaimed collector of an address, or opens a new one. The caller must release it.
// It returns nil if there can be none.
func (w *Waiting) claim(ip netip.Addr, p attachPoint) *collector {
	if c := w.takeUnclaimed(ip); c != nil {
		return c
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.open) >= maxCollectors || !p.ethernet() {
		return nil
	}
	c, err := openCollector(ip, p)
	if err != nil {
		return nil // the clients repeat their packets
	}
	w.open = append(w.open, c)
	return c
}

// release closes a collector, which may be nil.
func (w *Waiting) release(c *collector) {
	if c == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open = slices.DeleteFunc(w.open, func(other *collector) bool { return other == c })
	go c.close() // closing a packet socket is slow
}

// HasVisitors reports whether a visitor still waits for the next owner of an address.
func (w *Waiting) HasVisitors() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.open, func(c *collector) bool {
		nextPacketSize, _ := unix.IoctlGetInt(c.fd, unix.SIOCINQ) // 0 for an empty queue, and after an error
		// Packets that have been read may still wait to be passed on, until the collector is released.
		return nextPacketSize > 0 || c.wasRead.Load()
	})
}

// collector is a packet socket that queues what is sent to one address.
type collector struct {
	*socket
	ip      netip.Addr
	layout  layout
	expiry  *time.Timer // while it is unclaimed
	wasRead atomic.Bool // packets have been taken from the queue
}

// layout has the offsets in an Ethernet frame with TCP, and without IP options.
type layout struct {
	etherType  uint32 // the value that marks the IP version
	protocolAt uint32
	addressAt  uint32 // the destination; the source is just before it
	tcpAt      uint32
}

var (
	layout4 = layout{etherType: unix.ETH_P_IP, protocolAt: 23, addressAt: 30, tcpAt: 34}
	layout6 = layout{etherType: frame.TypeIPv6, protocolAt: 20, addressAt: 38, tcpAt: 54}
)

func layoutOf(ip netip.Addr) layout {
	if ip.Is6() {
		return layout6
	}
	return layout4
}

const (
	sourceMACAt, etherTypeAt    = 6, 12    // offsets in the Ethernet header
	portAt, sequenceAt, flagsAt = 2, 4, 13 // offsets in the TCP header; the port is the destination's
	flagSYN, flagACK            = 0x02, 0x10
)

// openCollector opens a collector that queues only attempts to connect, because this machine still serves the rest.
func openCollector(ip netip.Addr, p attachPoint) (*collector, error) {
	s, err := openSocket(p, 0) // with protocol 0 it receives nothing until it is bound, after its filter is set
	if err != nil {
		return nil, err
	}
	c := &collector{socket: s, ip: ip, layout: layoutOf(ip)}
	// This fails in a container, which then keeps the usual size.
	_ = unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, maxCollected)
	everyProtocol := &unix.SockaddrLinklayer{Protocol: unix.ETH_P_ALL << 8, Ifindex: s.index} // in network byte order
	if err := errors.Join(
		c.setFilter(c.forAddress(), c.opensConnection()),
		unix.SetsockoptInt(s.fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1),
		unix.Bind(s.fd, everyProtocol),
	); err != nil {
		go s.close()
		return nil, err
	}
	return c, nil
}

// collectAll adds the packets of open connections, and datagrams. Call it once this machine no longer handles them.
func (c *collector) collectAll() { _ = c.setFilter(c.forAddress()) } // the old filter stays after an error

// require is the part of a filter that drops a packet unless load yields value. If they are equal, the jump skips the
// instruction "return 0", which is what drops a packet.
func require(value uint32, load ...bpf.Instruction) []bpf.Instruction {
	return append(load, bpf.JumpIf{Val: value, SkipTrue: 1}, bpf.RetConstant{})
}

// forAddress is the part of a filter that requires a packet to be for this machine's MAC address and the virtual IP.
func (c *collector) forAddress() []bpf.Instruction {
	program := slices.Concat(
		require(unix.PACKET_HOST, bpf.LoadExtension{Num: bpf.ExtType}),
		require(c.layout.etherType, bpf.LoadAbsolute{Off: etherTypeAt, Size: 2}))
	at := c.layout.addressAt
	for word := range slices.Chunk(c.ip.AsSlice(), 4) {
		program = append(program, require(binary.BigEndian.Uint32(word), bpf.LoadAbsolute{Off: at, Size: 4})...)
		at += 4
	}
	return program
}

// opensConnection is the part of a filter that requires a TCP SYN without ACK.
func (c *collector) opensConnection() []bpf.Instruction {
	flags := bpf.LoadAbsolute{Off: c.layout.tcpAt + flagsAt, Size: 1}
	return slices.Concat(
		require(unix.IPPROTO_TCP, bpf.LoadAbsolute{Off: c.layout.protocolAt, Size: 1}),
		require(flagSYN, flags, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: flagSYN | flagACK}))
}

// maxFrame has room for a frame that the kernel has merged from several.
const maxFrame = 1 << 17

// setFilter makes the socket accept the packets that pass all parts.
func (c *collector) setFilter(parts ...[]bpf.Instruction) error {
	raw, err := bpf.Assemble(append(slices.Concat(parts...), bpf.RetConstant{Val: maxFrame}))
	if err != nil {
		return err
	}
	var code []unix.SockFilter
	for _, i := range raw {
		code = append(code, unix.SockFilter{Code: i.Op, Jt: i.Jt, Jf: i.Jf, K: i.K})
	}
	program := &unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	return unix.SetsockoptSockFprog(c.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, program)
}

// notAnAttempt is the key in takeQueued's result for the frames that open no TCP connection.
const notAnAttempt uint16 = 0

// takeQueued empties the queue, and groups the frames by the TCP port to which they connect. It waits for a moment for
// those that clients have sent before they heard of the next owner.
//
// It leaves out the repetitions of a SYN. IPVS may take one for a new connection, and give that to another server.
func (c *collector) takeQueued() map[uint16][][]byte {
	byPort, buf := map[uint16][][]byte{}, make([]byte, maxFrame)
	seen := map[attempt]bool{}
	end := time.Now().Add(probeTimeout)
	for size := 0; size < 2*maxCollected; { // the bound ends the loop under a flood
		packet, _ := c.receive(end, buf)
		if packet == nil {
			break
		}
		c.wasRead.Store(true)
		size += len(packet)
		a, opens := attemptIn(packet, c.ip) // unless it opens a connection, its port is notAnAttempt
		if opens && seen[a] {
			continue
		}
		seen[a] = true
		byPort[a.port] = append(byPort[a.port], slices.Clone(packet))
	}
	return byPort
}

// attempt is a client's attempt to connect, which is the same in each repetition of its SYN.
type attempt struct {
	client   netip.AddrPort
	port     uint16
	sequence uint32
}

// attemptIn reports whether a collected frame opens a TCP connection to an address.
func attemptIn(collected []byte, ip netip.Addr) (attempt, bool) {
	l, addressSize := layoutOf(ip), uint32(ip.BitLen()/8)
	if len(collected) <= int(virtioHeader+l.tcpAt+flagsAt) {
		return attempt{}, false
	}
	b := collected[virtioHeader:]
	source, _ := netip.AddrFromSlice(b[l.addressAt-addressSize : l.addressAt])
	target, _ := netip.AddrFromSlice(b[l.addressAt : l.addressAt+addressSize])
	tcp := b[l.tcpAt:]
	isTCP := uint32(binary.BigEndian.Uint16(b[etherTypeAt:])) == l.etherType && b[l.protocolAt] == unix.IPPROTO_TCP
	isSYNWithoutACK := tcp[flagsAt]&(flagSYN|flagACK) == flagSYN
	if !isTCP || target != ip || !isSYNWithoutACK {
		return attempt{}, false
	}
	return attempt{
		client:   netip.AddrPortFrom(source, binary.BigEndian.Uint16(tcp)),
		port:     binary.BigEndian.Uint16(tcp[portAt:]),
		sequence: binary.BigEndian.Uint32(tcp[sequenceAt:]),
	}, true
}

// resend sends collected frames to another machine, as a router would: only their MAC addresses change.
func (s *socket) resend(frames [][]byte, from, to net.HardwareAddr) {
	const burst = 64 // fewer than a socket's send buffer and a NIC's ring have room for
	for i, b := range frames {
		copy(b[virtioHeader:], to)
		copy(b[virtioHeader+sourceMACAt:], from)
		_ = s.send(b) // the client repeats what is lost
		if i%burst == burst-1 {
			time.Sleep(time.Millisecond)
		}
	}
}
