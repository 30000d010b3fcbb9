// Package partner is a machine's half of a pair. It gathers the facts for crm/pair, which makes every decision, and carries out the duties: it sends
// pulses, keeps a branch, fences the peer, goes alone and meets the peer again. crm/node runs it on every node; it sleeps unless the cluster has two nodes.
//
// Its loop must never wait for the disk or the network, because a late pulse may get this machine fenced. Whatever takes time is a job.
package partner

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/lease"
	"systole/crm/pair"
	"systole/crm/right"
	"systole/crm/store"
	"systole/crm/transport"
	"systole/crm/wake"
	"systole/resources/executor"
)

// Config is what a partner needs of its node. All fields are required.
type Config struct {
	Name        string
	Incarnation uint64
	Timing      lease.Timing
	Clock       lease.Clock
	Log         *slog.Logger
	Store       *store.Store
	Fabric      transport.Fabric
	Right       *right.Right
	Executor    *executor.Executor
	Wire        Wire
	Marks       Marks

	// Call sends a request to another node, and fails unless a log could pass too. Commit proposes an entry until the log has it.
	Call   func(ctx context.Context, node, path string, in, out any) error
	Commit func(context.Context, command.Entry) error
	// Fence runs the fence devices; after a success it calls what [Partner.Witness] has returned.
	Fence func(ctx context.Context, target, reason string) error
	// Post hands an event to the controller, Hurry has a beat sent, Tell reports to people. None of them may wait.
	Post  func(controller.Event)
	Hurry func()
	Tell  func(pair.Report)

	Without pair.Rule // for tests
}

// Partner is safe for concurrent use.
type Partner struct {
	cfg     Config
	began   time.Duration
	again   chan struct{} // wakes the loop
	writing chan struct{} // taken while the mark Dirty changes; not a mutex, because the disk may hang
	moved   wake.Bell     // rings after each step

	mu     sync.Mutex
	ear    pair.Ear
	marks  Marks
	wanted bool // the mark Armed, as it should be on the disk
	state  pair.State
	facts  pair.Facts
	duties pair.Duties
	peer   string
	sent   pair.Pulse
	scope  *pair.Scope   // nil without a branch
	news                 // from jobs and callers
	pause  time.Duration // of a restart without a grant
	// tieBreakers are the configured ones, silent those that have not answered while the two were together.
	tieBreakers, silent []string
	own                 string // a tie-breaker that is an address of this machine

	loop
}

// news is what others have found out for the next step.
type news struct {
	leaving  bool
	proof    *proof
	talk     pair.Talk
	sight    sight
	announce bool
	tail     *cib.CIB // the CIB after the whole log, as it was at the start
	tailAt   uint64
	failure  string // why the last fencing failed
}

// view is the newest CIB that is known. After a start the log is applied only when there is a leader.
func (n *news) view(snap store.Snapshot) *cib.CIB {
	if snap.Index < n.tailAt {
		return n.tail
	}
	return snap.CIB
}

// loop is what only the loop's goroutine uses.
type loop struct {
	jobs     jobs
	stepped  time.Duration // when the last step was made
	parted   time.Duration // when the machine was last secluded
	joined   time.Duration // when that last ended
	barred   time.Duration // when rule P7 last kept it from taking anything
	ceded    time.Duration // the give-up bound of what it has left to the peer, until a DC knows of that
	worked   time.Duration // when the shared log last worked
	applied  uint64        // its index then
	weight   pair.Weight
	proven   *proof
	carried  []command.AttrChange // what the last branch has changed
	settings settings
}

// New makes the partner. It does nothing before Run.
func New(cfg Config) *Partner {
	now := cfg.Clock()
	p := &Partner{cfg: cfg, began: now, again: make(chan struct{}, 1), writing: make(chan struct{}, 1), ear: pair.NewEar(cfg.Timing, cfg.Incarnation, now),
		marks: cfg.Marks, wanted: cfg.Marks.Armed, duties: pair.Duties{Ignore: cfg.Marks.Armed}}
	p.stepped, p.worked = now, now
	return p
}

// Run works until ctx is done.
func (p *Partner) Run(ctx context.Context) {
	if !p.cfg.Executor.Loaded(ctx) {
		return
	}
	p.jobs.life = ctx
	defer p.jobs.wait.Wait()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		timer.Reset(cmp.Or(p.step(), time.Hour))
		if p.moved.Ring(); !p.sleep(ctx, timer.C) {
			return
		}
	}
}

// sleep returns when it is time for the next step; false if ctx has ended.
func (p *Partner) sleep(ctx context.Context, timer <-chan time.Time) bool {
	for {
		next := p.cfg.Store.Snapshot().Next
		if seat, _ := seatOf(p.cfg.Store); seat != p.facts.Seat { // only the loop changes the facts
			return ctx.Err() == nil
		}
		select {
		case <-ctx.Done():
			return false
		case <-timer:
			return true
		case <-p.again:
			return true
		case <-next:
		}
	}
}

