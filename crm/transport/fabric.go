// Package transport is the network between the nodes: streams for raft, node RPC, the API and gossip, and
// datagrams for beats and gossip. Only nodes of the same cluster can connect.
//
// All other packages use the interface [Fabric] and never see certificates, keys or sockets. The daemon's
// Fabric is [Secure]: one TLS 1.3 port, where both sides show a certificate and the ALPN name selects the
// protocol, and one UDP port with the same number. The simulation has a Fabric in memory.
package transport

import (
	"context"
	"net"
)

// Proto is the protocol of a stream. On the wire it is the ALPN name, with
// the prefix "systole-".
type Proto string

// The stream protocols.
const (
	ProtoRaft   Proto = "raft"
	ProtoRPC    Proto = "rpc"
	ProtoAPI    Proto = "api"
	ProtoGossip Proto = "gossip"
	ProtoJoin   Proto = "join" // the only one for peers without a certificate
)

// Channel says what a datagram is for; it is the datagram's first byte.
type Channel byte

// The datagram channels.
const (
	ChannelBeat   Channel = 1
	ChannelGossip Channel = 2
)

// MaxDatagram is the largest payload of a datagram: the usual MTU of 1500 bytes
// without the headers of IPv6 and UDP and the encryption.
const MaxDatagram = 1400

// Datagram is one received packet. Payload belongs to the receiver.
type Datagram struct {
	From    string // "ip:port" of the sender's fabric
	Payload []byte
}

// Fabric connects this node to the others. All methods are safe for concurrent
// use. Addresses are "ip:port" of a peer's fabric.
type Fabric interface {
	// Addr is this node's own address as others dial it.
	Addr() string
	// Listener accepts the incoming streams of one protocol. Call it only once for each.
	Listener(Proto) net.Listener
	// Dial opens a stream. If name is not empty, the peer's certificate must be for
	// the node of that name.
	Dial(ctx context.Context, addr, name string, p Proto) (net.Conn, error)
	// Send sends a datagram. It may be lost or arrive out of order. Only local problems (too
	// large, closed) are errors. Beats are encrypted with the cluster key; memberlist encrypts
	// gossip itself.
	Send(addr string, ch Channel, payload []byte) error
	// Datagrams is the queue of received datagrams. When it is full, the oldest is dropped.
	Datagrams(Channel) <-chan Datagram
	// Serve calls take with the datagrams of the channel that have arrived, instead of queueing them. The goroutine that
	// has read them makes the call, so no other goroutine must wake up. The slice is valid only during the call.
	// take must not wait for anything. Serve returns after Close. Call it only once for each channel.
	Serve(ch Channel, take func([]Datagram))
	// Close ends listeners, connections and the queue channels.
	Close() error
}

// PeerName returns the verified name of the node at the other end of a stream, or "" if
// it has not shown a certificate (ProtoJoin).
func PeerName(c net.Conn) string {
	if n, ok := c.(interface{ PeerName() string }); ok {
		return n.PeerName()
	}
	return ""
}
