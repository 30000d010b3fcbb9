package pairloop

import (
	"context"
	"time"

	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
)

// This file sends and receives the heartbeats by which the two machines watch each other. Each heartbeat has its
// sender's state, and echoes the number of the last one that the sender has heard. [pair.Detector] concludes from them
// whether there is contact in both directions.

// answerEvery is how many heartbeats of the peer may go unanswered before this machine sends one early: the peer's
// timeout may be shorter.
const answerEvery = 3

func (p *Loop) sendHeartbeat(peer string, heartbeat pair.Heartbeat) {
	p.mu.Lock()
	heartbeat.Dirty = p.hasUncommittedChanges()           // that may have changed since the decision
	heartbeat = p.detector.Next(p.cfg.Clock(), heartbeat) // adds the sequence number and the echo
	p.lastSent = heartbeat
	p.mu.Unlock()
	_ = p.cfg.Fabric.Send(peer, transport.ChannelBeat, heartbeat.Encode()) // an error is like a lost datagram
}

// AwaitFirstHeartbeat returns when this run of the daemon has sent a heartbeat, or at once if the node is in no pair.
func (p *Loop) AwaitFirstHeartbeat(ctx context.Context) {
	p.await(ctx, func() bool {
		role, _ := voteRoleOf(p.cfg.Store)
		return role == pair.NoPair || p.lastSent.Seq > 0
	})
}

// Receive handles a datagram if it is a pair heartbeat, and reports whether it was. It never waits.
func (p *Loop) Receive(from string, payload []byte) (taken bool) {
	if !pair.IsHeartbeat(payload) {
		return false
	}
	heartbeat, err := pair.Decode(payload)
	if err != nil {
		p.cfg.Log.Debug("cannot decode a heartbeat from the other node of the pair", "from", from, "err", err)
		return true
	}
	p.receive(from, heartbeat, (*pair.Detector).Receive)
	return true
}

// detectorInput is a method of the detector that takes a heartbeat. There is one for datagrams, and one for the
// heartbeats that come over TCP while the machines rejoin (meeting.go).
type detectorInput func(d *pair.Detector, now time.Duration, heartbeat pair.Heartbeat)

// receive passes a heartbeat of the peer to the detector, and wakes the loop if it needs a quick reaction.
func (p *Loop) receive(from string, heartbeat pair.Heartbeat, input detectorInput) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The sender may learn from its log that the two are a pair before this machine does.
	if p.decision.Facts.VoteRole == pair.NoPair && from != "" {
		p.setPeer(from)
	}
	if !p.listensTo(from) {
		return
	}
	// If the peer echoes a heartbeat that this machine has yet to send, this machine was restored from a snapshot.
	if rolledBack := p.staleWatch.Hear(p.lastSent.Stamp, heartbeat); rolledBack {
		p.noteRollback()
	}
	stateBefore := p.detector.Last.State // Last is the peer's newest heartbeat
	input(&p.detector, p.cfg.Clock(), heartbeat)

	stateChanged := p.detector.Last.State != stateBefore
	lastAnswered := p.lastSent.Echo.Seq
	answerIsDue := p.detector.Last.Seq >= lastAnswered+answerEvery
	contactMayBeBack := p.decision.Facts.Contact != pair.InTouch
	if stateChanged || answerIsDue || contactMayBeBack {
		wake.Nudge(p.wakeup)
	}
}

// NoteTraffic records any other datagram from a node as a sign of life. It never waits.
func (p *Loop) NoteTraffic(from string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listensTo(from) {
		p.detector.NoteTraffic(p.cfg.Clock())
	}
}

// listensTo reports whether a node's datagrams count. A machine that keeps losing contact withdraws for a while: it
// sends and hears nothing, so that the peer takes over (rule P23). The caller holds p.mu.
func (p *Loop) listensTo(node string) bool { return node == p.peer && !p.decision.Facts.Withdrawn }

// setPeer makes a node the peer, and forgets what was heard of another one. The caller holds p.mu.
func (p *Loop) setPeer(peer string) {
	if peer != p.peer {
		p.peer = peer
		p.detector.Forget(p.cfg.Clock())
	}
}

// peerIsHeard reports whether a datagram has come within the failure timeout, detect-within. The caller holds p.mu.
func (p *Loop) peerIsHeard() bool {
	return p.detector.Silence(p.cfg.Clock()) < p.cfg.Timing.DetectWithin
}

// peerSilence returns the time since the peer's last datagram.
func (p *Loop) peerSilence() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.detector.Silence(p.cfg.Clock())
}