// change sets fields under the lock, and has the loop look at them.
func (p *Partner) change(set func()) {
	p.mu.Lock()
	set()
	p.mu.Unlock()
	wake.Nudge(p.again)
}

// Hear takes a pulse. It never waits.
func (p *Partner) Hear(from string, payload []byte) {
	pulse, err := pair.Decode(payload)
	if err != nil {
		p.cfg.Log.Debug("cannot decode a heartbeat from the other node of the pair", "from", from, "err", err)
		return
	}
	p.hear(from, pulse, (*pair.Ear).Hear)
}

// unanswered is after how many pulses of the peer this machine sends one, whatever its own beat interval: the peer's detect-within may be much shorter.
const unanswered = 3

func (p *Partner) hear(from string, pulse pair.Pulse, take func(*pair.Ear, time.Duration, pair.Pulse)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.facts.Seat == pair.NoPair && from != "" {
		p.peer = from
	}
	if from != p.peer {
		return
	}
	was := p.ear.Last.State
	take(&p.ear, p.cfg.Clock(), pulse)
	is := p.ear.Last.State
	p.announce = p.announce || was != is && (was == pair.Meeting || was == pair.Overruled)
	hurried := p.ear.Last.Seq >= p.sent.Echo.Seq+unanswered
	if was != is || hurried || p.facts.Contact != pair.InTouch || p.facts.Seat == pair.NoPair && is != pair.Unpaired {
		wake.Nudge(p.again)
	}
}

// Overhear notes another datagram of a node. incarnation is that of a beat, else 0. It never waits.
func (p *Partner) Overhear(from string, incarnation uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if from == p.peer || from == "" {
		p.ear.Overhear(p.cfg.Clock(), incarnation)
	}
}

// Known returns a snapshot of this node with the newest CIB that it knows of, for people: a machine that has booted alone has applied nothing.
func (p *Partner) Known(snap store.Snapshot) store.Snapshot {
	p.mu.Lock()
	defer p.mu.Unlock()
	snap.CIB = p.view(snap)
	return snap
}

// State returns the present state.
func (p *Partner) State() pair.State {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state
}

// Ignores says whether this node must promise the policy ignore (rule P4).
func (p *Partner) Ignores() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.duties.Ignore
}

// MayPlan says whether the leader of the shared log may act as DC (rules P9 and P10).
func (p *Partner) MayPlan() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	dirty := p.marks.Dirty || p.ear.Last.Dirty && p.facts.Seat == pair.Voter && p.ear.Silence(p.cfg.Clock()) < p.cfg.Timing.DetectWithin
	return !p.state.Secluded() && !dirty
}

// Resigned says whether a node is the peer, and has given its vote back.
func (p *Partner) Resigned(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return node == p.peer && p.facts.Seat != pair.NoPair && p.facts.Contact != pair.Silent && p.ear.Last.State == pair.Resigned
}

// Resign gives this machine's vote to its peer, and returns when the peer has it or cannot take it. It lasts until [Partner.Stay].
func (p *Partner) Resign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timing.Patience)
	defer cancel()
	p.change(func() { p.leaving = true })
	p.await(ctx, func() bool {
		f := p.facts
		return f.Leaving && (f.Seat != pair.Voter || f.Older || f.Contact != pair.InTouch || p.state.Secluded() || p.state == pair.Resigned && f.Peer == pair.Resigned)
	})
}

// Stay ends Resign, and Pause.
func (p *Partner) Stay() { p.change(func() { p.leaving, p.pause = false, 0 }) }

// Pause prepares a restart of the daemon on a branch, where nobody can grant one. It returns false in other states.
func (p *Partner) Pause(span time.Duration) (apart bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.Apart() {
		p.pause = span
		p.hold()
	}
	return p.state.Apart()
}

// hold needs the lock.
func (p *Partner) hold() {
	if p.duties.Hold {
		p.cfg.Right.Hold(max(p.cfg.Timing.NodeLease, p.pause))
	} else {
		p.cfg.Right.Hold(0)
	}
}

// await returns when a condition holds, which is called under the lock, or when ctx ends.
func (p *Partner) await(ctx context.Context, holds func() bool) bool {
	for ctx.Err() == nil {
		moved := p.moved.Wait()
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

// Report describes the pair to people; false if this node is not in one.
func (p *Partner) Report() (pair.Report, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.report(), p.state != pair.Unpaired
}

// report needs the lock.
func (p *Partner) report() pair.Report {
	r := pair.Report{Node: p.cfg.Name, Peer: p.peer, State: p.state, Facts: p.facts, Failure: p.failure,
		TieBreakers: strings.Join(p.tieBreakers, ", "), Unanswered: len(p.silent) > 0 && slices.Equal(p.silent, p.tieBreakers)}
	if slices.Contains(p.tieBreakers, p.own) { // the option may have been corrected since the last check
		r.Own = p.own
	}
	return r
}

// entry makes a log entry in the name of the daemon.
func (p *Partner) entry(kind command.Kind) command.Entry {
	return command.OwnEntry(kind, p.cfg.Name, time.Now())
}
