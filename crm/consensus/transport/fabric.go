// Package transport is the network between the nodes: streams for raft, node RPC, the API and gossip, and
// datagrams for beats and gossip. Only nodes of the same cluster can connect.
//
// All other packages use the interface [Fabric], which knows nodes by name, and never see certificates, keys or sockets.
// The daemon's Fabric is a [Mesh], which chooses among the links to each peer. Below it is [Secure]: a TLS 1.3 port, where
// both sides show a certificate and the ALPN name selects the protocol, and a UDP port with the same number.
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
	ProtoProbe  Proto = "probe" // only for this package
	ProtoJoin   Proto = "join"  // the only one for peers without a certificate
)

// Channel says what a datagram is for; it is the datagram's first byte.
type Channel byte

// The datagram channels.
const (
	ChannelBeat   Channel = 1
	ChannelGossip Channel = 2
	ChannelProbe  Channel = 3 // only for this package
)

// MaxDatagram is the largest payload of a datagram: the usual MTU of 1500 bytes
// without the headers of IPv6 and UDP and the encryption.
const MaxDatagram = 1400

// Datagram is one received packet. Payload belongs to the receiver.
type Datagram struct {
	// From is the name of the node that sent it. It is "" for gossip, and for a node that nobody has introduced yet.
	// Beats of a cloned machine are dropped.
	From    string
	Addr    string // the "ip:port" that it came from
	Channel Channel
	Sender  Sender // for the Mesh; zero for gossip
	Payload []byte
}

// Fabric connects this node to the others, which it knows by name. All methods are safe for concurrent use.
type Fabric interface {
	// Addr is the "ip:port" of this node's first link, which raft's configuration records.
	Addr() string
	// Introduce says which address raft's configuration records for a node. It never waits.
	Introduce(node, addr string)
	// Peers names the other nodes whose addresses are known, in order.
	Peers() []string
	// Peer describes the links to a node.
	Peer(node string) Peer
	// Listener accepts the incoming streams of one protocol. Call it only once for each.
	Listener(Proto) net.Listener
	// Dial opens a stream to a node over a link that works. The stream ends when that link fails and another works.
	Dial(ctx context.Context, node string, p Proto) (net.Conn, error)
	// Send sends a datagram: a beat over all links at once, gossip over the best one. It may be lost, arrive out of order, or
	// arrive once for each link. Only local problems (too large, closed, unknown node) are errors. Beats are encrypted with the
	// cluster key; memberlist encrypts gossip itself. Send never waits.
	Send(node string, ch Channel, payload []byte) error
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
