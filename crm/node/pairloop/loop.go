// Package pairloop runs the protocol of a two-node cluster (a pair) on one of its machines. Raft needs both machines
// for a majority, so the pair has rules of its own for the time when the other machine, the peer, is out of reach.
//
// crm/control/pair makes every decision; its DESIGN.md has the rules that comments cite. This package observes, and
// carries out the actions: it sends heartbeats, probes the network, fences the peer, continues as the only raft voter,
// and rejoins. It runs on every node, but sleeps outside a pair.
//
// Some terms:
//
//	CIB       the cluster's configuration and status, which raft's log replicates
//	DC        the node that plans and gives orders
//	branch    a private copy of the CIB, on which a machine works ("is apart") until the peer is back or proven off
//	armed     the machine has every committed change, and so may fence its peer
//	dirty     the machine has started or stopped resources on a branch, which the shared log does not know yet
//	lease     the time for which a node may run resources; if the daemon stops renewing it, they are stopped
//	ride-out  a grace period after the lease, in which the resources that are costly to move keep running
//
// The loop must never wait for the disk or the network, because a late heartbeat may get this machine fenced. Whatever
// takes time runs as a job (jobs.go). step.go has one round of the loop.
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
	Incarnation uint64 // the number of this run of the daemon; it includes the number of the boot
	Timing      lease.Timing
	Clock       lease.Clock
	Log         *slog.Logger
	Store       *store.Store
	Fabric      transport.Fabric
	Permit      *leaseholder.Permit   // this node's lease to run resources
	Enforcer    *leaseholder.Enforcer // stops the resources when that lease ends
	Executor    *executor.Executor
	Wire        Wire  // probes the network
	Marks       Marks // what earlier runs of the daemon have saved

	// Query sends a request to another node. Call does the same, but first tests TCP in both directions.
	Query, Call func(ctx context.Context, node, path string, in, out any) error
	// Commit proposes an entry until the log has it.
	Commit func(context.Context, command.Entry) error
	// Fence runs the fence devices; it calls [Loop.BeginFencing] and [Loop.Turn].
	Fence func(ctx context.Context, target, reason string) error
	// AwaitOff returns true as soon as the fence devices report that a node is off.
	AwaitOff func(ctx context.Context, node string) bool
	// SeenOn asks the fence devices once whether this machine is on.
	SeenOn func(context.Context) bool
	// DetachEvents keeps the events of the log entries after an index, because those entries are about to be discarded.
	DetachEvents func(lastSharedIndex uint64) error

	// These must not wait.
	Post         func(controller.Event)           // hands an event to the controller
	BeatNow      func()                           // sends a lease request ahead of its time
	Notify       func(pair.Report)                // raises an alert about the pair's state
	NotifyHiccup func(peer string, h pair.Hiccup) // raises an alert about a short outage
}

// Loop runs this machine's half of a pair. Make it with [New] before the store runs, and call [Loop.Run] once.
//
// Pass it the datagrams of other nodes ([Loop.Receive], [Loop.NoteTraffic]) and the peer's requests ([Loop.Answer],
// [Loop.NetInfo]). Ask [Loop.Mode] what the node may do now. Call [Loop.BeginFencing] before every fencing, or its
// success is no proof, and [Loop.Resign] before a shutdown. It is safe for concurrent use.
type Loop struct {
	cfg        Config
	wakeup     chan struct{} // wakes the loop
	stepDone   wake.Bell     // rings after each step
	armChanged wake.Bell     // rings when Actions.Arm changes
	cancelJobs context.CancelFunc

	// These locks are held during writes to the disk, which may hang. Hence they are channels, and not mutexes.
	amendLock chan struct{} // for the configuration changes on a branch; taken before dirtyLock
	dirtyLock chan struct{} // for changing Marks.Dirty

	mu       sync.Mutex // guards the rest, except for loopState
	peer     string
	detector pair.Detector  // follows the peer's heartbeats
	lastSent pair.Heartbeat // this machine's last heartbeat
	marks    Marks

	// The loop sets these after each decision.
	decision    pair.Decision
	scope       *pair.Scope   // what may run on the branch; nil without a branch
	reunions    pair.Reunions // counts how often the two have rejoined
	tieBreakers []string      // the configured third hosts, whose answer shows that this machine's network works
	rideOutCap  time.Duration // when the ride-out ends at the latest; 0 for no limit
	turnEndsAt  time.Duration // when this machine's time slot for fencing ends; see proof.go

	restartTime time.Duration // how long a restart of the daemon on a branch may take; see Pause

	// What is known about the network.
	prechecked precheckResult // whether the third hosts answer; see precheck.go
	learned    learnedNetwork // who answers ARP; see segment.go
	beacons    beaconConfig   // how to reach the peer by broadcast; see beacon.go
	cables     cableCheck     // see cables.go

	// The evidence that this machine's data is stale; see stale.go.
	staleWatch        pair.StaleWatch
	peerMayHaveServed time.Time // when a probe last showed that the silent peer might be serving clients

	findings
	loopState
}

