package transport

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/consensus/wake"
)

// This file has the Mesh, which maps node names to addresses. A link is the path to one address of a peer. Heartbeats
// ("beats") go over all links at once, so that the failure of one network loses none.

// Mesh is a Fabric that reaches each peer over several links. It has two goroutines for each link (probe.go); Close ends them.
type Mesh struct {
	wire    Wire
	name    string
	onBeats atomic.Pointer[func([]Datagram)] // the function given to Serve
	changed chan struct{}                    // see [Mesh.Changed]
	ctx     context.Context                  // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu           sync.Mutex       // protects the fields below, and all peers and links; never held while waiting
	own          []string         // this node's addresses
	addrsVersion uint32           // counts the changes of own
	number       uint64           // identifies the last round of probes
	peers        map[string]*peer // by name
	byHash       map[uint32]*peer // by MarkOf the name
}

var _ Fabric = (*Mesh)(nil)

// peer is another node.
type peer struct {
	name         string
	links        []*link // never empty; replaced as a whole, so that a reader needs no lock after it has got the slice
	recorded     string  // the address in raft's configuration
	run          uint64  // random ID of the peer's daemon process; 0 before the first answer
	addrsVersion uint32  // version of the address list that this process has announced
	disowns      bool    // the peer ignores this machine, because another machine has our name

	heard time.Time // see Peer.Heard

	checkingClaim bool                 // an unknown daemon process uses the peer's name; see duplicate.go
	duplicates    map[uint64]duplicate // other machines that use its name, by run
}

// MeshOptions of [OpenMesh].
type MeshOptions struct {
	Name string
	// Own are this node's addresses, at least one. Peers are those of the other nodes, as they were known last.
	Own   []string
	Peers map[string][]string
}

// OpenMesh begins to use a Wire. The caller must call Close at the end, which closes the Wire too.
func OpenMesh(w Wire, o MeshOptions) *Mesh {
	m := &Mesh{
		wire: w, name: o.Name, own: slices.Clone(o.Own), number: rand.Uint64(), changed: make(chan struct{}, 1),
		peers: map[string]*peer{}, byHash: map[uint32]*peer{},
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	w.Receive(m.receive)
	echoes := w.Listener(ProtoProbe)
	m.running.Go(func() { m.serveEchoes(echoes) })
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, addrs := range o.Peers {
		m.addPeer(name, addrs)
	}
	return m
}

// addPeer adds a peer, unless it is known. The caller holds the lock.
func (m *Mesh) addPeer(name string, addrs []string) {
	if name == m.name || m.peers[name] != nil || len(addrs) == 0 {
		return
	}
	p := &peer{name: name, duplicates: map[uint64]duplicate{}}
	m.peers[name], m.byHash[MarkOf(name)] = p, p
	m.readdress(p, addrs)
}

// readdress gives a peer other addresses; the links that stay keep their state. The caller holds the lock.
func (m *Mesh) readdress(p *peer, addrs []string) {
	if slices.Equal(p.addrs(), addrs) {
		return
	}
	var links []*link
	for _, addr := range addrs {
		l := p.linkTo(addr)
		if l == nil {
			l = m.newLink(p, addr)
		}
		links = append(links, l)
	}
	for _, l := range p.links {
		if !slices.Contains(links, l) {
			l.stop()
		}
	}
	p.links = links
	wake.Nudge(m.changed)
}

func (p *peer) addrs() (all []string) {
	for _, l := range p.links {
		all = append(all, l.addr)
	}
	return all
}

// linkTo is the link to an address; nil if there is none.
func (p *peer) linkTo(addr string) *link {
	for _, l := range p.links {
		if l.addr == addr {
			return l
		}
	}
	return nil
}

// linkFrom is the link over which datagrams with this source address come; nil if there is none.
func (p *peer) linkFrom(source string) *link {
	for _, l := range p.links {
		if l.addr == source || l.source == source {
			return l
		}
	}
	return nil
}

// Addr implements Fabric.
func (m *Mesh) Addr() string { return m.Own()[0] }

// Own are this node's addresses.
func (m *Mesh) Own() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.own)
}

// Announce replaces this node's addresses and notifies the peers at once. The Wire must listen on them.
func (m *Mesh) Announce(addrs []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own = slices.Clone(addrs)
	m.addrsVersion++
	for _, p := range m.peers {
		p.probeNow()
	}
	wake.Nudge(m.changed)
}

// Introduce implements Fabric. For a known peer, addr is only a fallback that [Mesh.Dial] tries while the peer is silent.
func (m *Mesh) Introduce(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.addPeer(node, []string{addr})
	if p := m.peers[node]; p != nil {
		p.recorded = addr
	}
}

