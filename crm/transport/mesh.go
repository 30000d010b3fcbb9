package transport

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
)

// Mesh is the daemon's Fabric: it knows the addresses of the other nodes.
type Mesh struct {
	*Secure
	name string

	mu    sync.Mutex
	peers map[string]string
}

// NewMesh makes the Fabric of the named node.
func NewMesh(s *Secure, name string) *Mesh {
	return &Mesh{Secure: s, name: name, peers: map[string]string{}}
}

// Introduce implements Fabric.
func (m *Mesh) Introduce(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node != m.name && addr != "" {
		m.peers[node] = addr
	}
}

// Peers implements Fabric.
func (m *Mesh) Peers() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.peers))
}

// Peer implements Fabric.
func (m *Mesh) Peer(node string) Peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	if addr, ok := m.peers[node]; ok {
		return Peer{Links: []Link{{Addr: addr, State: LinkUnknown}}}
	}
	if node == m.name {
		return Peer{Links: []Link{{Addr: m.Addr(), State: LinkUp}}}
	}
	return Peer{}
}

// Dial implements Fabric.
func (m *Mesh) Dial(ctx context.Context, node string, p Proto) (net.Conn, error) {
	if addr := m.Peer(node).Addr(); addr != "" {
		return m.DialAddr(ctx, addr, node, p)
	}
	return nil, fmt.Errorf("dial %s: %w", node, ErrUnknownNode)
}

// Send implements Fabric.
func (m *Mesh) Send(node string, ch Channel, payload []byte) error {
	if addr := m.Peer(node).Addr(); addr != "" {
		return m.SendTo(addr, ch, payload)
	}
	return fmt.Errorf("send to %s: %w", node, ErrUnknownNode)
}

// Serve implements Fabric.
func (m *Mesh) Serve(ch Channel, take func([]Datagram)) {
	m.Secure.Serve(ch, func(all []Datagram) {
		m.mu.Lock()
		for i := range all {
			for name, addr := range m.peers {
				if addr == all[i].Addr {
					all[i].From = name
				}
			}
		}
		m.mu.Unlock()
		take(all)
	})
}
