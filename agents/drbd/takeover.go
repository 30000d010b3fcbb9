package drbd

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"
)

// This file drops the connection to a dead peer early. DRBD needs some seconds to notice the death by itself, and meanwhile it
// holds up a promotion, or the primary's writes.
//
// Dropping the connection only does early what DRBD's pings would do. It forces no promotion: DRBD still calls its
// fence-peer handler. But a live connection is the last defence if the cluster is wrong about the peer, as after a
// mistaken "stonith_admin --confirm". So the connection is kept if the peer answers a TCP probe.

const (
	// probeCount is more than one, because a packet may be lost.
	probeCount = 2
	// probeTimeout is far longer than a round trip on a network that is fit for synchronous replication.
	probeTimeout = 100 * time.Millisecond
	// reconnectTimeout bounds a command that must run even if the operation's time is over.
	reconnectTimeout = 10 * time.Second
)

// dropDeadPrimary ends the connection to a primary that is off. If that fails, the promotion waits for DRBD.
func (m mirror) dropDeadPrimary(ctx context.Context, s State) {
	takesOver := !s.Promoted() && s.Current() && slices.Equal(s.Peers, []string{primary})
	if takesOver && m.peerDead(ctx) {
		m.resetConnection(ctx)
	}
}

// waitsForDeadPeer reports whether a primary is still connected to a secondary that is off.
func (m mirror) waitsForDeadPeer(ctx context.Context, s State) bool {
	if m.cfg.NodeDown == nil || !s.writesToPeer() {
		return false
	}
	down, _ := m.cfg.NodeDown()
	return down && m.peerDead(ctx)
}

// awaitDeadPeer returns true when the cluster has proof that the peer is off, and false when ctx is done.
func (m mirror) awaitDeadPeer(ctx context.Context) bool {
	for {
		down, changed := m.cfg.NodeDown()
		if down && m.peerDead(ctx) {
			return true
		}
		if !sleepBriefly(ctx) { // a busy cluster changes far more often
			return false
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// writesToPeer reports whether this node is an up-to-date primary with one connected secondary. Its writes then wait for that
// secondary, but could safely go on without it.
func (s State) writesToPeer() bool {
	return s.Promoted() && s.Current() && slices.Equal(s.Peers, []string{secondary})
}

func (m mirror) peerDead(ctx context.Context) bool { return m.onlyInstance(ctx) && m.peerSilent(ctx) }

func (m mirror) resetConnection(ctx context.Context) { m.reconnect(ctx, "--force") }

// reconnect ends the connection and offers a new one. An error is only logged.
func (m mirror) reconnect(ctx context.Context, options ...string) {
	disconnectErr := m.adm(ctx, slices.Concat([]string{"disconnect"}, options, []string{m.name})...)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reconnectTimeout)
	defer cancel()
	connectErr := m.adm(ctx, "connect", m.name) // so that the peer can reconnect when it returns
	if err := errors.Join(disconnectErr, connectErr); err != nil {
		m.cfg.Log.Warn("cannot reset the DRBD connection", "rsc", m.op.Resource, "err", err)
	}
}

// onlyInstance reports whether the cluster has proof that the resource runs on no other node.
func (m mirror) onlyInstance(ctx context.Context) bool {
	if m.cfg.Active == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	active, err := m.cfg.Active(ctx, m.op)
	return err == nil && slices.Equal(active, []string{m.op.Node})
}

// peerSilent reports whether the peer answers at none of its DRBD addresses.
func (m mirror) peerSilent(ctx context.Context) bool {
	live, err := m.settings(ctx, m.name)
	peers := live.peers()
	if err != nil || len(peers) == 0 {
		return false
	}
	for _, peer := range slices.Repeat(peers, probeCount) {
		if !unanswered(ctx, peer) {
			return false
		}
	}
	return ctx.Err() == nil
}

// unanswered reports whether a TCP connection to peer times out or has no route. A refusal counts as an answer.
func unanswered(ctx context.Context, peer netip.AddrPort) bool {
	dialer := net.Dialer{Timeout: probeTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", peer.String())
	if err == nil {
		conn.Close()
		return false
	}
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}
