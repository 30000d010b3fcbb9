package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// This file opens the node's port, and implements Wire for real nodes: TLS for streams, encrypted datagrams for heartbeats.

// Options of [Open].
type Options struct {
	// Bind is the "ip:port" to listen on, for TCP and UDP. Port 0 means any port that is free for both.
	Bind string
	// Credentials at the start; [Secure.Reload] replaces them.
	Credentials Credentials
	// DeadPeer is how long a peer may fail to acknowledge data before the connection ends; 0 means DefaultDeadPeer.
	DeadPeer time.Duration
	Log      *slog.Logger
}

// DefaultDeadPeer is after how long a connection to a dead peer ends. It is much longer than a few TCP
// retransmissions and much shorter than the timeout of any operation.
const DefaultDeadPeer = 3 * time.Second

// Secure is the daemon's Wire: a TLS 1.3 port and the UDP port with the same number. For each such pair it has a goroutine
// that accepts connections and one that reads datagrams, and it has a short one for each handshake. Close ends them and waits for that.
type Secure struct {
	log      *slog.Logger
	sender   Sender
	deadPeer time.Duration
	ports    atomic.Pointer[[]*port] // the first is that of Options.Bind
	sources  sources
	opening  sync.Mutex // held while the trust's opener is used

	trust       atomic.Pointer[trust]
	counters    counters
	gossip      chan Datagram
	beats       chan Datagram
	onDatagrams atomic.Pointer[func([]Datagram)] // the function given to Receive

	closed  chan struct{}
	running sync.WaitGroup

	mu        sync.Mutex // protects the fields below; held only for short map operations
	listeners map[Proto]*listener
	conns     map[*conn]struct{}
	joiners   int                  // how many of conns have no certificate
	seen      map[string]time.Time // when the certificate of each peer ends
	warned    map[string]bool      // warnings of Expiry that are in the log already
}

// trust is one set of credentials with the keys derived from it.
type trust struct {
	Credentials
	*sealer
	*opener
}

func newTrust(c Credentials, from Sender) *trust {
	return &trust{c, newSealer(c.Keys[0], from), newOpener(c.Keys)}
}

// counters of a Secure, for [Stats].
type counters struct{ sent, received, dropped, refused, handshakes atomic.Uint64 }

// Stats are counts since Open.
type Stats struct {
	Sent             uint64 // datagrams handed to the kernel
	Received         uint64 // datagrams accepted
	Dropped          uint64 // accepted, then lost to a full queue
	Refused          uint64 // not encrypted with a known key, or malformed
	FailedHandshakes uint64
}

// Open begins to listen for other nodes. The caller must call Close at the end.
func Open(o Options) (*Secure, error) {
	if err := o.Credentials.validate(); err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	sender := newSender(o.Credentials.Certificate.Leaf.Subject.CommonName)
	bind, err := netip.ParseAddrPort(o.Bind)
	if err != nil {
		return nil, fmt.Errorf("transport: invalid bind address %q: expected IP:PORT", o.Bind)
	}
	first, err := openPort(bind)
	if err != nil {
		return nil, err
	}
	s := &Secure{
		log: o.Log, sender: sender, deadPeer: cmp.Or(o.DeadPeer, DefaultDeadPeer),
		gossip: make(chan Datagram, gossipQueue), beats: make(chan Datagram, beatQueue),
		closed:    make(chan struct{}),
		listeners: map[Proto]*listener{}, conns: map[*conn]struct{}{},
		seen: map[string]time.Time{}, warned: map[string]bool{},
	}
	s.trust.Store(newTrust(o.Credentials, sender))
	s.ports.Store(&[]*port{first})
	s.serve(first)
	return s, nil
}

// portAttempts limits the search for a port number that is free for both TCP and UDP. Only tests bind to port 0.
const portAttempts = 20

// listenBoth listens on one port number with TCP and UDP.
func listenBoth(bind netip.AddrPort) (*net.TCPListener, *net.UDPConn, error) {
	for attempt := 1; ; attempt++ {
		tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(bind))
		if err != nil {
			return nil, nil, listenError(bind, err)
		}
		port := tcp.Addr().(*net.TCPAddr).AddrPort().Port()
		udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(bind.Addr(), port)))
		if err == nil {
			_ = udp.SetReadBuffer(socketBuffer) // the kernel may allow less
			return tcp, udp, nil
		}
		tcp.Close()
		if bind.Port() != 0 || attempt == portAttempts {
			return nil, nil, listenError(bind, err)
		}
	}
}

