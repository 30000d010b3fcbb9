package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"
)

// This file opens streams over the best link, and closes those of a link that has failed.

// nextLinkAfter is how long Dial waits for one link before it tries the next one too (RFC 8305, section 5).
const nextLinkAfter = 250 * time.Millisecond

// streamPreference has the states of links, from the best for a stream to the worst.
var streamPreference = []LinkState{LinkUp, LinkUnknown, LinkNoUDP, LinkSmallOnly, LinkNoTCP, LinkDown}

// ranked returns a peer's links, the best first. The caller holds the lock.
func (p *peer) ranked() []*link {
	return slices.SortedStableFunc(slices.Values(p.links), func(a, b *link) int {
		return slices.Index(streamPreference, p.state(a)) - slices.Index(streamPreference, p.state(b))
	})
}

// Dial implements Fabric. For a silent peer, it also tries the address in raft's configuration, and adopts it on success.
func (m *Mesh) Dial(ctx context.Context, node string, proto Proto) (net.Conn, error) {
	addrs, recorded := m.dialAddrs(node)
	if len(addrs) == 0 {
		return nil, fmt.Errorf("cannot connect to %s: %w", node, ErrUnknownNode)
	}
	c, addr, err := m.dialFirst(ctx, addrs, node, proto)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[node]
	if p == nil {
		return c, nil
	}
	if addr == recorded && p.linkTo(addr) == nil && p.vacant() {
		m.readdress(p, []string{addr})
	}
	if first := p.linkTo(addrs[0]); first != nil && first.addr != addr && p.state(first) == LinkUp {
		first.redial() // the best link lost the race: test whether a firewall blocks new connections on it
	}
	l := p.linkTo(addr)
	if l == nil {
		return c, nil
	}
	s := &stream{Conn: c}
	l.streams[s] = true
	s.release = sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(l.streams, s)
	})
	return s, nil
}

// dialAddrs returns the addresses to try for a node, in order. recorded is set if the last one is the fallback from raft's
// configuration.
func (m *Mesh) dialAddrs(node string) (addrs []string, recorded string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node == m.name {
		return slices.Clone(m.own), ""
	}
	p := m.peers[node]
	if p == nil {
		return nil, ""
	}
	for _, l := range p.ranked() {
		addrs = append(addrs, l.addr)
	}
	if p.recorded != "" && p.linkTo(p.recorded) == nil && p.vacant() {
		return append(addrs, p.recorded), p.recorded
	}
	return addrs, ""
}

// dialFirst dials one address after the other without waiting long for any, and returns the first stream that is opened.
func (m *Mesh) dialFirst(ctx context.Context, addrs []string, node string, proto Proto) (winner net.Conn, addr string, err error) {
	type outcome struct {
		c    net.Conn
		addr string
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan outcome)
	var errs []error
	for pending := 0; pending > 0 || len(addrs) > 0; {
		var next <-chan time.Time
		if len(addrs) > 0 {
			go func(addr string) {
				c, err := m.wire.DialAddr(ctx, addr, node, proto)
				outcomes <- outcome{c, addr, err}
			}(addrs[0])
			addrs, pending, next = addrs[1:], pending+1, time.After(nextLinkAfter)
		}
		select {
		case <-next:
		case o := <-outcomes:
			pending--
			switch {
			case o.err != nil:
				errs = append(errs, o.err)
			case winner != nil:
				o.c.Close()
			default:
				winner, addr = o.c, o.addr
			}
			if winner != nil || errors.Is(o.err, ErrDisowned) {
				addrs = nil
				cancel()
			}
		}
	}
	if winner != nil {
		return winner, addr, nil
	}
	return nil, "", errors.Join(errs...)
}

// stream is a dialled connection that is registered with its link, so that it can be closed when the link fails.
type stream struct {
	net.Conn
	release func()
}

// PeerName makes [PeerName] work.
func (s *stream) PeerName() string { return PeerName(s.Conn) }

// Close implements net.Conn.
func (s *stream) Close() error {
	s.release()
	return s.Conn.Close()
}

// closeStreams closes the streams of a link, so that their users dial again. The caller holds the lock.
func (m *Mesh) closeStreams(l *link) {
	for s := range l.streams {
		m.start(func() { s.Conn.Close() }) // TLS may block while it sends close_notify
	}
	clear(l.streams)
}