// Forget drops a node that has left the cluster.
func (m *Mesh) Forget(node string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[node]; p != nil {
		for _, l := range p.links {
			l.stop()
		}
		delete(m.peers, node)
		delete(m.byHash, MarkOf(node))
	}
}

// Peers implements Fabric.
func (m *Mesh) Peers() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.peers))
}

// Peer implements Fabric. This node's own links are always up.
func (m *Mesh) Peer(node string) (out Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node == m.name {
		for _, addr := range m.own {
			out.Links = append(out.Links, Link{Addr: addr, State: LinkUp})
		}
	}
	if p := m.peers[node]; p != nil {
		out.Heard, out.Copy, out.Disowns = p.heard, p.duplicateAddr(), p.disowns
		for _, l := range p.links {
			out.Links = append(out.Links, Link{l.addr, p.state(l), l.heard})
		}
	}
	return out
}

// Changed gets a value when addresses or the state of a link may have changed. It is for one reader.
func (m *Mesh) Changed() <-chan struct{} { return m.changed }

// Send implements Fabric.
func (m *Mesh) Send(node string, ch Channel, payload []byte) error {
	m.mu.Lock()
	var links []*link
	if p := m.peers[node]; p != nil {
		links = p.links
		if ch != ChannelBeat {
			links = p.ranked()[:1]
		}
	}
	m.mu.Unlock()
	if links == nil {
		return fmt.Errorf("cannot send to %s: %w", node, ErrUnknownNode)
	}
	for _, l := range links {
		if err := m.wire.SendTo(l.addr, ch, payload); err != nil {
			return err
		}
	}
	return nil
}

// Datagrams implements Fabric.
func (m *Mesh) Datagrams(ch Channel) <-chan Datagram { return m.wire.Datagrams(ch) }

// Serve implements Fabric, for beats. Those that came before are lost.
func (m *Mesh) Serve(ch Channel, take func([]Datagram)) {
	if ch != ChannelBeat {
		panic(fmt.Sprintf("transport: channel %d is queued", ch))
	}
	m.onBeats.Store(&take)
	<-m.ctx.Done()
}

// receive takes the sealed datagrams that have arrived. It answers the probes, and hands on the beats with their senders' names.
func (m *Mesh) receive(all []Datagram) {
	now := time.Now()
	beats := all[:0]
	for _, d := range all {
		if d.Channel == ChannelProbe {
			m.handleProbe(d, now)
		} else if m.identify(&d, now) {
			beats = append(beats, d)
		}
	}
	if take := m.onBeats.Load(); take != nil && len(beats) > 0 {
		(*take)(beats)
	}
}

// identify sets d.From to the name of a beat's sender. It returns false if the beat must be dropped, because it comes from an
// unknown process at an unknown address, such as a cloned VM.
func (m *Mesh) identify(d *Datagram, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.byHash[d.Sender.Mark]
	if p == nil {
		for _, p := range m.peers {
			if l := p.linkFrom(d.Addr); l != nil { // the first releases do not name themselves, and must be known to be refused
				d.From, p.run, l.heard = p.name, 0, now
			}
		}
		return true
	}
	p.noteReceived(d.Sender, now)
	l := p.linkFrom(d.Addr)
	if d.Sender.Run != p.run && l == nil {
		return false // if it is the member after a restart, its probes will show that
	}
	d.From = p.name
	if l != nil {
		p.countBeat(l, now)
	}
	return true
}

// noteReceived records a datagram with the peer's name, unless a duplicate has sent it. The caller holds the lock.
func (p *peer) noteReceived(from Sender, now time.Time) {
	if _, isCopy := p.duplicates[from.Run]; !isCopy {
		p.heard = now
	}
}

// Close implements Fabric.
func (m *Mesh) Close() error {
	m.mu.Lock()
	m.cancel() // under the lock, so that no goroutine starts after it
	m.mu.Unlock()
	err := m.wire.Close()
	m.running.Wait()
	return err
}

// start runs f until Close at the latest. The caller holds the lock.
func (m *Mesh) start(f func()) {
	if m.ctx.Err() == nil {
		m.running.Go(f)
	}
}

// await waits for a value of c, at most for d and until ctx ends. It says whether one came.
func await(ctx context.Context, c <-chan struct{}, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-c:
		return true
	case <-t.C:
	case <-ctx.Done():
	}
	return false
}

// Listener implements Fabric. It closes the streams of machines that are not the member that they claim to be.
func (m *Mesh) Listener(p Proto) net.Listener { return memberListener{m.wire.Listener(p), m, p} }