// findings is what jobs and callers have found out for the next step.
type findings struct {
	// Raft applies nothing without a leader, so a job reads the whole log once after the start.
	wholeLogCIB   *cib.CIB // nil until then
	wholeLogIndex uint64

	earlierBootAmendments pair.Amendments // configuration changes from before a reboot, until the log has them
	rollbackUnsaved       bool            // this machine was restored from a snapshot; the disk lacks that fact
	sparedList            lease.Spared    // what keeps running when the lease ends; see spared.go

	shuttingDown bool            // between Resign and Stay
	revoked      bool            // the peer has refused this machine's certificate
	meetResult   pair.MeetResult // of the last attempt to rejoin; see meeting.go

	survey     pair.Survey   // the last probe of the network while the peer is silent
	pingSentAt time.Duration // of the newest ping that a tie-breaker has answered; 0 for never
	lastBeacon receivedBeacon

	power             pair.Power      // which machine is on, according to the fence devices
	proof             pair.Proof      // that the peer is off
	fencingRecord     command.Fencing // the record of that proof, for the log
	fencingsRunning   int             // of the peer
	fenceAttemptEnded bool            // the loop's own attempt to fence is over
	fenceError        string          // why it failed
}

// newestCIB returns the CIB that raft has applied, or that of the whole log if that is newer.
func (f *findings) newestCIB(applied store.Snapshot) *cib.CIB {
	if applied.Index < f.wholeLogIndex {
		return f.wholeLogCIB
	}
	return applied.CIB
}

// loopState is what only the loop's goroutine uses.
type loopState struct {
	machine          pair.Machine
	jobs             jobs
	lastStepAt       time.Duration
	pendingAttrs     []command.AttrChange // the attribute changes of the last branch, until the log has them
	earlierBranchOwn map[string]bool      // the instances that an earlier branch could run, until this one may too
	settings         settingsCache
	sparedInputs     sparedInputs
}

// New makes a Loop. The store must not run yet, because its log may be one that the peer must not get.
func New(cfg Config) *Loop {
	p := &Loop{
		cfg: cfg, marks: cfg.Marks,
		wakeup: make(chan struct{}, 1), amendLock: make(chan struct{}, 1), dirtyLock: make(chan struct{}, 1),
	}
	p.lastStepAt = cfg.Clock()
	p.detector = pair.NewDetector(cfg.Timing, cfg.Incarnation, p.lastStepAt)
	p.jobs.running = map[string]context.CancelFunc{}
	p.jobs.life, p.cancelJobs = context.WithCancel(context.Background())
	role, peer := voteRoleOf(cfg.Store)
	p.peer = peer
	p.earlierBootAmendments = cfg.Marks.earlierBootAmendments
	p.staleWatch = pair.NewStaleWatch(cfg.Store.LastIndex())
	p.loadSegment()
	p.machine, p.decision = pair.Start(cfg.Timing, role, cfg.Marks.Armed)
	p.applyTransition(pair.Decision{}, p.decision) // may cut raft off before it has sent anything
	return p
}

// Run works until ctx is done.
func (p *Loop) Run(ctx context.Context) {
	context.AfterFunc(ctx, p.cancelJobs)
	if !p.cfg.Executor.Loaded(ctx) {
		return
	}
	defer p.jobs.wait.Wait()
	timer := time.NewTimer(idlePause)
	defer timer.Stop()
	for {
		timer.Reset(cmp.Or(p.step(), idlePause))
		p.stepDone.Ring()
		if !p.sleep(ctx, timer.C) {
			return
		}
	}
}

// idlePause is the time between two steps outside a pair.
const idlePause = time.Hour

// sleep returns when it is time for the next step; false if ctx has ended. A change of the log ends it only if this
// machine's role as a voter has changed.
func (p *Loop) sleep(ctx context.Context, timer <-chan time.Time) bool {
	for {
		logChanged := p.cfg.Store.Snapshot().Next
		role, _ := voteRoleOf(p.cfg.Store)
		if role != p.decision.Facts.VoteRole { // no lock, because only the loop changes the decision
			return ctx.Err() == nil
		}
		select {
		case <-ctx.Done():
			return false
		case <-timer:
			return true
		case <-p.wakeup:
			return true
		case <-logChanged:
		}
	}
}

// Tick is called whenever the node sends a lease request. A healthy pair makes its step then, so that the heartbeat is
// sent together with the request. A separate timer would wake both machines once more. It never waits.
func (p *Loop) Tick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isHealthy(p.decision) {
		wake.Nudge(p.wakeup)
	}
}

