package transport

import (
	"errors"
	"fmt"
	"math/bits"
	"net"
	"net/netip"
	"slices"
)

// This file keeps the sockets of a Secure. Usually there is one pair, for all addresses of the machine.

// port is a TCP and a UDP socket with the same address.
type port struct {
	bind netip.AddrPort
	tcp  *net.TCPListener
	udp  *udpSocket
}

func openPort(bind netip.AddrPort) (*port, error) {
	tcp, udp, err := listenBoth(bind)
	if err != nil {
		return nil, err
	}
	socket, err := newUDPSocket(udp)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("transport: %w", err), tcp.Close(), udp.Close())
	}
	return &port{netip.AddrPortFrom(bind.Addr(), tcp.Addr().(*net.TCPAddr).AddrPort().Port()), tcp, socket}, nil
}

func (p *port) close() error { return errors.Join(p.tcp.Close(), p.udp.Close()) }

// Covers reports whether a listener gets what is sent to an address.
func Covers(listener, addr netip.AddrPort) bool {
	return listener.IsValid() && listener.Port() == addr.Port() && (listener.Addr().IsUnspecified() || listener.Addr().Unmap() == addr.Addr().Unmap())
}

// serve begins to use a port.
func (s *Secure) serve(p *port) {
	s.running.Go(func() { s.accept(p.tcp) })
	s.running.Go(func() { s.receive(p.udp) })
}

// ListenAlso sets the addresses to listen on in addition to Options.Bind, and closes those of earlier calls that are not among
// them. If one address fails, it still opens the others.
func (s *Secure) ListenAlso(addrs []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isClosed(s.closed) {
		return net.ErrClosed
	}
	before := *s.ports.Load()
	after := []*port{before[0]}
	var errs []error
	for _, text := range addrs {
		addr, err := netip.ParseAddrPort(text)
		if err != nil || Covers(before[0].bind, addr) {
			errs = append(errs, err)
		} else if i := slices.IndexFunc(before, func(p *port) bool { return p.bind == addr }); i >= 0 {
			after = append(after, before[i])
		} else if p, err := openPort(addr); err != nil {
			errs = append(errs, err)
		} else {
			after = append(after, p)
			s.serve(p)
		}
	}
	s.ports.Store(&after)
	for _, p := range before {
		if !slices.Contains(after, p) {
			errs = append(errs, p.close())
		}
	}
	return errors.Join(errs...)
}

// portFor returns the port from which to send to an address: the wildcard port, or else the one with the longest common prefix.
func (s *Secure) portFor(to netip.Addr) *port {
	ports := *s.ports.Load()
	if len(ports) == 1 || ports[0].bind.Addr().IsUnspecified() {
		return ports[0]
	}
	return slices.MaxFunc(ports, func(a, b *port) int { return commonBits(a.bind.Addr(), to) - commonBits(b.bind.Addr(), to) })
}

// commonBits is the length of the prefix that two addresses share; -1 if they are of different families.
func commonBits(a, b netip.Addr) (n int) {
	if a.Unmap().Is4() != b.Unmap().Is4() {
		return -1
	}
	x, y := a.As16(), b.As16()
	for i := range x {
		n += bits.LeadingZeros8(x[i] ^ y[i])
		if x[i] != y[i] {
			break
		}
	}
	return n
}
