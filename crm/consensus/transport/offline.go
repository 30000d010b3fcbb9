package transport

import (
	"context"
	"fmt"
	"net"
)

// Offline is the Fabric of a node whose daemon is stopped: it has an address and sends nothing. Commands
// that repair or restore the store of a stopped node need it.
type Offline string

var _ Fabric = Offline("")

func (o Offline) Addr() string { return string(o) }

// Introduce implements Fabric and does nothing.
func (o Offline) Introduce(_, _ string) {}

// Peers implements Fabric; there are none.
func (o Offline) Peers() []string { return nil }

// Peer implements Fabric; there is none.
func (o Offline) Peer(string) Peer { return Peer{} }

// Listener implements Fabric; it is closed from the start.
func (o Offline) Listener(Proto) net.Listener { return offlineListener{o} }

// Dial implements Fabric and fails.
func (o Offline) Dial(_ context.Context, node string, _ Proto) (net.Conn, error) {
	return nil, fmt.Errorf("cannot connect to %s, because the local daemon is stopped: %w", node, net.ErrClosed)
}

// Send implements Fabric and fails.
func (o Offline) Send(node string, _ Channel, _ []byte) error {
	return fmt.Errorf("cannot send to %s, because the local daemon is stopped: %w", node, net.ErrClosed)
}

// Datagrams implements Fabric; the channel is closed.
func (o Offline) Datagrams(Channel) <-chan Datagram {
	c := make(chan Datagram)
	close(c)
	return c
}

// Serve implements Fabric; nothing comes.
func (o Offline) Serve(Channel, func([]Datagram)) {}

func (o Offline) Close() error { return nil }

type offlineListener struct{ o Offline }

func (offlineListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (offlineListener) Close() error              { return nil }
func (l offlineListener) Addr() net.Addr          { return offlineAddr(l.o) }

type offlineAddr string

func (offlineAddr) Network() string  { return "tcp" }
func (a offlineAddr) String() string { return string(a) }
