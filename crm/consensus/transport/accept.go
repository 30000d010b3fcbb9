package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file accepts connections from other nodes: it checks who they are and hands them to the listener of their protocol.

// Limits for new connections. Anybody can begin a handshake, also without a certificate, so these
// limits are small.
const (
	handshakeTimeout = 3 * time.Second
	maxHandshakes    = 256 // at the same time; more connections are closed at once
	backlog          = 64  // accepted connections that wait for their listener
)

const alpnPrefix = "systole-"

func alpn(p Proto) string { return alpnPrefix + string(p) }

// listener is the net.Listener of one protocol; Secure.accept feeds it.
type listener struct {
	fabric *Secure
	queue  chan *conn
	done   chan struct{} // closed by Close
}

// Listener implements Wire. It panics if it is called twice for one protocol, because then two callers would share
// its streams.
func (s *Secure) Listener(p Proto) net.Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listeners[p] != nil {
		panic("transport: a second listener for " + string(p))
	}
	l := &listener{s, make(chan *conn, backlog), make(chan struct{})}
	s.listeners[p] = l
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
	case <-l.fabric.closed:
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener; open connections stay.
func (l *listener) Close() error {
	l.fabric.mu.Lock()
	defer l.fabric.mu.Unlock()
	if !isClosed(l.done) {
		close(l.done)
	}
	return nil
}

func (l *listener) Addr() net.Addr { return (*l.fabric.ports.Load())[0].tcp.Addr() }

// accept takes connections until the port is closed.
func (s *Secure) accept(tcp *net.TCPListener) {
	slots := make(chan struct{}, maxHandshakes)
	for {
		raw, err := tcp.AcceptTCP()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // no file descriptor is left, or the connection has ended at once
			s.log.Warn("a connection could not be accepted", "err", err)
			s.pause()
			continue
		}
		select {
		case slots <- struct{}{}:
			s.running.Go(func() {
				defer func() { <-slots }()
				s.handleConn(raw)
			})
		default:
			s.counters.handshakes.Add(1)
			raw.Close()
		}
	}
}

// pause waits a little after an error, so that an error that stays does not use a whole CPU.
func (s *Secure) pause() {
	select {
	case <-time.After(50 * time.Millisecond):
	case <-s.closed:
	}
}

// handleConn does the handshake of one connection and hands it to its listener.
func (s *Secure) handleConn(raw *net.TCPConn) {
	c, l, err := s.handshake(raw)
	if err != nil {
		s.counters.handshakes.Add(1)
		s.log.Debug("handshake refused", "peer", raw.RemoteAddr().String(), "err", err)
		raw.Close()
		return
	}
	if err := s.register(c); err != nil {
		s.log.Debug("connection refused", "peer", raw.RemoteAddr().String(), "err", err)
		return
	}
	select {
	case l.queue <- c:
		if isClosed(l.done) { // checked after the queue, because a listener that was just closed does not read it
			c.Close()
		}
	default:
		s.log.Warn("a connection was closed because the daemon was too busy to accept it", "peer", c.peer)
		c.Close()
	}
}

// handshake verifies the peer and sends it the result. Before that, nobody else may read
// anything that the peer has sent.
func (s *Secure) handshake(raw *net.TCPConn) (*conn, *listener, error) {
	if err := s.prepare(raw); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { raw.Close() })()

	tr := s.trust.Load()
	tc := tls.Server(raw, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return s.configFor(tr, hello)
	}, MinVersion: tls.VersionTLS13})
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, nil, err
	}
	state := tc.ConnectionState()
	proto := Proto(strings.TrimPrefix(state.NegotiatedProtocol, alpnPrefix))
	c := &conn{Conn: tc}
	if run, ok := strings.CutPrefix(state.ServerName, runPrefix); ok {
		c.run, _ = strconv.ParseUint(run, 16, 64) // 0 for anything else
	}
	var refusal error
	if proto != ProtoJoin {
		c.cert = state.PeerCertificates[0] // configFor required one
		c.peer, refusal = tr.Verify(c.cert)
	}
	l, v := s.listenerOf(proto), verdictOf(refusal)
	if v == accepted && l == nil {
		v, refusal = refusedBusy, fmt.Errorf("there is no listener for %s", proto)
	}
	if _, err := tc.Write([]byte{byte(v)}); err != nil {
		return nil, nil, err
	}
	if refusal != nil {
		_ = tc.CloseWrite() // not a reset: the peer might get that before the verdict
		return nil, nil, refusal
	}
	return c, l, nil
}

// prepare gives an accepted socket the same options as a dialled one.
func (s *Secure) prepare(raw *net.TCPConn) error {
	if err := raw.SetKeepAliveConfig(keepAlive(s.deadPeer)); err != nil {
		return err
	}
	sys, err := raw.SyscallConn()
	if err != nil {
		return err
	}
	return userTimeout(s.deadPeer)("", "", sys)
}

// configFor asks every peer for a certificate, except a new node that wants to join and has none
// yet. The function handshake checks the certificate.
func (s *Secure) configFor(tr *trust, hello *tls.ClientHelloInfo) (*tls.Config, error) {
	cfg := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{tr.Certificate},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true, // a resumed session would outlive a revocation
	}
	if slices.Equal(hello.SupportedProtos, []string{alpn(ProtoJoin)}) {
		cfg.ClientAuth = tls.NoClientCert
		cfg.NextProtos = hello.SupportedProtos
		return cfg, nil
	}
	for _, p := range []Proto{ProtoRaft, ProtoRPC, ProtoAPI, ProtoGossip, ProtoProbe} {
		cfg.NextProtos = append(cfg.NextProtos, alpn(p))
	}
	if len(hello.SupportedProtos) == 0 {
		return nil, errors.New("the peer did not specify a protocol")
	}
	return cfg, nil
}

// listenerOf is the open listener of a protocol, nil without one.
func (s *Secure) listenerOf(p Proto) *listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.listeners[p]
	if l == nil || isClosed(l.done) {
		return nil
	}
	return l
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
