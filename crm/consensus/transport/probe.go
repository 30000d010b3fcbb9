package transport

import (
	"context"
	"io"
	"net"
	"slices"
	"time"

	"systole/crm/consensus/wake"
)

// This file finds out which links to a peer work. Each link is probed with UDP datagrams of full and of small size, and
// with an echo over a TCP stream. That also detects MTU problems, and firewalls that block only one protocol.
// A "run" is the random ID of one daemon process. It changes when the peer restarts, and is 0 until the peer first answers.

const (
	// The intervals between two rounds of UDP probes. A peer's only link is probed less often (probeSingle), because its streams
	// cannot move to another link. To limit the load, the interval is doubled from peersPerStep peers on, then tripled, and so on.
	probeEvery   = 2 * time.Second
	probeSingle  = 5 * time.Second
	peersPerStep = 8
	// A link has failed after probeTries unanswered probes. Each waits for probeWait plus two round-trip times.
	probeTries = 5
	probeWait  = 60 * time.Millisecond
	// missedBeats is how many heartbeats a link may miss, while other links deliver them, before it is probed at once.
	missedBeats = 4

	// The TCP echo is larger than a jumbo frame, to reveal MTU problems. It is sent every echoIntervals probe intervals.
	echoSize      = 16 << 10
	echoIntervals = 3
	echoWait      = 2 * time.Second

	// removedLinkGrace is how long the streams of a removed link stay open, so that the requests on them can end.
	removedLinkGrace = 2 * time.Second
)

// result is what the last probe of one kind has found.
type result int

const (
	untried result = iota
	passed
	failed
)

// link is the path to one address of a peer.
type link struct {
	addr     string
	stop     context.CancelFunc // ends the link's goroutines
	probeNow chan struct{}      // triggers a round of datagram probes
	echoNow  chan struct{}      // triggers an echo
	answered chan struct{}      // signalled when a full-size probe of the current round is answered

	small, full, stream result // results of the small datagram, the full one, and the echo

	source       string    // source address of the answers; differs from addr behind NAT
	heard        time.Time // when the last datagram came
	fullAnswerAt time.Time // the last answer of full size
	asked        time.Time // when the last round of probes began
	round        uint64    // the number of that round, which the answers repeat
	smallRound   uint64    // the last round with any answer
	fullRound    uint64    // the last round with an answer of full size
	rtt          time.Duration
	missed       int                // beats that have come over other links since the last one over this link
	cancelEcho   context.CancelFunc // closes the stream of the echo
	streams      map[*stream]bool   // the open streams that were dialled over this link
}

// newLink begins to probe an address. The caller holds the lock.
func (m *Mesh) newLink(p *peer, addr string) *link {
	ctx, stop := context.WithCancel(m.ctx)
	l := &link{
		addr: addr, stop: stop, cancelEcho: func() {}, streams: map[*stream]bool{},
		probeNow: make(chan struct{}, 1), echoNow: make(chan struct{}, 1), answered: make(chan struct{}, 1),
	}
	m.start(func() {
		for ctx.Err() == nil {
			m.probeRound(ctx, p, l)
			await(ctx, l.probeNow, m.probeDelay(p, 1))
		}
		await(m.ctx, nil, removedLinkGrace)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.closeStreams(l)
	})
	m.start(func() {
		for ctx.Err() == nil {
			m.echo(ctx, p, l)
		}
	})
	return l
}

// state derives a link's state from its three probe results. The caller holds the lock.
func (p *peer) state(l *link) LinkState {
	switch {
	case p.run == 0 || l.full == untried || l.full == passed && l.stream == untried:
		return LinkUnknown
	case l.full == passed && l.stream == passed:
		return LinkUp
	case l.full == passed:
		return LinkNoTCP
	case l.small == passed:
		return LinkSmallOnly
	case l.stream == passed:
		return LinkNoUDP
	}
	return LinkDown
}

// probeDelay is the time until the next probe. All links are due at the same moments, so that the daemon wakes once for all.
func (m *Mesh) probeDelay(p *peer, intervals int) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	every := probeEvery
	if len(p.links) == 1 {
		every = probeSingle
	}
	every *= time.Duration(intervals * (1 + len(m.peers)/peersPerStep))
	return every - time.Duration(time.Now().UnixNano())%every
}

