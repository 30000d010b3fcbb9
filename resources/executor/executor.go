// Package executor runs the agents on this node; Pacemaker calls this part the LRM. crm/node gives it the orders of the
// DC (the node that coordinates the cluster), and writes its reports into the replicated log. Operations of one resource run one
// after the other, those of different resources at the same time. It also runs the recurring monitors.
//
// It must never start a resource without an order. It does not decide whether a failed resource is recovered: the DC does.
// It never takes a resource for stopped without a clear answer of the agent.
//
// [Executor.Run] has one goroutine that owns all state: machine.go decides, loop.go carries that out. Each running
// operation has a goroutine of its own. Processes are started by the agents, not by this package, so tests can run all
// of it in virtual time.
//
// A [Store] keeps the list of active resources across a restart of the daemon. The next run probes them, continues the
// recurring monitors and delivers reports that were not delivered. DESIGN.md has the rules and the reasons.
package executor

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"systole/resources"
)

// Config is what an executor needs from its caller. The lease is the node's time-limited permission to run resources.
type Config struct {
	// Node is this node's name. Incarnation is unique to this run of the daemon.
	Node        string
	Incarnation string
	// Lookup finds an agent. If it returns an error, the operation's result is "not installed".
	Lookup func(resources.AgentID) (resources.Agent, error)
	// Sink writes reports into the log. It is called again with the same reports until it succeeds. It gets at most MaxBatch
	// reports at a time, in order, and may take as long as it needs.
	Sink func(context.Context, []Report) error
	// Lease is this node's lease; nil means that it never ends.
	Lease resources.Lease
	// State must keep its content across a restart of the daemon and lose it at a reboot; nil keeps nothing.
	State Store
	// Fresh means that this is the first run of the daemon since the boot. Then nothing can run that is missing in State.
	Fresh bool
	// Outlived finds processes that operations of an earlier run of the daemon have left running. The keys are the
	// marks (resources.Mark) without the prefix. Each function waits until the processes have ended. It ends them
	// itself when the operation's timeout is over or ctx is done, and returns an error if it cannot. nil means that
	// there never are such processes.
	Outlived func(prefix string) map[string]func(ctx context.Context) error
	// Kill ends by force all processes that the operation with the mark of ctx has started. nil does nothing.
	Kill func(ctx context.Context, op resources.Op) error
	// Announce makes the target of a live migration call Expect. The migration begins only after it succeeds. It may be nil.
	Announce func(context.Context, Order) error
	// Vouches reports whether the cluster relies on a guarantee for an agent's resources that ends when this daemon exits. After a
	// restart, such resources are reported once more, even if nothing has changed, to renew that guarantee. nil means none.
	Vouches func(resources.AgentID) bool
	// Guarded reports whether an agent's resources are addresses that the kernel guard blocks when the lease ends.
	// Without a lease, StopAll removes them at once, not in their turn. nil means none.
	Guarded func(resources.AgentID) bool
	// Spared reports whether an instance may keep running without a lease. Its operations are then not interrupted, and
	// StopUnspared and Kill leave it alone. It must not block. nil spares nothing.
	Spared func(instance string) bool
	// FailsPlacingCheck reports whether a check that places a resource does not pass on this node. Its
	// stop is then a recovery. Running stops call it often, and concurrently. nil means never.
	FailsPlacingCheck func(resource string) bool
	// Lapses counts how often the lease has expired and been renewed. A lapse may explain a failure at that time. nil means never.
	Lapses func() uint64
	// MaxStartTime is how long the start of an instance may take while it shows progress. It is asked at each sign of progress, and
	// counts only if it is longer than the timeout. nil means 0.
	MaxStartTime func(instance string) time.Duration
	// Parallel is how many operations may run at the same time; 0 means DefaultParallel. The stops of StopAll do not
	// count.
	Parallel int
	// Log receives the executor's messages; nil discards them.
	Log *slog.Logger
}

// Limits.
const (
	// DefaultParallel is how many operations run at the same time. Agents mostly wait, so it is more than the number of
	// processors.
	DefaultParallel = 16
	// MaxUndelivered is how many reports may wait for the log. When there are so many, new orders are refused with ErrBusy, and
	// recurring monitors pause. No report is ever dropped: operations that were accepted before still add theirs.
	MaxUndelivered = 1024
	// MaxBatch is how many reports one call of Sink gets at most.
	MaxBatch = 64
	// MaxText is the largest size of Output and of Reason in a report, in bytes.
	MaxText = 2048
)

