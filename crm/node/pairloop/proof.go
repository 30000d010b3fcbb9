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

// This file fences the peer, and passes the proof that it is off to the state machine (rule P3).

// BeginFencing must be called before any node is fenced. Call end afterwards, with the record of a success or with nil.
func (p *Loop) BeginFencing(node string, from pair.Source) (end func(*command.Fencing)) {
	if !p.Mode().Needs(node) {
		return func(*command.Fencing) {}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	proof := pair.Proof{From: from, Boot: p.peerBoot()}
	p.fencings++
	return func(f *command.Fencing) {
		p.change(func() {
			p.fencings--
			if f != nil {
				p.proof, p.fenced = proof, *f
			}
		})
	}
}

// Outlast returns a context for fencing a node. For the peer it outlives ctx, because the peer's death ends the DC's term before
// the device has answered. After ctx has ended, it ends when the peer is heard again or this machine has taken over.
func (p *Loop) Outlast(ctx context.Context, node string) (_ context.Context, release func()) {
	if !p.Mode().Needs(node) {
		return ctx, func() {}
	}
	lasting, cancel := context.WithCancelCause(p.jobs.life)
	stop := context.AfterFunc(ctx, func() {
		lastInFlight := p.cfg.Clock() + p.cfg.Timing.Beat // its last heartbeat may be on its way
		p.await(lasting, func() bool {
			now := p.cfg.Clock()
			lastHeard := now - p.detector.Silence(now)
			return lastHeard > lastInFlight || p.decision.State.Sole()
		})
		cancel(context.Cause(ctx))
	})
	return lasting, func() {
		stop()
		cancel(nil)
	}
}

// peerBoot returns the peer's newest boot according to its heartbeats or the log. The caller holds p.mu.
func (p *Loop) peerBoot() uint64 {
	return controller.Boot(max(p.detector.Last.Incarnation, command.RecordOf(p.newestCIB(p.cfg.Store.Snapshot()), p.peer).Incarnation))
}

// Heard returns the newest known boot of a node, and whether the node is the peer and has been heard within detect-within.
func (p *Loop) Heard(node string) (boot uint64, lately bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if node != p.peer || p.decision.Facts.VoteRole == pair.NoPair {
		return 0, false
	}
	return p.peerBoot(), p.peerIsHeard() || p.decision.State == pair.Removed
}

// PeersAddress asks the network now whether a node that is the peer may still answer for a virtual IP (rule P7).
func (p *Loop) PeersAddress(ctx context.Context, node string) (_ pair.Claim, inUse bool) {
	if !p.Mode().Needs(node) {
		return pair.Claim{}, false
	}
	const reach = pair.Everything // a confirmation hands over the data too
	g := p.segment()
	s := g.Summarize(p.ask(ctx, p.addresses(node), g, reach), reach)
	return s.InUse, s.PeerAddresses == pair.Answered
}

// peerIsHeard reports whether a datagram has come within detect-within. The caller holds p.mu.
func (p *Loop) peerIsHeard() bool {
	return p.detector.Silence(p.cfg.Clock()) < p.cfg.Timing.DetectWithin
}

// AwaitAlone waits until this machine has taken over as the only raft voter. Call it after a successful fencing of the peer.
func (p *Loop) AwaitAlone(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timing.NoProgressTimeout)
	defer cancel()
	if p.await(ctx, func() bool { return p.decision.State == pair.Alone }) {
		return nil
	}
	r := p.Mode().Report
	return fmt.Errorf(`timed out waiting for this machine to take over from %s (this machine's state is %q, expected "alone"); `+
		"see the daemon's log for the reason", r.Peer, r.State)
}

// fence makes one attempt to fence the peer. It first tests the disk, because a machine that cannot write could not take over.
func (p *Loop) fence(ctx context.Context, peer string, within time.Duration) {
	reason := p.fenceReason()
	deadline := p.cfg.Clock() + within
	err := p.markForBoot(noteWriteTest, true)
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
	p.changeIfActive(ctx, func() {
		p.attemptEnded = true
		if err != nil {
			p.failure = err.Error()
		}
	})
}

// Turn waits for this machine's turn to fence, and returns a context that ends with it. Turns prevent mutual fencing (rule P13).
func (p *Loop) Turn(ctx context.Context) (context.Context, context.CancelFunc) {
	p.await(ctx, func() bool { return p.turnEnds > p.cfg.Clock() })
	turn, end := context.WithCancel(ctx)
	go func() {
		defer end()
		for left := p.turnLasts(); left > 0 && turn.Err() == nil; left = p.turnLasts() {
			wake.Sleep(turn, min(left, p.cfg.Timing.Beat)) // a step may move the end
		}
	}()
	return turn, end
}

func (p *Loop) turnLasts() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.turnEnds - p.cfg.Clock()
}

func (p *Loop) fenceReason() string {
	p.mu.Lock()
	f := p.decision.Facts
	p.mu.Unlock()
	if f.Contact == pair.InTouch && f.PeerStops != pair.NoStops {
		return "it could not stop its resources after its lease had ended"
	}
	return "it stopped answering at " + time.Now().Add(-p.silence()).UTC().Format(time.TimeOnly) + " UTC"
}

// askPower polls the fence devices until they report the peer as off, then asks them whether this machine is on (rule P16).
func (p *Loop) askPower(ctx context.Context, peer string) {
	if !p.cfg.AwaitOff(ctx, peer) {
		return
	}
	p.changeIfActive(ctx, func() { p.power.PeerOff = true })
	if !wake.Sleep(ctx, p.cfg.Timing.Beat) { // the first answer may be enough to fence, which needs the device
		return
	}
	on := p.cfg.SeenOn(ctx)
	p.changeIfActive(ctx, func() { p.power.SelfOn = on })
}

func (p *Loop) silence() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.detector.Silence(p.cfg.Clock())
}