// probeNow triggers a round of probes on all of the peer's links. The caller holds the lock.
func (p *peer) probeNow() {
	for _, l := range p.links {
		wake.Nudge(l.probeNow)
	}
}

// redial closes the link's echo stream, and triggers an echo over a new one. The caller holds the lock.
func (l *link) redial() {
	l.cancelEcho()
	wake.Nudge(l.echoNow)
}

// countBeat records a heartbeat, and probes the other links if they have missed several. The caller holds the lock.
func (p *peer) countBeat(over *link, now time.Time) {
	over.noteReceived(now)
	over.missed = 0
	for _, l := range p.links {
		if l == over {
			continue
		}
		if l.missed++; l.missed == missedBeats*(len(p.links)-1) {
			wake.Nudge(l.probeNow)
		}
	}
}

// noteReceived records that a datagram has arrived. If a failed link was silent until now, it is probed. The caller holds the
// lock.
func (l *link) noteReceived(now time.Time) {
	if l.full == failed && now.Sub(l.heard) > probeTries*probeWait {
		wake.Nudge(l.probeNow)
	}
	l.heard = now
}

// probeRound sends datagram probes over a link until one of full size is answered. If none is, it closes the link's
// streams, but only if another link has answered meanwhile. So a peer that was only paused keeps its streams.
func (m *Mesh) probeRound(ctx context.Context, p *peer, l *link) {
	m.mu.Lock()
	m.number++
	begin := time.Now()
	l.round, l.asked = m.number, begin
	select {
	case <-l.answered: // a second answer of the last round
	default:
	}
	q := probe{kindAsk, l.round, m.addrsVersion, m.own}
	wait := probeWait + 2*l.rtt
	inUse := l.full != failed || len(l.streams) > 0 // a link that is known to be down needs fewer tries
	m.mu.Unlock()

	tries := probeTries
	if !inUse {
		tries = 2
	}
	answered, hasAlternative := false, false
	for try := 0; try < tries && !answered && ctx.Err() == nil; try++ {
		if try > 0 {
			hasAlternative = inUse && m.hasAlternative(p, l, begin)
			_ = m.wire.SendTo(l.addr, ChannelProbe, q.encode(0)) // an error is a lost probe
		}
		_ = m.wire.SendTo(l.addr, ChannelProbe, q.encode(MaxDatagram))
		answered = await(ctx, l.answered, wait)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if l.fullRound == l.round || ctx.Err() != nil {
		return // handleAnswer has noted it
	}
	defer m.notifyIfChanged(p, l, p.state(l))
	if l.full == passed {
		l.stream = untried
		l.redial()
	}
	l.full = failed
	if l.smallRound != l.round {
		l.small = failed
	}
	if hasAlternative {
		m.closeStreams(l)
	}
}

// hasAlternative reports whether another link is up and has answered since begin. If not, it has the others probed.
func (m *Mesh) hasAlternative(p *peer, from *link, begin time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	up := slices.DeleteFunc(slices.Clone(p.links), func(l *link) bool { return l == from || p.state(l) != LinkUp })
	if slices.ContainsFunc(up, func(l *link) bool { return l.fullAnswerAt.After(begin) }) {
		return true
	}
	for _, l := range up {
		wake.Nudge(l.probeNow)
	}
	return false
}

// notifyIfChanged signals Changed if the link's state differs from before. The caller holds the lock.
func (m *Mesh) notifyIfChanged(p *peer, l *link, before LinkState) {
	if p.state(l) != before {
		wake.Nudge(m.changed)
	}
}

// handleProbe handles a probe or its answer. Whoever has the cluster key gets an answer, of the same size.
func (m *Mesh) handleProbe(d Datagram, now time.Time) {
	q, ok := decodeProbe(d.Payload)
	if !ok {
		return
	}
	m.mu.Lock()
	answer := probe{kindAnswer, q.number, m.addrsVersion, m.own}
	p := m.byHash[d.Sender.Mark]
	if p != nil {
		p.noteReceived(d.Sender, now)
	}
	switch {
	case p == nil:
	case q.kind != kindAsk:
		m.handleAnswer(p, q, d, now)
	case d.Sender.Run == p.run: // a probe from the peer's known daemon process
		m.updateAddresses(p, q)
		if l := p.linkFrom(d.Addr); l != nil {
			l.noteReceived(now)
		}
	case m.handleClaim(p, q, d, now): // true if the sender is a duplicate of the peer, such as a cloned VM
		answer.kind = kindDisown
	}
	m.mu.Unlock()
	if q.kind == kindAsk {
		_ = m.wire.SendTo(d.Addr, ChannelProbe, answer.encode(len(d.Payload))) // an error is a lost answer
	}
}

// handleAnswer records the answer to a link's last round of probes, even a late one. The process that answers at the link's
// address is accepted as the real peer. The caller holds the lock.
func (m *Mesh) handleAnswer(p *peer, a probe, d Datagram, now time.Time) {
	i := slices.IndexFunc(p.links, func(l *link) bool { return l.round == a.number })
	if i < 0 {
		return
	}
	l := p.links[i]
	defer m.notifyIfChanged(p, l, p.state(l))
	if p.run != d.Sender.Run { // first contact, or the peer's daemon was restarted
		p.run, p.addrsVersion = d.Sender.Run, 0
		for _, other := range p.links {
			other.stream = untried
			other.redial()
		}
		p.probeNow()
	}
	if disowns := a.kind == kindDisown; disowns != p.disowns {
		p.disowns = disowns
		wake.Nudge(m.changed)
	}
	l.source, l.heard, l.small, l.smallRound = d.Addr, now, passed, l.round
	if len(d.Payload) == MaxDatagram && l.fullRound != l.round {
		if l.full == failed {
			l.stream = untried
			l.redial()
		}
		l.full, l.fullRound, l.fullAnswerAt = passed, l.round, now
		// The sample is too long if the round's first probe was lost or the peer was paused, so rtt may only grow slowly.
		l.rtt = min(now.Sub(l.asked), 2*l.rtt+10*time.Millisecond)
		wake.Nudge(l.answered)
	}
	m.updateAddresses(p, a)
}

// updateAddresses adopts the addresses that the peer announces in a probe, unless they are outdated. The caller holds the lock.
func (m *Mesh) updateAddresses(p *peer, q probe) {
	if q.addrsVersion >= p.addrsVersion {
		p.addrsVersion = q.addrsVersion
		m.readdress(p, q.addrs)
	}
}

// echo tests a link with echoes over one TCP stream, until an echo fails. If the stream has worked before, echo returns without
// recording a failure, so that the caller first tries a new stream.
func (m *Mesh) echo(ctx context.Context, p *peer, l *link) {
	call, cancelEcho := context.WithCancel(ctx)
	defer cancelEcho()
	m.mu.Lock()
	l.cancelEcho = cancelEcho
	select {
	case <-l.echoNow:
	default:
	}
	supportsProbes := p.run != 0 // the peer has answered a datagram probe
	wait := echoWait + 8*l.rtt
	m.mu.Unlock()
	note := func(r result) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if call.Err() != nil {
			return
		}
		defer m.notifyIfChanged(p, l, p.state(l))
		if r == passed && p.state(l) == LinkDown {
			wake.Nudge(l.probeNow) // UDP has probably returned too, and must not look blocked until the next round
		}
		l.stream = r
	}
	if supportsProbes {
		dialling, cancel := context.WithTimeout(call, wait)
		c, err := m.wire.DialAddr(dialling, l.addr, p.name, ProtoProbe)
		cancel()
		if err == nil {
			defer c.Close()
			defer context.AfterFunc(call, func() { c.Close() })()
			worked := false
			for buf := make([]byte, echoSize); exchange(c, buf, wait) == nil; worked = true {
				note(passed)
				await(call, nil, m.probeDelay(p, echoIntervals))
			}
			if worked {
				return
			}
		}
		note(failed)
	}
	await(ctx, l.echoNow, m.probeDelay(p, 1))
}

func exchange(c net.Conn, buf []byte, within time.Duration) error {
	if err := c.SetDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	if _, err := c.Write(buf); err != nil {
		return err
	}
	_, err := io.ReadFull(c, buf)
	return err
}

func (m *Mesh) serveEchoes(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		m.running.Go(func() {
			defer c.Close()
			for buf := make([]byte, echoSize); ; {
				if _, err := io.ReadFull(c, buf); err != nil {
					return
				}
				if _, err := c.Write(buf); err != nil {
					return
				}
			}
		})
	}
}
