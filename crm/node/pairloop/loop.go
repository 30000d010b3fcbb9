// Package pairloop runs the two-node protocol on one machine. It observes for crm/control/pair, which makes every decision, and
// carries out the actions: it sends heartbeats, fences the peer, continues as the only raft voter, and rejoins. Until the peer is
// proven off, it works on a branch, a private copy of the CIB. It runs on every node, but sleeps outside a pair.
//
// The loop must never wait for the disk or the network, because a late heartbeat may get this machine fenced. Whatever
// takes time runs as a job (jobs.go).
package pairloop

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/node/leaseholder"
	"systole/resources/executor"
)

// Config is what a Loop needs of its node. All fields are required.
type Config struct {
	Name        string
	Incarnation uint64
	Timing      lease.Timing
	Clock       lease.Clock
	Log         *slog.Logger
	Store       *store.Store
	Fabric      transport.Fabric
	Permit      *leaseholder.Permit
	Enforcer    *leaseholder.Enforcer
	Executor    *executor.Executor
	Wire        Wire
	Marks       Marks

	// Call tests TCP in both directions, then sends a request to another node. Commit proposes an entry until the log has it.
	Call   func(ctx context.Context, node, path string, in, out any) error
	Commit func(context.Context, command.Entry) error
	// Query is Call without the test of the connection.
	Query func(ctx context.Context, node, path string, in, out any) error
	// Fence runs the fence devices; it calls [Loop.BeginFencing] and [Loop.Turn].
	Fence func(ctx context.Context, target, reason string) error
	// AwaitOff returns true as soon as the devices report that a node is off. SeenOn asks once whether this one is on.
	AwaitOff func(ctx context.Context, node string) bool
	SeenOn   func(context.Context) bool
	// Post hands an event to the controller, BeatNow has a beat sent, and the Notify functions raise alerts. None may wait.
	Post         func(controller.Event)
	BeatNow      func()
	Notify       func(pair.Report)
	NotifyHiccup func(peer string, h pair.Hiccup)
}

// Loop runs this machine's half of a pair. Make it with [New] before the store runs, and call [Loop.Run] once.
//
// Pass it the datagrams of other nodes ([Loop.Receive], [Loop.NoteTraffic]) and the peer's requests ([Loop.Answer],
// [Loop.NetInfo]). Ask [Loop.Mode] what the node may do now. Call [Loop.BeginFencing] before every fencing, or its success
// is no proof, and [Loop.Resign] before a shutdown. It is safe for concurrent use.
type Loop struct {
	cfg      Config
	wakeup   chan struct{}      // wakes the loop
	writing  chan struct{}      // a lock for changing Marks.Dirty; not a mutex, because the disk may hang
	amending chan struct{}      // a lock for the configuration changes on a branch; taken before writing
	stepDone wake.Bell          // rings after each step
	arming   wake.Bell          // rings when Actions.Arm changes
	end      context.CancelFunc // cancels all jobs

	mu          sync.Mutex // guards the rest, except for loopState
	detector    pair.Detector
	marks       Marks
	decision    pair.Decision
	reunions    pair.Reunions
	peer        string
	sent        pair.Heartbeat // the last one
	scope       *pair.Scope    // nil without a branch
	pause       time.Duration  // how long a restart of the daemon on a branch may take; see Pause
	rideOutCap  time.Duration  // on the clock; 0 for none
	turnEnds    time.Duration  // on the clock
	tieBreakers []string
	prechecked  prechecked
	learned     learned
	beacons     beaconConfig
	cables      cables
	stale       pair.StaleWatch
	// peerMayHaveServed is the time of the last survey for which [pair.Survey.PeerMayServe] held.
	peerMayHaveServed time.Time
	findings

	loopState
}

// findings is what jobs and callers have found out for the next step.
type findings struct {
	spared     lease.Spared
	leaving    bool // between Resign and Stay
	revoked    bool // the peer has refused this machine's certificate
	meetResult pair.MeetResult
	survey     pair.Survey
	pinged     time.Duration // when the newest answered ping was sent; 0 for never
	lastBeacon receivedBeacon
	power      pair.Power
	tail       *cib.CIB // the CIB after the whole log, as it was at the start
	tailAt     uint64   // the log index of tail

	carried         pair.Amendments // Marks.carried, until the log has them
	rollbackUnsaved bool            // the disk lacks Marks.Rollback

	proof        pair.Proof
	fenced       command.Fencing // the record of that proof
	fencings     int             // how many fencings of the peer are running
	attemptEnded bool
	failure      string // why the last attempt failed
}

