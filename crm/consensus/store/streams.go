package store

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/transport"
)

// This file opens and accepts raft's streams. Each begins with a prelude of the node that opens it: version, purpose, the
// length of its DC lease, and the raft id that it wants to talk to. The accepting node needs the length for
// its promises (promise.go). It refuses the stream if its own raft id is another one: raft itself never checks who
// answers at an address, and would count the vote of a node that has lost its store (rule V5).
const (
	preludeVersion byte = 1
	purposeRaft    byte = 'r'
	purposeRelease byte = 'l'
	preludeHead         = 11 // bytes before the id; the last one is the id's length
)

// preludeTime is how long the other node may take to send its prelude.
const preludeTime = 5 * time.Second

// streams lets raft use the Fabric (raft.StreamLayer).
type streams struct {
	fabric         transport.Fabric
	self           raft.ServerID
	in             net.Listener
	timing         lease.Timing
	log            *slog.Logger
	release        func(net.Conn)                    // serves purposeRelease
	persistPromise func(promise time.Duration) error // see longestPromise.persist
	ready          chan net.Conn

	mu   sync.Mutex
	open map[net.Conn]streamPeer // raft's transport closes only those that are idle and that it has dialled
	done chan struct{}
	once sync.Once
	wg   sync.WaitGroup
}

// streamPeer is the other end of an accepted stream; empty before its prelude has come.
type streamPeer struct {
	node  string
	lease time.Duration // length of its DC lease
}

func newStreams(f transport.Fabric, self raft.ServerID, t lease.Timing, log *slog.Logger) *streams {
	return &streams{
		fabric: f, self: self, in: f.Listener(transport.ProtoRaft), timing: t, log: log,
		persistPromise: func(time.Duration) error { return nil },
		ready:          make(chan net.Conn), open: make(map[net.Conn]streamPeer), done: make(chan struct{}),
	}
}

// serve accepts streams until Close.
func (s *streams) serve() {
	for {
		c, err := s.in.Accept()
		if err != nil {
			return // the fabric was closed
		}
		if _, err := s.track(c, func(c net.Conn) { s.wg.Go(func() { s.dispatch(c) }) }); err != nil {
			return
		}
	}
}

func (s *streams) dispatch(c net.Conn) {
	purpose, err := s.readPrelude(c)
	switch {
	case err != nil:
		s.log.Warn("raft stream refused", "peer", transport.PeerName(c), "err", err)
	case purpose == purposeRelease:
		s.release(c)
	default:
		select {
		case s.ready <- c:
			return
		case <-s.done:
		}
	}
	c.Close()
}

func (s *streams) readPrelude(c net.Conn) (purpose byte, err error) {
	c.SetReadDeadline(time.Now().Add(preludeTime))
	defer c.SetReadDeadline(time.Time{})
	var b [preludeHead]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return 0, err
	}
	if b[0] != preludeVersion || b[1] != purposeRaft && b[1] != purposeRelease {
		return 0, fmt.Errorf("this node does not support the store protocol %d/%d: upgrade the older node", b[0], b[1])
	}
	id := make([]byte, b[10])
	if _, err := io.ReadFull(c, id); err != nil {
		return 0, err
	}
	if string(id) != string(s.self) {
		return 0, fmt.Errorf("the peer expected the member ID %q, but this node's store was recreated and now has the ID %q; remove the old member from the cluster", id, s.self)
	}
	peerLease := time.Duration(binary.BigEndian.Uint64(b[2:]))
	if peerLease <= 0 || peerLease > lease.LongestDCLease() {
		return 0, fmt.Errorf("the peer uses a DC lease of %v, which is outside the range allowed by detect-within", peerLease)
	}
	if err := s.persistPromise(lease.PromiseFor(peerLease)); err != nil {
		return 0, fmt.Errorf("cannot record the DC lease (%v) on disk: %w", peerLease, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, open := s.open[c]; open {
		s.open[c] = streamPeer{transport.PeerName(c), peerLease}
	}
	return b[1], nil
}

// leaseOf is the length of a node's DC lease, as announced on its open streams; 0 without a stream.
func (s *streams) leaseOf(node string) (longest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.open {
		if d.node == node {
			longest = max(longest, d.lease)
		}
	}
	return longest
}

// target joins a server's id and its address into the address that raft's transport dials.
func target(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(string(id) + "@" + plainAddress(addr))
}

// dial opens a stream to a target and says what it is for.
func (s *streams) dial(ctx context.Context, to raft.ServerAddress, purpose byte) (net.Conn, error) {
	id, addr, _ := strings.Cut(string(to), "@")
	node := nodeOf(raft.ServerID(id))
	s.fabric.Introduce(node, addr)
	c, err := s.fabric.Dial(ctx, node, transport.ProtoRaft)
	if err != nil {
		return nil, err
	}
	prelude := binary.BigEndian.AppendUint64([]byte{preludeVersion, purpose}, uint64(s.timing.DCLease))
	prelude = append(append(prelude, byte(len(id))), id...)
	if deadline, ok := ctx.Deadline(); ok {
		c.SetWriteDeadline(deadline)
	}
	if _, err := c.Write(prelude); err != nil {
		c.Close()
		return nil, err
	}
	c.SetWriteDeadline(time.Time{})
	return c, nil
}

// Dial implements raft.StreamLayer.
func (s *streams) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		select {
		case <-s.done:
			cancel()
		case <-stop:
		}
	}()
	c, err := s.dial(ctx, a, purposeRaft)
	if err != nil {
		return nil, err
	}
	return s.track(c, func(net.Conn) {})
}

// track registers a stream so that Close can end it, and calls begin under the lock. After Close, it closes the stream instead.
func (s *streams) track(c net.Conn, begin func(net.Conn)) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isDone(s.done) {
		c.Close()
		return nil, net.ErrClosed
	}
	c = &tracked{Conn: c, of: s}
	s.open[c] = streamPeer{}
	begin(c)
	return c, nil
}

// Accept implements raft.StreamLayer.
func (s *streams) Accept() (net.Conn, error) {
	select {
	case c := <-s.ready:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	}
}

// Close implements raft.StreamLayer. It ends all streams.
func (s *streams) Close() error {
	s.once.Do(func() {
		close(s.done)
		s.in.Close()
		s.mu.Lock()
		open := s.open
		s.open = nil
		s.mu.Unlock()
		for c := range open {
			c.Close()
		}
		s.wg.Wait()
	})
	return nil
}

// Addr implements raft.StreamLayer.
func (s *streams) Addr() net.Addr { return fabricAddr(s.fabric.Addr()) }

type fabricAddr string

func (a fabricAddr) Network() string { return "fabric" }
func (a fabricAddr) String() string  { return string(a) }

// tracked is a stream that removes itself from streams.open when it is closed.
type tracked struct {
	net.Conn
	of *streams
}

func (a *tracked) Close() error {
	a.of.mu.Lock()
	delete(a.of.open, net.Conn(a))
	a.of.mu.Unlock()
	return a.Conn.Close()
}

// PeerName is the verified name of the other end.
func (a *tracked) PeerName() string { return transport.PeerName(a.Conn) }

func isDone(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
