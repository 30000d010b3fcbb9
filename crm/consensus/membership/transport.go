package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"systole/crm/consensus/transport"
)

// fabricTransport lets memberlist use the daemon's Fabric as its network (memberlist.NodeAwareTransport). It copies what it
// sends, because memberlist reuses its buffers. It never blocks a sender because a peer has stopped reading.
type fabricTransport struct {
	fabric   transport.Fabric
	listener net.Listener
	packets  chan *memberlist.Packet
	streams  chan net.Conn
	ctx      context.Context // for connections that are being opened; Shutdown cancels it
	stop     context.CancelFunc
	running  sync.WaitGroup
}

var _ memberlist.NodeAwareTransport = (*fabricTransport)(nil)

// newFabricTransport returns a transport that delivers nothing until listen is called.
func newFabricTransport(f transport.Fabric) (*fabricTransport, error) {
	if _, err := netip.ParseAddrPort(f.Addr()); err != nil {
		return nil, fmt.Errorf("invalid cluster address %q: expected IP:PORT", f.Addr())
	}
	ctx, stop := context.WithCancel(context.Background())
	return &fabricTransport{
		fabric: f, listener: f.Listener(transport.ProtoGossip),
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
		ctx: ctx, stop: stop,
	}, nil
}

// listen starts two goroutines, pumpPackets and pumpStreams; Shutdown ends them.
func (c *fabricTransport) listen() {
	c.running.Go(c.pumpPackets)
	c.running.Go(c.pumpStreams)
}

func (c *fabricTransport) pumpPackets() {
	queue := c.fabric.Datagrams(transport.ChannelGossip)
	for {
		select {
		case d, ok := <-queue:
			if !ok {
				return
			}
			from, err := netip.ParseAddrPort(d.Addr)
			if err != nil {
				continue // a Fabric always gives ip:port; anything else is not from a node
			}
			p := &memberlist.Packet{Buf: d.Payload, From: net.UDPAddrFromAddrPort(from), Timestamp: time.Now()}
			select {
			case c.packets <- p:
			case <-c.ctx.Done():
				return
			}
		case <-c.ctx.Done():
			return
		}
	}
}

func (c *fabricTransport) pumpStreams() {
	for {
		conn, err := c.listener.Accept()
		if err != nil {
			return
		}
		select {
		case c.streams <- conn:
		case <-c.ctx.Done():
			conn.Close()
			return
		}
	}
}

// FinalAdvertiseAddr implements memberlist.Transport: the address is that of the Fabric.
func (c *fabricTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	a := netip.MustParseAddrPort(c.fabric.Addr()) // checked by newFabricTransport
	return a.Addr().AsSlice(), int(a.Port()), nil
}

func (c *fabricTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	return c.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress implements memberlist.NodeAwareTransport. What goes to an unknown node is lost.
func (c *fabricTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	err := c.fabric.Send(c.nameOf(a), transport.ChannelGossip, slices.Clone(b))
	if errors.Is(err, transport.ErrUnknownNode) {
		err = nil
	}
	return time.Now(), err
}

// nameOf is the node that memberlist means. The Fabric chooses the link, so the address counts only where memberlist gives no name.
func (c *fabricTransport) nameOf(a memberlist.Address) string {
	if a.Name != "" {
		return a.Name
	}
	for _, name := range c.fabric.Peers() {
		if slices.ContainsFunc(c.fabric.Peer(name).Links, func(l transport.Link) bool { return l.Addr == a.Addr }) {
			return name
		}
	}
	return ""
}

func (c *fabricTransport) PacketCh() <-chan *memberlist.Packet { return c.packets }

func (c *fabricTransport) StreamCh() <-chan net.Conn { return c.streams }

func (c *fabricTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return c.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

func (c *fabricTransport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	return c.fabric.Dial(ctx, c.nameOf(a), transport.ProtoGossip)
}

// Shutdown implements memberlist.Transport; it returns when both goroutines have ended.
func (c *fabricTransport) Shutdown() error {
	c.stop()
	c.listener.Close()
	c.running.Wait()
	return nil
}
