package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"
)

// This file dials TLS connections ("streams") to other nodes, and keeps the list of open ones.

// conn is one stream to a node that was verified. It embeds net.Conn and not *tls.Conn, because
// net/http would otherwise try HTTP/2.
type conn struct {
	net.Conn
	peer    string            // the verified name of the other node
	run     uint64            // the random ID of the daemon process that has dialled
	cert    *x509.Certificate // nil on ProtoJoin
	once    sync.Once
	release func() // removes it from its Secure; nil before register
}

// PeerName makes [PeerName] work.
func (c *conn) PeerName() string { return c.peer }

// PeerRun returns the random ID of the daemon process that has dialled the stream.
func (c *conn) PeerRun() uint64 { return c.run }

// runPrefix begins the TLS server name (SNI), which carries the ID of the dialling process.
const runPrefix = "run-"

// Close implements net.Conn; repeated calls are harmless.
func (c *conn) Close() (err error) {
	c.once.Do(func() {
		if c.release != nil {
			c.release()
		}
		err = c.Conn.Close()
	})
	return err
}

// register notes a new connection, so that Close and Reload can close it.
func (s *Secure) register(c *conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isClosed(s.closed) {
		_ = c.Conn.Close()
		return net.ErrClosed
	}
	if c.cert == nil {
		if s.joiners == maxJoiners {
			_ = c.Conn.Close()
			return errJoiners
		}
		s.joiners++
	}
	c.release = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
		if c.cert == nil {
			s.joiners--
		}
	}
	s.conns[c] = struct{}{}
	if c.cert == nil {
		return nil
	}
	s.seen[c.peer] = c.cert.NotAfter
	if sentence := Expiry(c.cert, time.Now()); sentence != "" && !s.warned[sentence] {
		s.warned[sentence] = true
		s.log.Warn("a certificate was accepted although it is outside its validity period", "peer", c.peer, "reason", sentence)
	}
	return nil
}

// maxJoiners is how many streams without a certificate may be open at once. Anybody
// can open one, and they must not use up the daemon's file descriptors.
const maxJoiners = 16

var errJoiners = errors.New("too many unauthenticated connections are open")

// connections returns a copy of the open connections, because closing one changes the map.
func (s *Secure) connections() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// verdict is the first byte that the accepting node sends. In TLS 1.3 the handshake of the dialling node
// ends before its certificate was checked. Without this byte it would see a refusal only later, as a
// reset without a reason.
type verdict byte

// The verdicts.
const (
	accepted verdict = iota
	refusedCluster
	refusedRevoked
	refusedBusy
)

func (v verdict) err() error {
	switch v {
	case accepted:
		return nil
	case refusedCluster:
		return fmt.Errorf("the peer refuses this node: %w", ErrWrongCluster)
	case refusedRevoked:
		return ErrDisowned
	case refusedBusy:
		return errors.New("the peer is not accepting connections of this kind; it may still be starting")
	}
	return fmt.Errorf("the peer sent an unknown response (%d); it may be running an incompatible version", v)
}

func verdictOf(err error) verdict {
	switch {
	case err == nil:
		return accepted
	case errors.Is(err, ErrRevoked):
		return refusedRevoked
	case errors.Is(err, ErrApart):
		return refusedBusy
	}
	return refusedCluster
}

// dialConfig has what is needed to open a stream.
type dialConfig struct {
	creds    *Credentials
	local    netip.Addr
	deadPeer time.Duration
	run      uint64
}

// DialPeer opens a stream like [Secure.DialAddr]. It is for programs that have a node's
// credentials but are not the daemon.
func DialPeer(ctx context.Context, creds Credentials, addr, name string, p Proto) (net.Conn, error) {
	return dial(ctx, dialConfig{&creds, netip.Addr{}, DefaultDeadPeer, 0}, addr, name, p)
}

func dial(ctx context.Context, d dialConfig, addr, name string, p Proto) (*conn, error) {
	c := &conn{}
	cfg := &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{alpn(p)},
		ServerName:         runPrefix + strconv.FormatUint(d.run, 16),
		Certificates:       []tls.Certificate{d.creds.Certificate},
		InsecureSkipVerify: true, // VerifyConnection verifies instead; a node's certificate has no host name, and its dates do not count
		VerifyConnection: func(cs tls.ConnectionState) (err error) {
			c.cert = cs.PeerCertificates[0]
			c.peer, err = d.creds.Verify(c.cert)
			if err == nil && name != "" && c.peer != name {
				err = fmt.Errorf("%w: its name is %s", ErrWrongNode, c.peer)
			}
			return err
		},
	}
	if err := c.open(ctx, d, addr, cfg); err != nil {
		err = markAnswer(err, name, c.cert, d.creds)
		if name == "" {
			return nil, fmt.Errorf("cannot connect to %s (protocol %s): %w", addr, p, err)
		}
		return nil, fmt.Errorf("cannot connect to %s at %s (protocol %s): %w", name, addr, p, err)
	}
	return c, nil
}

// open connects, does the handshake and waits for the verdict. It ends when ctx does.
func (c *conn) open(ctx context.Context, d dialConfig, addr string, cfg *tls.Config) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	dialer := net.Dialer{KeepAliveConfig: keepAlive(d.deadPeer), Control: userTimeout(d.deadPeer)}
	if d.local.IsValid() && !d.local.IsUnspecified() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(d.local, 0))
	}
	raw, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	tc := tls.Client(raw, cfg)
	if err := tc.HandshakeContext(ctx); err != nil {
		raw.Close()
		return err
	}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	defer stop()
	var v [1]byte
	if _, err := tc.Read(v[:]); err != nil {
		raw.Close()
		return fmt.Errorf("no answer after the handshake: %w", cmp.Or(context.Cause(ctx), err))
	}
	if err := verdict(v[0]).err(); err != nil {
		raw.Close()
		return err
	}
	if !stop() {
		return context.Cause(ctx)
	}
	c.Conn = tc
	return nil
}

// dialTimeout is for TCP, TLS and the verdict together; a healthy peer needs milliseconds.
const dialTimeout = 5 * time.Second