// socketBuffer keeps datagrams while the reader is held up: a second of beats from 32 nodes is about 200 KiB.
const socketBuffer = 1 << 20

func listenError(bind netip.AddrPort, err error) error {
	remedy := ""
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		remedy = ": another systoled may be running; stop it, or choose another port in the bind setting"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		remedy = ": this machine does not have this address yet; change the bind setting to one of the machine's addresses"
	case errors.Is(err, syscall.EACCES):
		remedy = ": ports below 1024 need root"
	}
	return fmt.Errorf("cannot listen on %s: %w%s", bind, err, remedy)
}

// Reload replaces the certificate, the CAs and the keys. New connections use the new ones. Open connections
// stay, with two exceptions. Those of removed nodes are closed at once. Those that rely on a CA that was removed are
// closed within one to two minutes, so that a stolen CA key becomes useless; the delay lets
// requests end, and raft's streams do not all break at the same moment.
func (s *Secure) Reload(c Credentials) error {
	if err := c.validate(); err != nil {
		return fmt.Errorf("cannot reload the keys and certificates: %w", err)
	}
	tr := newTrust(c, s.sender)
	s.trust.Store(tr)
	for _, c := range s.connections() {
		if c.cert == nil {
			continue
		}
		_, generation, _ := NodeOf(c.cert) // no error: it was read before
		switch _, err := tr.Verify(c.cert); {
		case tr.revoked(c.peer, generation): // whichever CA has signed it
			s.log.Warn("closed the connection to a removed node", "peer", c.peer, "err", ErrRevoked)
			c.Close()
		case tr.Apart: // this node itself was removed
			c.Close()
		case err != nil:
			time.AfterFunc(staleGrace+rand.N(staleGrace), func() { c.Close() })
		}
	}
	return nil
}

// staleGrace is how long a connection that relies on a removed CA stays open at least; no request takes longer.
const staleGrace = time.Minute

// Addr is where the port of Options.Bind listens.
func (s *Secure) Addr() string { return (*s.ports.Load())[0].bind.String() }

// Stats are the counts since Open.
func (s *Secure) Stats() Stats {
	c := &s.counters
	return Stats{c.sent.Load(), c.received.Load(), c.dropped.Load(), c.refused.Load(), c.handshakes.Load()}
}

// CertificateEnds returns when the certificate of a peer expires. ok is false if the peer has not connected yet.
func (s *Secure) CertificateEnds(peer string) (ends time.Time, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ends, ok = s.seen[peer]
	return ends, ok
}

// DialAddr opens a stream. If name is not empty, the certificate at the other end must be that node's. It returns after
// the other node has accepted this node's certificate. If that node refuses it, the error says why.
func (s *Secure) DialAddr(ctx context.Context, addr, name string, p Proto) (net.Conn, error) {
	if isClosed(s.closed) {
		return nil, fmt.Errorf("cannot connect to %s: %w", addr, net.ErrClosed)
	}
	to, _ := netip.ParseAddrPort(addr) // dial reports a bad address
	from := s.portFor(to.Addr()).bind.Addr()
	if from.IsUnspecified() {
		from = s.Source(to.Addr())
	}
	c, err := dial(ctx, dialConfig{&s.trust.Load().Credentials, from, s.deadPeer, s.sender.Run}, addr, name, p)
	if err != nil {
		return nil, err
	}
	return c, s.register(c)
}

// Close implements Wire.
func (s *Secure) Close() error {
	s.mu.Lock()
	if isClosed(s.closed) {
		s.mu.Unlock()
		return nil
	}
	close(s.closed)
	s.mu.Unlock()
	var err error
	for _, p := range *s.ports.Load() {
		err = errors.Join(err, p.close())
	}
	for _, c := range s.connections() {
		c.Close()
	}
	s.running.Wait()
	close(s.beats)
	close(s.gossip)
	return err
}
