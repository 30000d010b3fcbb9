package pairloop

import (
	"context"
	"errors"
	"fmt"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
)

// This file fences the peer in a two-node cluster, and passes the proof that it is off to the state machine. Only with
// proof may this machine take everything over. A fence device's word is proof, and so is an administrator's
// confirmation (rule P3).
//
// When the link is cut, each machine tries to fence the other. To keep them from both succeeding, they have alternating
// time slots, called turns (rule P13).

// fence makes one attempt to fence the peer. It first tests the disk, because a machine that cannot write could not
// take over. within is how soon the attempt must reach the device to finish in its turn.
func (p *Loop) fence(ctx context.Context, peer string, within time.Duration) {
	reason := p.fenceReason()
	deadline := p.cfg.Clock() + within
	err := p.testDisk()
	switch {
	case ctx.Err() != nil:
		return
	case err != nil:
		err = fmt.Errorf("fencing was not attempted, because this machine cannot write to its disk: %w", err)
	case p.cfg.Clock() > deadline:
		err = errors.New("fencing was not attempted, because this machine's disk has stalled")
	default:
		err = p.cfg.Fence(ctx, peer, reason)
	}
	p.setUnlessCancelled(ctx, func() {
		p.fenceAttemptEnded = true
		if err != nil {
			p.fenceError = err.Error()
		}
	})
}

func (p *Loop) fenceReason() string {
	p.mu.Lock()
	facts := p.decision.Facts
	p.mu.Unlock()
	peerIsStillStopping := facts.PeerStops != pair.NoStops // its heartbeats say that its stops are unfinished
	if facts.Contact == pair.InTouch && peerIsStillStopping {
		return "it could not stop its resources after its lease had ended"
	}
	return "it stopped answering at " + time.Now().Add(-p.peerSilence()).UTC().Format(time.TimeOnly) + " UTC"
}

// Turn waits for this machine's turn to fence, and returns a context that ends with it.
func (p *Loop) Turn(ctx context.Context) (context.Context, context.CancelFunc) {
	p.await(ctx, func() bool { return p.turnEndsAt > p.cfg.Clock() })
	turn, end := context.WithCancel(ctx)
	go func() {
		defer end()
		for left := p.turnTimeLeft(); left > 0 && turn.Err() == nil; left = p.turnTimeLeft() {
			wake.Sleep(turn, min(left, p.cfg.Timing.Beat)) // each step of the loop may move the end
		}
	}()
	return turn, end
}

func (p *Loop) turnTimeLeft() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.turnEndsAt - p.cfg.Clock()
}

// askPower polls the fence devices until they report the peer as off, then asks them whether this machine is on. A peer
// that is off cannot fence back, so those answers may allow a fencing before the turns begin (rule P16). The second
// question exposes a device that reports both machines as off.
func (p *Loop) askPower(ctx context.Context, peer string) {
	if !p.cfg.AwaitOff(ctx, peer) {
		return
	}
	p.setUnlessCancelled(ctx, func() { p.power.PeerOff = true })
	// The first answer may be enough to fence, so leave the device free for one step of the loop.
	if !wake.Sleep(ctx, p.cfg.Timing.Beat) {
		return
	}
	on := p.cfg.SeenOn(ctx)
	p.setUnlessCancelled(ctx, func() { p.power.SelfOn = on })
}

// isNeededPeer reports whether a node is the peer, and the log cannot commit without it.
func (p *Loop) isNeededPeer(node string) bool { return p.Mode().Needs(node) }

// BeginFencing must be called before any node is fenced, so that a success counts as proof if the node is the peer.
// from says whether a device or an administrator gives the word. Call end afterwards, with the record of a success or
// with nil.
func (p *Loop) BeginFencing(node string, from pair.Source) (end func(*command.Fencing)) {
	if !p.isNeededPeer(node) {
		return func(*command.Fencing) {}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	proof := pair.Proof{From: from, Boot: p.peerBoot()} // it is void if the peer boots again
	p.fencingsRunning++
	return func(success *command.Fencing) {
		p.setAndWake(func() {
			p.fencingsRunning--
			if success != nil {
				p.proof, p.fencingRecord = proof, *success
			}
		})
	}
}

// peerBoot returns the number of the peer's newest boot, according to its heartbeats or the log. The caller holds p.mu.
func (p *Loop) peerBoot() uint64 {
	inHeartbeat := p.detector.Last.Incarnation
	inLog := command.RecordOf(p.newestCIB(p.cfg.Store.Snapshot()), p.peer).Incarnation
	return controller.Boot(max(inHeartbeat, inLog))
}

// Outlast returns the context for a fencing that the raft leader has ordered. ctx ends with the leader's term. If the
// node is the peer, that comes too soon:
//
//  1. The device cuts the peer's power.
//  2. Raft loses its majority, so the term and ctx end.
//  3. The device reports its success, which is the proof that this machine needs.
//
// So for the peer, the returned context outlasts ctx, until the peer is heard again or this machine takes over.
func (p *Loop) Outlast(ctx context.Context, node string) (_ context.Context, release func()) {
	if !p.isNeededPeer(node) {
		return ctx, func() {}
	}
	fencing, cancel := context.WithCancelCause(p.jobs.life)
	stopWatching := context.AfterFunc(ctx, func() {
		lateArrivalsUntil := p.cfg.Clock() + p.cfg.Timing.Beat // a dead peer's last heartbeat may be on its way
		p.await(fencing, func() bool {
			now := p.cfg.Clock()
			lastHeard := now - p.detector.Silence(now)
			peerIsAlive := lastHeard > lateArrivalsUntil
			return peerIsAlive || p.decision.State.Sole() // Sole: this machine is the only voter, or about to be
		})
		cancel(context.Cause(ctx))
	})
	return fencing, func() {
		stopWatching()
		cancel(nil)
	}
}

// AwaitAlone waits until this machine has taken over as the only raft voter. Call it after a successful fencing of the
// peer.
func (p *Loop) AwaitAlone(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timing.NoProgressTimeout)
	defer cancel()
	if p.await(ctx, func() bool { return p.decision.State == pair.Alone }) {
		return nil
	}
	report := p.Mode().Report
	return fmt.Errorf("timed out waiting for this machine to take over from %s "+
		`(this machine's state is %q, expected "alone"); `+
		"see the daemon's log for the reason", report.Peer, report.State)
}

// Heard returns the newest known boot of a node, and whether the node is the peer and has been heard within
// detect-within. A peer that has removed this machine from the cluster sends it nothing, but is known to be alive.
func (p *Loop) Heard(node string) (boot uint64, lately bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if node != p.peer || p.decision.Facts.VoteRole == pair.NoPair {
		return 0, false
	}
	return p.peerBoot(), p.peerIsHeard() || p.decision.State == pair.Removed
}

// PeersAddress asks the network now whether a node that is the peer may still answer for a virtual IP. If so, an
// administrator's confirmation that it is off is refused (rule P7).
func (p *Loop) PeersAddress(ctx context.Context, node string) (_ pair.Claim, inUse bool) {
	if !p.isNeededPeer(node) {
		return pair.Claim{}, false
	}
	const takeover = pair.Everything // a confirmation hands over the data too
	// segment has the MAC addresses of the peer, and of the routers that answer for other hosts.
	segment := p.segment()
	probes := p.probeAddresses(ctx, p.addresses(node), segment, takeover)
	survey := segment.Summarize(probes, takeover)
	return survey.InUse, survey.PeerAddresses == pair.Answered
}