// newestCIB returns the applied CIB, or tail if that is newer: after a start, raft applies nothing without a leader.
func (n *findings) newestCIB(snap store.Snapshot) *cib.CIB {
	if snap.Index < n.tailAt {
		return n.tail
	}
	return snap.CIB
}

// loopState is what only the loop's goroutine uses.
type loopState struct {
	machine      pair.Machine
	jobs         jobs
	lastStepAt   time.Duration        // when the last step was made
	pendingAttrs []command.AttrChange // the attribute changes of the last branch, until the log has them
	earlierOwned map[string]bool      // the instances that an earlier branch could run, until this one may too
	settings     settings
	sparing      sparing
}

// New makes a Loop. The store must not run yet, because its log may be one that the peer must not get.
func New(cfg Config) *Loop {
	p := &Loop{cfg: cfg, wakeup: make(chan struct{}, 1), writing: make(chan struct{}, 1), amending: make(chan struct{}, 1), marks: cfg.Marks}
	p.lastStepAt = cfg.Clock()
	p.detector = pair.NewDetector(cfg.Timing, cfg.Incarnation, p.lastStepAt)
	p.jobs.running = map[string]context.CancelFunc{}
	p.jobs.life, p.end = context.WithCancel(context.Background())
	role, peer := voteRoleOf(cfg.Store)
	p.peer, p.carried = peer, cfg.Marks.carried
	p.stale = pair.NewStaleWatch(cfg.Store.LastIndex())
	p.loadSegment()
	p.machine, p.decision = pair.Start(cfg.Timing, role, cfg.Marks.Armed)
	p.applyTransition(pair.Decision{}, p.decision)
	return p
}

// Run works until ctx is done.
func (p *Loop) Run(ctx context.Context) {
	context.AfterFunc(ctx, p.end)
	if !p.cfg.Executor.Loaded(ctx) {
		return
	}
	defer p.jobs.wait.Wait()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		timer.Reset(cmp.Or(p.step(), time.Hour))
		p.stepDone.Ring()
		if !p.sleep(ctx, timer.C) {
			return
		}
	}
}

// sleep returns when it is time for the next step; false if ctx has ended.
func (p *Loop) sleep(ctx context.Context, timer <-chan time.Time) bool {
	for {
		next := p.cfg.Store.Snapshot().Next
		if role, _ := voteRoleOf(p.cfg.Store); role != p.decision.Facts.VoteRole { // only the loop changes the decision
			return ctx.Err() == nil
		}
		select {
		case <-ctx.Done():
			return false
		case <-timer:
			return true
		case <-p.wakeup:
			return true
		case <-next:
		}
	}
}

// Tick is called whenever the node sends a lease request (a beat). A healthy pair makes its step then, so that the heartbeat is
// sent together with the beat. A separate timer would wake both machines once more. It never waits.
func (p *Loop) Tick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if atRest(p.decision) {
		wake.Nudge(p.wakeup)
	}
}

// AwaitFirstHeartbeat returns when this run of the daemon has sent a heartbeat, or at once if the node is in no pair.
func (p *Loop) AwaitFirstHeartbeat(ctx context.Context) {
	p.await(ctx, func() bool {
		role, _ := voteRoleOf(p.cfg.Store)
		return role == pair.NoPair || p.sent.Seq > 0
	})
}

// change calls set under the lock, and wakes the loop.
func (p *Loop) change(set func()) {
	p.mu.Lock()
	set()
	p.mu.Unlock()
	wake.Nudge(p.wakeup)
}

