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

// duplicate records where and when a duplicate last sent a probe. addr stays "" until another probe arrives after checkClaim.
// Only that proves that two daemons run at the same time, rather than one daemon that was restarted twice.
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

// handleClaim handles a probe that has the peer's name but an unknown run. It returns true if the sender is a known duplicate.
// For a sender at a new address, it starts checkClaim. The caller holds the lock.
func (m *Mesh) handleClaim(p *peer, q probe, d Datagram, now time.Time) (isCopy bool) {
	run := d.Sender.Run
	if s, known := p.duplicates[run]; known {
		p.duplicates[run] = duplicate{d.Addr, now}
		if s.addr == "" {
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

// checkClaim decides about an unknown process that uses the peer's name. If the peer still answers at its known addresses, the
// process is a duplicate. If those stay silent and a claimed address shows the peer's certificate, the peer has moved to addrs.
func (m *Mesh) checkClaim(p *peer, run uint64, addrs []string, since time.Time) {
	await(m.ctx, nil, claimWait)
	m.mu.Lock()
	defer m.mu.Unlock()
	defer func() { p.checkingClaim = false }()
	if p.run == run {
		return // the peer has answered with this run: it was restarted, and only its source address differs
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

func (d memberListener) Accept() (net.Conn, error) {
	for {
		c, err := d.Listener.Accept()
		if err != nil || d.mesh.admits(c, d.proto) {
			return c, err
		}
		c.Close()
	}
}

// admits reports whether a stream comes from the real peer, and not from a duplicate. While the peer's known addresses are
// silent, a machine at a new address may open any stream but raft's: it may have to fetch the cluster key before it can announce
// its address.
func (m *Mesh) admits(c net.Conn, proto Proto) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, run := m.peers[PeerName(c)], PeerRun(c)
	if p == nil || run == 0 || run == p.run {
		return true
	}
	if _, isCopy := p.duplicates[run]; isCopy {
		return false
	}
	from := hostOf(c.RemoteAddr().String())
	knownHost := slices.ContainsFunc(p.links, func(l *link) bool { return hostOf(l.addr) == from || hostOf(l.source) == from })
	return knownHost || proto != ProtoRaft && p.vacant()
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr) // "" for an empty address
	return host
}
