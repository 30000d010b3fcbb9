package transport

import (
	"context"
	"maps"
	"net"
	"slices"
	"time"

	"systole/crm/consensus/wake"
)

// This file handles a machine that uses a member's name from an unknown address. It may be that member with new
// addresses, or a duplicate such as a cloned VM, which must be ignored. A run is the random ID of one daemon process.

const (
	// claimWait is how long the known addresses get to answer when another machine claims their name.
	claimWait = time.Second
	// vacantAfter is how long the known addresses must have been silent. A member that only pauses keeps its name.
	vacantAfter = 5 * time.Second
	// A duplicate is reported until it has been silent for duplicateShown, and remembered for duplicateKept.
	duplicateShown = 30 * time.Second
	duplicateKept  = time.Hour
)

// duplicate is where and when a duplicate last sent a probe. addr is "" until one arrives after checkClaim: only then
// is it certain that both runs are alive, and that the daemon was not merely restarted twice.
type duplicate struct {
	addr string
	at   time.Time
}

// duplicateAddr returns the address of an active duplicate, or "". The caller holds the lock.
func (p *peer) duplicateAddr() (addr string) {
	for run, s := range p.duplicates {
		if run != p.run && time.Since(s.at) < duplicateShown {
			addr = max(addr, s.addr)
		}
	}
	return addr
}

// heardSince reports whether anything has come from the peer's known addresses. The caller holds the lock.
func (p *peer) heardSince(t time.Time) bool {
	return slices.ContainsFunc(p.links, func(l *link) bool { return l.heard.After(t) })
}

// vacant reports whether the known addresses have been silent for long enough that others may replace them. The caller holds the lock.
func (p *peer) vacant() bool { return !p.heardSince(time.Now().Add(-vacantAfter)) }

// handleClaim handles a probe with the peer's name from another run than the known one, and says whether that is a copy. The caller holds the lock.
func (m *Mesh) handleClaim(p *peer, q probe, d Datagram, now time.Time) (isCopy bool) {
	run := d.Sender.Run
	if s, known := p.duplicates[run]; known {
		if p.duplicates[run] = (duplicate{d.Addr, now}); s.addr == "" {
			wake.Nudge(m.changed)
		}
		return true
	}
	switch l := p.linkFrom(d.Addr); {
	case l != nil: // the daemon was restarted
		if now.Sub(l.asked) > probeWait { // two nodes that do not know each other's runs must not probe without a pause
			wake.Nudge(l.probeNow)
		}
	case !p.checkingClaim:
		p.checkingClaim = true
		p.probeNow()
		m.start(func() { m.checkClaim(p, run, q.addrs, now) })
	}
	return false
}

// checkClaim gives the peer the addresses that a run claims, if the known ones stay silent and a new one shows the peer's certificate.
func (m *Mesh) checkClaim(p *peer, run uint64, addrs []string, since time.Time) {
	await(m.ctx, nil, claimWait)
	m.mu.Lock()
	defer m.mu.Unlock()
	defer func() { p.checkingClaim = false }()
	if p.run == run {
		return // it was restarted, and sends from another address than its own
	}
	if p.heardSince(since) {
		maps.DeleteFunc(p.duplicates, func(_ uint64, s duplicate) bool { return time.Since(s.at) > duplicateKept })
		p.duplicates[run] = duplicate{at: since}
		return
	}
	fresh := slices.DeleteFunc(slices.Clone(addrs), func(a string) bool { return p.linkTo(a) != nil })
	if len(fresh) == 0 || !p.vacant() {
		return
	}
	m.mu.Unlock()
	ctx, cancel := context.WithTimeout(m.ctx, dialTimeout)
	defer cancel()
	c, _, err := m.dialFirst(ctx, fresh, p.name, ProtoProbe)
	if err == nil {
		c.Close()
	}
	m.mu.Lock()
	if err == nil && p.vacant() && m.peers[p.name] == p {
		m.readdress(p, addrs)
	}
}

// memberListener is a listener that lets only members in.
type memberListener struct {
	net.Listener
	mesh  *Mesh
	proto Proto
}

// Accept implements net.Listener.
func (d memberListener) Accept() (net.Conn, error) {
	for {
		c, err := d.Listener.Accept()
		if err != nil || d.mesh.admits(c, d.proto) {
			return c, err
		}
		c.Close()
	}
}

// admits reports whether a stream comes from the member of its name. While the name is vacant, a machine elsewhere may send requests:
// it may need the cluster key before it can announce itself. It may not open raft streams before that.
func (m *Mesh) admits(c net.Conn, proto Proto) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, run := m.peers[PeerName(c)], peerRun(c)
	if p == nil || run == 0 || run == p.run {
		return true
	}
	if _, isCopy := p.duplicates[run]; isCopy {
		return false
	}
	from := hostOf(c.RemoteAddr().String())
	return slices.ContainsFunc(p.links, func(l *link) bool { return hostOf(l.addr) == from || hostOf(l.source) == from }) ||
		proto != ProtoRaft && p.vacant()
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr) // "" for an empty address
	return host
}
