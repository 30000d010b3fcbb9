package transport

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"net"
)

// Wire is the network below a [Mesh]: it sends to single "ip:port" addresses, and leaves it to the Mesh to choose among a node's
// addresses. All methods are safe for concurrent use.
type Wire interface {
	// Listener accepts the incoming streams of one protocol. They have the methods PeerName and PeerRun.
	Listener(Proto) net.Listener
	// DialAddr opens a stream. If name is not empty, the certificate at the other end must be that node's.
	DialAddr(ctx context.Context, addr, name string, p Proto) (net.Conn, error)
	// SendTo sends a datagram. It never waits.
	SendTo(addr string, ch Channel, payload []byte) error
	// Receive registers take as the callback for incoming heartbeats and link probes. It returns at once; take must not block.
	Receive(take func([]Datagram))
	// Datagrams is the queue of all other datagrams.
	Datagrams(Channel) <-chan Datagram
	// Close ends listeners, connections and the queue channels.
	Close() error
}

// Sender identifies the daemon process that has sent an encrypted datagram.
type Sender struct {
	Mark uint32 // MarkOf the node's name
	Run  uint64 // chosen at random when the daemon starts; never 0
}

// MarkOf is a short hash of a node's name.
func MarkOf(name string) uint32 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint32(sum[:])
}

// PeerRun returns the Sender.Run of the daemon that has dialled a stream; 0 for any other program.
func PeerRun(c net.Conn) uint64 {
	if r, ok := c.(interface{ PeerRun() uint64 }); ok {
		return r.PeerRun()
	}
	return 0
}