// Executor runs operations on this node. All methods are safe for concurrent
// use and return ErrClosed while Run is not running.
type Executor struct {
	cfg        Config
	log        *slog.Logger
	calls      chan call
	active     atomic.Pointer[[]*Active]
	unrecorded atomic.Bool   // see HasUnrecordedFailure
	loaded     chan struct{} // closed when Run has read the saved state
	closed     chan struct{} // closed when Run has ended
}

// call is a function that a method hands to Run's goroutine. ended is closed when it has run and the state is saved.
type call struct {
	do    func(m *machine, now time.Time)
	ended chan struct{}
}

// New makes an executor. It does nothing before Run.
func New(cfg Config) *Executor {
	cfg.Parallel = cmp.Or(cfg.Parallel, DefaultParallel)
	if cfg.Spared == nil {
		cfg.Spared = noneSpared
	}
	if cfg.Lapses == nil {
		cfg.Lapses = func() uint64 { return 0 }
	}
	if cfg.MaxStartTime == nil {
		cfg.MaxStartTime = func(string) time.Duration { return 0 }
	}
	return &Executor{
		cfg: cfg, log: cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)),
		calls: make(chan call), loaded: make(chan struct{}), closed: make(chan struct{}),
	}
}

// Execute accepts an order or refuses it. It does not wait for the operation; the result comes as a report. When Execute
// returns, an accepted order is saved in State.
func (e *Executor) Execute(ctx context.Context, o Order) error {
	var refused error
	err := e.ask(ctx, func(m *machine, now time.Time) { refused = m.submit(o, e.leased(), now) })
	return cmp.Or(err, refused)
}

// Try runs one operation that a person asked for and returns its result. The same rules apply as for an order, but there is no
// report: the cluster notices the change by its own monitors. Recurring operations go on. When ctx is done, Try stops waiting,
// and the operation goes on.
func (e *Executor) Try(ctx context.Context, o Order) (resources.Result, error) {
	return e.runUnreported(ctx, func(m *machine, now time.Time, answer func(resources.Result)) error {
		return m.try(o, e.leased(), now, answer)
	})
}

// runUnreported lets accept submit an operation that produces no report, and waits for its result.
func (e *Executor) runUnreported(ctx context.Context, accept func(*machine, time.Time, func(resources.Result)) error) (resources.Result, error) {
	var refused error
	ended := make(chan resources.Result, 1)
	if err := e.ask(ctx, func(m *machine, now time.Time) {
		refused = accept(m, now, func(r resources.Result) { ended <- r })
	}); err != nil {
		return resources.Result{}, err
	}
	if refused != nil {
		return resources.Result{}, refused
	}
	select {
	case res := <-ended:
		return res, nil
	case <-ctx.Done():
		return resources.Result{}, context.Cause(ctx)
	case <-e.closed:
		return resources.Result{}, ErrClosed
	}
}

// StopAll stops every resource that is or may be active, one after the other. It begins with the one that was started last, and
// goes on after a failure. Waiting orders are dropped; running operations are interrupted, except stops. If resources may
// still run at the end, the error names them. When ctx is done, StopAll returns, and the stops go on.
func (e *Executor) StopAll(ctx context.Context, reason string) error {
	return e.policy(ctx, policyRun{reason: reason})
}

// StopUnspared is StopAll for the end of the lease: the resources of Config.Spared keep running, with their operations.
func (e *Executor) StopUnspared(ctx context.Context, reason string) error {
	return e.policy(ctx, policyRun{reason: reason, sparing: true})
}

// DemoteAll implements no-quorum-policy=demote. It demotes promoted instances and stops everything that is not an instance of a
// promotable clone. Otherwise it works like StopAll.
func (e *Executor) DemoteAll(ctx context.Context, reason string) error {
	return e.policy(ctx, policyRun{reason: reason, demote: true})
}