// setAndWake calls set under the lock, and wakes the loop.
func (p *Loop) setAndWake(set func()) {
	p.mu.Lock()
	set()
	p.mu.Unlock()
	wake.Nudge(p.wakeup)
}

// setUnlessCancelled is setAndWake for a job. It drops the result of a job that has been cancelled.
func (p *Loop) setUnlessCancelled(job context.Context, set func()) {
	p.setAndWake(func() {
		if job.Err() == nil {
			set()
		}
	})
}

// await waits until condition, which is called under the lock after each step, is true. It returns false if ctx ends.
func (p *Loop) await(ctx context.Context, condition func() bool) bool {
	return p.awaitAt(ctx, &p.stepDone, condition)
}

// awaitAt is await for a condition that changes only when a bell rings.
func (p *Loop) awaitAt(ctx context.Context, bell *wake.Bell, condition func() bool) bool {
	for ctx.Err() == nil {
		rung := bell.Wait() // before the test, so that no ring is missed
		p.mu.Lock()
		ok := condition()
		p.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-rung:
		case <-ctx.Done():
		}
	}
	return false
}

// Mode returns the rules under which the node works now.
func (p *Loop) Mode() pair.Mode {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The peer's last heartbeat counts only while it is recent.
	peerIsDirty := p.detector.Last.Dirty && p.peerIsHeard()
	return p.decision.Mode(p.report(), p.scope, p.hasUncommittedChanges(), peerIsDirty)
}

// hasUncommittedChanges reports whether this machine has something to commit before a DC may plan. The caller holds
// p.mu.
func (p *Loop) hasUncommittedChanges() bool { return p.marks.Dirty || len(p.earlierBootAmendments) > 0 }

// report returns the state of the pair for display. The caller holds p.mu.
func (p *Loop) report() pair.Report {
	r := pair.Report{
		Node:              p.cfg.Name,
		Peer:              p.peer,
		State:             p.decision.State,
		Facts:             p.decision.Facts,
		FenceError:        p.fenceError,
		Proxied:           p.learned.proxiedText,
		TieBreakers:       strings.Join(p.tieBreakers, ", "),
		TieBreakersSilent: p.lastPrecheck().TieBreaker == pair.Unanswered,
		TakesIn:           pair.WholeSeconds(p.decision.TakesIn),
		Exposure:          p.exposure(),
	}
	// Warn of a tie-breaker that is this machine's own address, unless the option was corrected after the last check.
	if slices.Contains(p.tieBreakers, p.prechecked.localTieBreaker) {
		r.OwnTieBreaker = p.prechecked.localTieBreaker
	}
	return r
}

// Known returns snap with the newest CIB on this machine, for display: after a boot alone, raft has applied nothing.
func (p *Loop) Known(snap store.Snapshot) store.Snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	snap.CIB = p.newestCIB(snap)
	return snap
}

// Reunions returns how often the two machines have rejoined in this run of the daemon.
func (p *Loop) Reunions() pair.Reunions {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reunions
}

// Resign prepares a shutdown. It gives this machine's vote to its peer, and returns when the peer has it or cannot take
// it. It lasts until [Loop.Stay].
func (p *Loop) Resign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timing.NoProgressTimeout)
	defer cancel()
	p.setAndWake(func() { p.shuttingDown = true })
	p.await(ctx, func() bool { return p.decision.ResignationIsOver() })
}

// Pause prepares a restart of the daemon on a branch, so that the resources keep running for restartTime. No DC can
// grant a longer lease there, so the daemon grants that itself. It returns false if the machine is not on a branch.
func (p *Loop) Pause(restartTime time.Duration) (onBranch bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.decision.State.Apart() {
		return false
	}
	p.restartTime = restartTime
	p.renewOwnLease()
	return true
}

// Stay cancels Resign and Pause.
func (p *Loop) Stay() { p.setAndWake(func() { p.shuttingDown, p.restartTime = false, 0 }) }

// renewOwnLease renews or ends the lease that the daemon grants itself. It needs one if the peer may take resources
// over without fencing: should the daemon hang, the lease ends and those resources stop. The caller holds p.mu.
func (p *Loop) renewOwnLease() {
	if peerMayTakeOver := p.decision.Actions.HeldLease > pair.Nothing; peerMayTakeOver {
		p.cfg.Permit.Hold(max(p.cfg.Timing.NodeLease, p.restartTime))
	} else {
		const noOwnLease = 0
		p.cfg.Permit.Hold(noOwnLease)
	}
	p.cfg.Permit.CapRideOut(p.rideOutCap)
}

// entry makes a log entry in the name of the daemon.
func (p *Loop) entry(kind command.Kind) command.Entry {
	return command.OwnEntry(kind, p.cfg.Name, time.Now())
}

// entryTemplate makes such an entry without a kind, for the functions of package command that fill it in.
func (p *Loop) entryTemplate() command.Entry { return p.entry("") }
