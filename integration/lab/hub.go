package lab

import (
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"os"
	"sync"
	"syscall"
)

// socketBuffer is how many bytes of frames can wait for a port.
const socketBuffer = 4 << 20

// maxFrame is larger than any frame here, in bytes.
const maxFrame = 66 << 10

// outside is the port of the test itself.
const outside = "outside"

// Segment is one Ethernet segment: a learning switch in this process. Each network card is connected by
// a datagram socket that carries whole frames. Faults happen on the cables, so the cards do not
// notice them. Safe for concurrent use.
type Segment struct {
	name    string
	number  int // in the hardware addresses of its cards
	capture *Capture
	done    sync.WaitGroup

	mu      sync.Mutex // guards what follows; never held while sending
	ports   map[string]*port
	where   map[[6]byte]string // hardware address → port it was last heard on
	blocked map[way]bool
	dropped map[way]uint16 // the TCP port whose packets are lost
	pulled  map[string]bool

	handshakes *Handshakes // nil until a test asks for them
}

// way is one direction between two ports.
type way struct{ from, to string }

// port is one cable's end at the switch.
type port struct {
	name string
	file *os.File // frames in and out
	raw  syscall.RawConn
}

func newSegment(name string, number int, c *Capture) *Segment {
	return &Segment{
		name: name, number: number, capture: c,
		ports: map[string]*port{}, where: map[[6]byte]string{}, blocked: map[way]bool{}, dropped: map[way]uint16{}, pulled: map[string]bool{},
	}
}

// plug connects a new cable and returns the end for the card.
func (s *Segment) plug(name string) (*os.File, error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("connect %s to %s: %w", name, s.name, err)
	}
	for _, fd := range ends {
		syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_SNDBUF, socketBuffer)
		syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_RCVBUF, socketBuffer)
	}
	syscall.SetNonblock(ends[0], true)
	if err := s.attach(name, os.NewFile(uintptr(ends[0]), name)); err != nil {
		syscall.Close(ends[1])
		return nil, err
	}
	return os.NewFile(uintptr(ends[1]), name), nil
}

// attach makes a file a port of the segment until unplug. Each read and write of the file is a whole frame.
func (s *Segment) attach(name string, file *os.File) error {
	raw, err := file.SyscallConn()
	if err != nil {
		file.Close()
		return err
	}
	p := &port{name, file, raw}
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.ports[name]; old != nil {
		file.Close()
		return fmt.Errorf("segment %s already has a port %s", s.name, name)
	}
	s.ports[name] = p
	s.done.Go(func() { s.serve(p) })
	return nil
}

// unplug removes a port, because its card has no power. The faults of its cable remain.
func (s *Segment) unplug(name string) {
	s.mu.Lock()
	p := s.ports[name]
	delete(s.ports, name)
	s.mu.Unlock()
	if p != nil {
		p.file.Close()
	}
}

// close removes all ports and waits for them.
func (s *Segment) close() {
	s.mu.Lock()
	for _, p := range s.ports {
		p.file.Close()
	}
	clear(s.ports)
	s.mu.Unlock()
	s.done.Wait()
}

// serve forwards the frames that arrive at a port until it is closed.
func (s *Segment) serve(p *port) {
	frame := make([]byte, maxFrame)
	for {
		n, err := p.file.Read(frame)
		if err != nil {
			return
		}
		if n < 14 {
			continue
		}
		for _, to := range s.route(p.name, frame[:n]) {
			to.send(frame[:n])
		}
	}
}

// route records at which port the sender is, and returns the ports that get the frame.
func (s *Segment) route(from string, f []byte) (to []*port) {
	dst, src := [6]byte(f[0:6]), [6]byte(f[6:12])
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pulled[from] {
		return nil
	}
	s.capture.frame(f)
	if s.handshakes != nil {
		s.handshakes.see(from, f)
	}
	s.where[src] = from
	only, known := s.where[dst]
	if dst[0]&1 == 1 { // broadcast or multicast
		known = false
	}
	for name, p := range s.ports {
		switch {
		case name == from, s.pulled[name], s.blocked[way{from, name}], hasPort(f, s.dropped[way{from, name}]):
		case known && name != only:
		default:
			to = append(to, p)
		}
	}
	return to
}

// hasPort tells whether a frame is TCP over IPv4, from or to a port. No frame has the port 0.
func hasPort(f []byte, port uint16) bool {
	tcp := tcpHeader(f)
	return port != 0 && tcp != nil && (binary.BigEndian.Uint16(tcp) == port || binary.BigEndian.Uint16(tcp[2:]) == port)
}

// ipHeader is where the packet of a frame begins.
const ipHeader = 14

// tcpHeader returns a frame from its TCP header on, or nil unless it is TCP over IPv4.
func tcpHeader(f []byte) []byte {
	const tcp, shortest = 6, 20 // the protocol's number; the length of either header without options
	if len(f) < ipHeader+shortest || binary.BigEndian.Uint16(f[12:]) != 0x0800 || f[ipHeader+9] != tcp {
		return nil
	}
	begin := ipHeader + 4*int(f[ipHeader]&15)
	if len(f) < begin+shortest {
		return nil
	}
	return f[begin:]
}

// send sends a frame to the card. If the card's buffer is full, the frame is lost, as on a real cable.
func (p *port) send(f []byte) {
	p.raw.Write(func(fd uintptr) bool {
		syscall.Write(int(fd), f)
		return true
	})
}

// pull unplugs the cable of a port, or plugs it in again.
func (s *Segment) pull(name string, out bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pulled[name] = out
}

// block loses all frames from one port to another. The other direction still works.
func (s *Segment) block(from, to string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocked[way{from, to}] = true
}

// DropTCP loses the packets of one TCP port between two nodes, as a firewall does. [Node.Reconnect] ends that.
func (s *Segment) DropTCP(a, b *Node, port uint16) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropped[way{a.Name, b.Name}], s.dropped[way{b.Name, a.Name}] = port, port
}

// reconnect ends all faults of a port, or of all ports with "".
func (s *Segment) reconnect(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ends := func(w way) bool { return name == "" || w.from == name || w.to == name }
	maps.DeleteFunc(s.blocked, func(w way, _ bool) bool { return ends(w) })
	maps.DeleteFunc(s.dropped, func(w way, _ uint16) bool { return ends(w) })
	if name == "" {
		clear(s.pulled)
	} else {
		delete(s.pulled, name)
	}
}

// MAC returns the hardware address of a node's card on the segment.
func (s *Segment) MAC(n *Node) net.HardwareAddr { return s.mac(n.number) }

// mac returns the hardware address of the card of node number node.
func (s *Segment) mac(node int) net.HardwareAddr {
	return net.HardwareAddr{2, 0x77, 0, 0, byte(s.number), byte(firstHost + node)}
}
