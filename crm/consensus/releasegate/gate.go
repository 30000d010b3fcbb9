// Package releasegate keeps the daemons of releases that are too old out of the cluster.
//
// A [Gate] wraps the network between the nodes. At the first traffic from or to a daemon, it asks that daemon for its
// release, and then admits or refuses it. A daemon that does not answer in time is admitted, so that a slow node is
// never cut off by the gate. A refused one is asked again and again, until it has been upgraded. See DESIGN.md.
package releasegate

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"systole/conf/release"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
)

const (
	answerTimeout  = 2 * time.Second        // after which a node that does not answer passes
	retryInterval  = 100 * time.Millisecond // between two questions to such a node
	refusedRecheck = time.Second            // between two questions to a refused node
)

// unknownProcess stands for the process of a daemon when traffic goes to it. Only what comes from it names its process.
const unknownProcess = 0

// Ask returns the release that a node runs. It must end when ctx does.
type Ask func(ctx context.Context, node string) (version string, err error)

// Gate is a [transport.Fabric] that passes only what comes from, or goes to, a node of a release that is new enough.
type Gate struct {
	transport.Fabric
	self   string
	ask    Ask
	log    *slog.Logger
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	mu    sync.Mutex // guards peers and all that it points to; never held while waiting
	peers map[string]*peer
}

type state int

const (
	beingAsked state = iota
	admitted
	refused
)

// peer is what the gate knows about another node's daemon.
type peer struct {
	state         state
	process       uint64        // the daemon's process that this is about, or unknownProcess
	admitAnywayAt time.Time     // when the node passes although it has not answered
	decided       chan struct{} // closed when the state is no longer beingAsked
	refusal       error         // why the state is refused
	isAnswering   bool          // the refused daemon has answered the latest question
}

// New puts a gate around the fabric of the node self. Closing the gate closes the fabric too.
func New(fabric transport.Fabric, self string, ask Ask, log *slog.Logger) *Gate {
	g := &Gate{Fabric: fabric, self: self, ask: ask, log: log, peers: map[string]*peer{}}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// Close implements transport.Fabric.
func (g *Gate) Close() error {
	g.cancel()
	return g.Fabric.Close()
}

// Refusals returns the reason for each node whose daemon is running, and is kept out.
func (g *Gate) Refusals() map[string]error {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := map[string]error{}
	for node, p := range g.peers {
		if p.state == refused && p.isAnswering {
			all[node] = p.refusal
		}
	}
	return all
}

// track returns what is known about a node's daemon, and starts to ask it for its release if it is new.
// process identifies one run of that daemon, or is unknownProcess.
func (g *Gate) track(node string, process uint64) peer {
	if node == "" || node == g.self { // a sender without a name is no member; the receiver deals with it
		return peer{state: admitted}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.peers[node]
	isNewProcess := p != nil && process != unknownProcess && process != p.process
	switch {
	case p == nil && g.Peer(node).Links == nil:
		// A machine that wants to join cannot be asked yet. Its request names its release.
		return peer{state: admitted}
	case p == nil, isNewProcess && p.state == admitted: // after a restart, it may run another release
		p = &peer{process: process, admitAnywayAt: time.Now().Add(answerTimeout), decided: make(chan struct{})}
		g.peers[node] = p
		go g.askUntilAdmitted(node, p)
	case isNewProcess: // the node has started since it was first asked, so it gets the whole time to answer
		p.process, p.admitAnywayAt = process, time.Now().Add(answerTimeout)
	}
	return *p
}

// await waits for the decision about a node's daemon, and returns an error unless it is admitted.
func (g *Gate) await(ctx context.Context, node string, process uint64) error {
	p := g.track(node, process)
	for p.state == beingAsked {
		select {
		case <-p.decided:
			p = g.track(node, unknownProcess)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return p.refusal
}

// askUntilAdmitted asks a node for its release again and again, until it is admitted or the gate is closed.
func (g *Gate) askUntilAdmitted(node string, p *peer) {
	for {
		ctx, cancel := context.WithTimeout(g.ctx, answerTimeout)
		version, err := g.ask(ctx, node)
		cancel()
		pause := retryInterval
		switch g.decide(node, p, version, err == nil) {
		case admitted:
			return
		case refused:
			pause = refusedRecheck
		}
		if !wake.Sleep(g.ctx, pause) {
			return
		}
	}
}

// decide records the outcome of one question, and returns the new state.
func (g *Gate) decide(node string, p *peer, version string, answered bool) state {
	g.mu.Lock()
	defer g.mu.Unlock()
	before := p.state
	p.isAnswering = answered
	isOutOfTime := before == beingAsked && !time.Now().Before(p.admitAnywayAt)
	switch { // without an answer, a refusal stays
	case answered && release.IsTooOld(version):
		p.state, p.refusal = refused, release.CheckPeer(node, version)
	case answered, isOutOfTime:
		p.state, p.refusal = admitted, nil
	}
	if before == beingAsked && p.state != beingAsked {
		close(p.decided)
	}
	if before != refused && p.state == refused {
		// The log may block, and heartbeats need g.mu.
		go g.log.Error("a node is refused", "peer", node, "reason", p.refusal.Error())
	}
	return p.state
}