// changeIfActive is change for a job. It drops the result of a job that has been cancelled.
func (p *Loop) changeIfActive(job context.Context, set func()) {
	p.change(func() {
		if job.Err() == nil {
			set()
		}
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

// answerEvery is how many heartbeats of the peer may go unanswered before this machine sends one early: the peer's timeout may be
// shorter.
const answerEvery = 3

// receive passes a heartbeat of the peer to the detector, and wakes the loop if it needs a quick reaction.
func (p *Loop) receive(from string, heartbeat pair.Heartbeat, take func(*pair.Detector, time.Duration, pair.Heartbeat)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := p.decision.Facts
	if f.VoteRole == pair.NoPair && from != "" {
		p.setPeer(from)
	}
	if from != p.peer || f.Withdrawn {
		return
	}
	if p.stale.Hear(p.sent.Stamp, heartbeat) {
		p.noteRollback()
	}
	was := p.detector.Last.State
	take(&p.detector, p.cfg.Clock(), heartbeat)
	is := p.detector.Last.State
	answerDue := p.detector.Last.Seq >= p.sent.Echo.Seq+answerEvery
	if was != is || answerDue || f.Contact != pair.InTouch {
		wake.Nudge(p.wakeup)
	}
}

// setPeer makes a node the peer, and forgets what was heard of another one. The caller holds p.mu.
func (p *Loop) setPeer(peer string) {
	if peer != p.peer {
		p.peer = peer
		p.detector.Forget(p.cfg.Clock())
	}
}

// NoteTraffic records any other datagram from a node as a sign of life. It never waits.
func (p *Loop) NoteTraffic(from string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if from == p.peer && !p.decision.Facts.Withdrawn {
		p.detector.NoteTraffic(p.cfg.Clock())
	}
}

// Known returns snap with the newest CIB on this machine, for display: after a boot alone, raft has applied nothing.
func (p *Loop) Known(snap store.Snapshot) store.Snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	snap.CIB = p.newestCIB(snap)
	return snap
}

// Mode returns the rules under which the node works now.
func (p *Loop) Mode() pair.Mode {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.decision.Mode(p.report(), p.scope, p.logLacksSome(), p.detector.Last.Dirty && p.peerIsHeard())
}

// logLacksSome reports whether no DC may plan yet, because this machine has something to commit first. The caller holds p.mu.
func (p *Loop) logLacksSome() bool { return p.marks.Dirty || len(p.carried) > 0 }

// Resign gives this machine's vote to its peer, and returns when the peer has it or cannot take it. It lasts until [Loop.Stay].
func (p *Loop) Resign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timing.NoProgressTimeout)
	defer cancel()
	p.change(func() { p.leaving = true })
	p.await(ctx, func() bool { return p.decision.ResignationIsOver() })
}

// Stay cancels Resign and Pause.
func (p *Loop) Stay() { p.change(func() { p.leaving, p.pause = false, 0 }) }

// Pause prepares a restart of the daemon on a branch, where nobody can grant one. It returns false in other states.
func (p *Loop) Pause(span time.Duration) (apart bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.decision.State.Apart() {
		p.pause = span
		p.hold()
	}
	return p.decision.State.Apart()
}

// hold renews or ends the lease that the daemon grants itself, as the decision says. The caller holds p.mu.
func (p *Loop) hold() {
	if p.decision.Actions.HeldLease > pair.Nothing {
		p.cfg.Permit.Hold(max(p.cfg.Timing.NodeLease, p.pause))
	} else {
		p.cfg.Permit.Hold(0)
	}
	p.cfg.Permit.CapRideOut(p.rideOutCap)
}

// await waits until holds, which is called under the lock after each step, is true. It returns false if ctx ends.
func (p *Loop) await(ctx context.Context, holds func() bool) bool {
	return p.awaitAt(ctx, &p.stepDone, holds)
}

// awaitAt is await for a condition that changes only when a bell rings.
func (p *Loop) awaitAt(ctx context.Context, bell *wake.Bell, holds func() bool) bool {
	for ctx.Err() == nil {
		moved := bell.Wait()
		p.mu.Lock()
		ok := holds()
		p.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
	return false
}

// report returns the state of the pair for display. The caller holds p.mu.
func (p *Loop) report() pair.Report {
	r := pair.Report{Node: p.cfg.Name, Peer: p.peer, State: p.decision.State, Facts: p.decision.Facts, FenceError: p.failure, Proxied: p.learned.text,
		TieBreakers: strings.Join(p.tieBreakers, ", "), TieBreakersSilent: p.lastPrecheck().TieBreaker == pair.Unanswered}
	r.TakesIn = pair.WholeSeconds(p.decision.TakesIn)
	r.Exposure = p.exposure()
	if slices.Contains(p.tieBreakers, p.prechecked.own) { // the option may have been corrected since the last check
		r.OwnTieBreaker = p.prechecked.own
	}
	return r
}

// entry makes a log entry in the name of the daemon.
func (p *Loop) entry(kind command.Kind) command.Entry {
	return command.OwnEntry(kind, p.cfg.Name, time.Now())
}

// Reunions returns how often the two machines have rejoined in this run of the daemon.
func (p *Loop) Reunions() pair.Reunions {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reunions
}
