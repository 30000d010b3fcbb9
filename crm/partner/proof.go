package partner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/pair"
	"systole/crm/wake"
)

// This file gets proof that the peer is off (rule P3), and goes alone with it.

// proof is the word of a device or of an administrator.
type proof struct {
	boot    uint64 // the peer's newest boot that was known when they were asked
	fencing command.Fencing
	byHand  bool
}

// holds says whether the proof is about the newest run of the peer that a pulse or the log has told of.
func (p *proof) holds(incarnation uint64, without pair.Rule) bool {
	return p != nil && (controller.Boot(incarnation) <= p.boot || without == pair.VoidProof)
}

// Needs says whether a node is the peer, and this machine cannot use the log without it.
func (p *Partner) Needs(node string) bool {
	seat, peer := seatOf(p.cfg.Store)
	return node == peer && seat != pair.OnlyVoter
}

// Witness must be called before a node is fenced, and its result after a success. It does nothing unless [Partner.Needs] the node.
func (p *Partner) Witness(node string) (succeeded func(command.Fencing)) {
	return p.witness(node, false)
}

func (p *Partner) witness(node string, byHand bool) func(command.Fencing) {
	if !p.Needs(node) {
		return func(command.Fencing) {}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.boot(node)
	return func(f command.Fencing) { p.change(func() { p.proof = &proof{known, f, byHand} }) }
}

// boot is the peer's newest boot that a pulse or the log has told of. It needs the lock.
func (p *Partner) boot(peer string) uint64 {
	return controller.Boot(max(p.ear.Last.Incarnation, command.RecordOf(p.view(p.cfg.Store.Snapshot()), peer).Incarnation))
}

// Heard returns the newest known boot of a node, and whether the node is the peer and has been heard within detect-within.
// It is for messages only.
func (p *Partner) Heard(node string) (boot uint64, lately bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if node != p.peer || p.state == pair.Unpaired {
		return 0, false
	}
	return p.boot(node), p.ear.Silence(p.cfg.Clock()) < p.cfg.Timing.DetectWithin
}

// Confirm takes an administrator's word that the peer is off, and returns when this machine is alone.
func (p *Partner) Confirm(ctx context.Context, peer string, f command.Fencing) error {
	p.mu.Lock()
	heard := p.ear.Silence(p.cfg.Clock()) < p.cfg.Timing.DetectWithin
	p.mu.Unlock()
	if heard {
		return ErrAnswers
	}
	p.witness(peer, true)(f)
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timing.Patience)
	defer cancel()
	if !p.await(ctx, func() bool { return p.state == pair.Alone }) {
		return fmt.Errorf("timed out waiting for this machine to take over from %s (this machine's state is %q, expected \"alone\"); see the daemon's log for the reason", peer, p.State())
	}
	return nil
}

// ErrAnswers refuses a confirmation.
var ErrAnswers = errors.New("the peer still answers")

// longestFencePause is the pause after many failed attempts. They never end, because nothing can be changed without the peer.
const longestFencePause = 16 * time.Second

// fence tries the devices until one succeeds. A machine whose disk takes no writes could not go on alone, so it does not fence.
func (p *Partner) fence(ctx context.Context, peer string) {
	reason := "it has not answered since " + time.Now().Add(-p.silence()).UTC().Format(time.TimeOnly) + " UTC"
	for pause := retryAfter; ; pause = min(2*pause, longestFencePause) {
		err := p.mark(noteProbe, true)
		if err != nil {
			err = fmt.Errorf("fencing was not attempted, because this machine cannot write to its disk: %w", err)
		} else if ctx.Err() == nil {
			err = p.cfg.Fence(ctx, peer, reason)
		}
		if err != nil && ctx.Err() == nil {
			p.change(func() { p.failure = err.Error() })
		}
		if !wake.Sleep(ctx, pause) {
			return
		}
	}
}

func (p *Partner) silence() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ear.Silence(p.cfg.Clock())
}

// goAlone takes the peer's vote away. Without a proof the peer has resigned, and its resources run on until the DC moves them.
func (p *Partner) goAlone(ctx context.Context, peer string, by *proof) {
	if by == nil && !p.cfg.Store.Unbound(ctx) { // it may have been elected since
		return
	}
	p.insist(ctx, "continuing without "+peer, func() error {
		var entries []command.Entry
		if by != nil {
			lost := command.NodeUpdate{Node: peer, Standing: command.Standing{Expected: true}} // or the events would say that it has left
			entries = append(lost.Entries(p.entry("")), command.NodeUpdate{Node: peer, Clear: true, Fenced: by.fencing}.Entries(p.entry(""))...)
		}
		since := uint64(time.Now().UnixNano())
		if err := p.cfg.Store.SetNote(noteSince, since); err != nil {
			return err
		}
		p.change(func() { p.marks.Since = since })
		defer wake.Nudge(p.again)
		return p.cfg.Store.GoAlone(ctx, entries...)
	})
}

// discard stops everything and gives up the log, because the peer has newer proof (rule P10).
func (p *Partner) discard(ctx context.Context) {
	p.insist(ctx, "yielding to the other machine", func() error {
		if err := p.cfg.Executor.StopAll(ctx, "both machines were running alone, and the other machine took over more recently"); err != nil {
			return err
		}
		return p.cfg.Store.Discard()
	})
}