// Kill ends by force, all at once, what a StopAll or DemoteAll has not stopped yet. Call StopAll or DemoteAll again
// afterwards, because something may be left.
func (e *Executor) Kill(ctx context.Context, demote bool) error {
	if e.cfg.Kill == nil {
		return nil
	}
	var owner string
	var left []*Active
	if err := e.ask(ctx, func(m *machine, _ time.Time) { owner, left = m.owner, m.unstopped(demote) }); err != nil {
		return err
	}
	errs := make([]error, len(left))
	var tasks sync.WaitGroup
	for i, a := range left {
		e.log.Warn("a resource is taking too long to stop: killing its processes", "rsc", a.ID)
		tasks.Go(func() { errs[i] = e.cfg.Kill(resources.WithMark(ctx, owner+"/"+a.ID), a.Op) })
	}
	tasks.Wait()
	return errors.Join(errs...)
}

// policy starts a policyRun, which stops resources without orders, and waits for its end.
func (e *Executor) policy(ctx context.Context, p policyRun) error {
	e.log.Warn("stopping resources without instructions from the DC", "reason", p.reason, "demote", p.demote)
	done := make(chan error, 1)
	if err := e.ask(ctx, func(m *machine, now time.Time) {
		blocked := e.cfg.Guarded // the guard blocks addresses only without a lease
		if e.leased() {
			blocked = nil
		}
		m.stopAll(p, blocked, now, func(err error) { done <- err })
	}); err != nil {
		return err
	}
	select {
	case err := <-done:
		_ = e.ask(ctx, func(*machine, time.Time) {}) // an empty call, so that Active is up to date on return
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-e.closed:
		return ErrClosed
	}
}

// Interrupt makes a running start or promotion of an instance fail, so that its stop need not wait. The failure is not counted.
func (e *Executor) Interrupt(ctx context.Context, instance, why string) error {
	return e.ask(ctx, func(m *machine, _ time.Time) {
		if r := m.resources[instance]; r != nil && r.current != nil && activatesHere(r.current.run.Action) {
			r.current.failReason = why
			m.interrupt = append(m.interrupt, r.current)
		}
	})
}

// Freeze makes the executor refuse starts and promotions until Thaw. Stops and monitors go on.
func (e *Executor) Freeze(ctx context.Context) error { return e.freeze(ctx, true) }

// Thaw ends Freeze.
func (e *Executor) Thaw(ctx context.Context) error { return e.freeze(ctx, false) }

func (e *Executor) freeze(ctx context.Context, frozen bool) error {
	return e.ask(ctx, func(m *machine, _ time.Time) { m.frozen = frozen })
}

// Loaded waits until Run has read the saved state. It returns false if ctx or Run ends before.
func (e *Executor) Loaded(ctx context.Context) bool {
	select {
	case <-e.loaded:
		return true
	case <-e.closed:
	case <-ctx.Done():
	}
	return false
}

// Settled waits until no operation is running or waiting and every report is delivered.
func (e *Executor) Settled(ctx context.Context) error {
	return e.await(ctx, func(m *machine) chan struct{} {
		if m.idle == nil {
			m.idle = make(chan struct{})
		}
		return m.idle
	})
}

// Delivered waits until the reports that exist now are delivered. It does not wait for operations.
func (e *Executor) Delivered(ctx context.Context) error {
	return e.await(ctx, func(m *machine) chan struct{} {
		if len(m.out) == 0 {
			return nil
		}
		return m.out[len(m.out)-1].delivered
	})
}

// await waits until the channel that pick returns is closed. pick runs in Run's goroutine, and may return nil for no wait.
func (e *Executor) await(ctx context.Context, pick func(*machine) chan struct{}) error {
	var done chan struct{}
	if err := e.ask(ctx, func(m *machine, _ time.Time) { done = pick(m) }); err != nil || done == nil {
		return err
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-e.closed:
		return ErrClosed
	}
}

// ask lets Run's goroutine call do, and waits until that is done and the state is saved.
func (e *Executor) ask(ctx context.Context, do func(*machine, time.Time)) error {
	c := call{do: do, ended: make(chan struct{})}
	select {
	case e.calls <- c:
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-e.closed:
		return ErrClosed
	}
	select {
	case <-c.ended:
		return nil
	case <-e.closed:
		return ErrClosed
	}
}

func (e *Executor) leased() bool { return e.cfg.Lease == nil || e.cfg.Lease.Remaining() > 0 }
