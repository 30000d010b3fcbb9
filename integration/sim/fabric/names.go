package fabric

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"systole/crm/consensus/transport"
)

// This file makes a Node a transport.Fabric with one link to each peer: a name has the address at which it was first attached.

// Introduce implements transport.Fabric.
func (n *Node) Introduce(node, addr string) {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	if n.net.homes[node] == "" {
		n.net.homes[node] = addr
	}
}

// Peers implements transport.Fabric.
func (n *Node) Peers() []string {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.net.homes)), func(name string) bool { return name == n.name })
}

// Peer implements transport.Fabric.
func (n *Node) Peer(node string) transport.Peer {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	addr := n.net.homes[node]
	if addr == "" {
		return transport.Peer{}
	}
	p := transport.Peer{Links: []transport.Link{{Addr: addr, State: n.linkState(addr)}}}
	if p.Links[0].State == transport.LinkUp {
		p.Heard = time.Now()
	}
	return p
}

// linkState is up if a probe by datagram would be answered. The caller holds the lock.
func (n *Node) linkState(addr string) transport.LinkState {
	passes := func(from, to string) bool { return n.net.open(from, to) && n.net.spared(from, to, 1, datagrams|large) }
	if n.net.nodes[addr] != nil && !n.net.faults.NoUDP && passes(n.addr, addr) && passes(addr, n.addr) {
		return transport.LinkUp
	}
	return transport.LinkUnknown
}

// Dial implements transport.Fabric.
func (n *Node) Dial(ctx context.Context, node string, p transport.Proto) (net.Conn, error) {
	if addr := n.Peer(node).Addr(); addr != "" {
		return n.DialAddr(ctx, addr, node, p)
	}
	return nil, fmt.Errorf("dial %s: %w", node, transport.ErrUnknownNode)
}

// Send implements transport.Fabric.
func (n *Node) Send(node string, ch transport.Channel, payload []byte) error {
	if addr := n.Peer(node).Addr(); addr != "" {
		return n.SendTo(addr, ch, payload)
	}
	return fmt.Errorf("send to %s: %w", node, transport.ErrUnknownNode)
}

// nameAt is the name that is at home at an address, or "". The caller holds the lock.
func (n *Network) nameAt(addr string) string {
	for name, home := range n.homes {
		if home == addr {
			return name
		}
	}
	return ""
}
