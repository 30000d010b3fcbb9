package executor

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"systole/resources"
)

// This file is the executor's main goroutine. It gives events to the machine (machine.go), saves the state, and only
// then starts agents, answers callers and delivers reports. Nothing may begin before it is saved: after a crash the
// next daemon must know of it.

const (
	// hungGrace is how long an agent may take after its timeout to end its processes. After that the operation counts as
	// timed out, even if the agent has not returned. Otherwise an agent that hangs in the kernel would block the stop that must
	// follow.
	hungGrace = 3 * time.Second
	// retryFirst and retryMax are the shortest and the longest pause after a failed delivery of reports.
	retryFirst = 20 * time.Millisecond
	retryMax   = time.Second
	// eventsAtOnce is how many events are handled before the state is saved and new operations begin.
	eventsAtOnce = 256
)

// loop is the state of Run: the machine, and what it has started.
type loop struct {
	*Executor
	m          *machine
	ctx        context.Context
	events     chan func(now time.Time)               // from goroutines of this loop
	running    map[*job]context.CancelCauseFunc       // cancels each running job
	watching   map[string]watch                       // by resource
	outlived   map[string]func(context.Context) error // by resource: waits for the processes that an earlier daemon has left
	delivering bool                                   // a call of Config.Sink is under way
	tasks      sync.WaitGroup
	unsaved    bool // the last save has failed, and that has been logged

	givingUp atomic.Bool // a copy of machine.givingUp, which running stops may read
}

// watch is a running call of resources.Watcher.
type watch struct {
	since int // resource.seq when the watch began; another start needs a new watch
	stop  context.CancelFunc
}

// Run takes over the resources in the saved state, then works until ctx is done. It never stops resources at its end. Running
// operations are interrupted, and the saved state says so. Call it only once. It returns an error if the saved state cannot be
// read.
func (e *Executor) Run(ctx context.Context) error {
	defer close(e.closed)
	l := &loop{
		Executor: e, m: newMachine(e.cfg.Incarnation, e.cfg.Parallel), ctx: ctx,
		events: make(chan func(time.Time)), running: map[*job]context.CancelCauseFunc{}, watching: map[string]watch{},
	}
	l.m.vouches = e.cfg.Vouches
	l.m.spared = e.cfg.Spared
	if e.cfg.State != nil {
		data, err := e.cfg.State.Load()
		if err == nil && len(data) > 0 {
			err = l.m.adopt(data, time.Now())
		}
		if err != nil {
			return err
		}
		if n := len(l.m.resources); n > 0 {
			e.log.Info("taking over running resources", "count", n, "undelivered", len(l.m.out))
		}
		l.m.incomplete = l.m.incomplete || len(data) == 0 && !e.cfg.Fresh // the state file was lost since the boot
	}
	active := l.m.active()
	e.active.Store(&active)
	close(e.loaded)
	if l.m.owner == "" {
		l.m.owner, l.m.dirty = rand.Text(), true
	} else if e.cfg.Outlived != nil {
		l.outlived = e.cfg.Outlived(l.m.owner + "/")
	}
	l.serve()
	l.tasks.Wait()
	if l.m.dirty || !l.m.stale.IsZero() {
		l.save()
	}
	return nil
}

// serve is the main loop: it carries out the machine's decisions, then waits for a call, an event or the next due time.
func (l *loop) serve() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var answers []chan struct{} // closed by perform, to release the callers
	for {
		answers = l.perform(answers)
		if at, ok := l.m.next(); ok {
			timer.Reset(time.Until(at))
		} else {
			timer.Stop()
		}
		select {
		case <-l.ctx.Done():
			return
		case <-timer.C:
		case c := <-l.calls:
			answers = append(answers, l.take(c))
		case f := <-l.events:
			f(time.Now())
		}
		for range eventsAtOnce { // take the other events that are ready, so that one save covers them all
			select {
			case c := <-l.calls:
				answers = append(answers, l.take(c))
				continue
			case f := <-l.events:
				f(time.Now())
				continue
			default:
			}
			break
		}
	}
}

func (l *loop) take(c call) (ended chan struct{}) {
	c.do(l.m, time.Now())
	return c.ended
}

// perform carries out what the machine has decided. It must first save and publish the state, then release the callers, then
// begin operations, so that the saved state has everything that may be running. It returns answers emptied, for reuse.
func (l *loop) perform(answers []chan struct{}) []chan struct{} {
	m, now := l.m, time.Now()
	m.tick(now)
	l.givingUp.Store(m.givingUp())
	if m.dirty {
		l.save()
	}
	active := m.active()
	l.active.Store(&active)
	l.unrecorded.Store(m.hasUnrecordedFailure())
	for _, ended := range answers {
		close(ended)
	}
	for _, j := range m.interrupt {
		if cancel := l.running[j]; cancel != nil {
			cancel(errors.New(cmp.Or(j.abandoned, j.failReason)))
		}
	}
	for _, j := range m.launch {
		l.begin(j)
	}
	m.interrupt, m.launch = nil, nil
	l.watch(now)
	l.deliver()
	if m.idle != nil && m.settled() {
		close(m.idle)
		m.idle = nil
	}
	return answers[:0]
}

// save saves the state. If that fails, the executor goes on and tries again at the next change. Only a restart of the
// daemon before that would miss the newest changes.
func (l *loop) save() {
	l.m.dirty, l.m.stale = false, time.Time{}
	if l.cfg.State == nil {
		return
	}
	data, err := l.m.encode()
	if err == nil {
		err = l.cfg.State.Save(data)
	}
	if err != nil && !l.unsaved {
		l.log.Error("the list of active resources could not be saved; if the daemon restarts now, it will not know about the latest changes", "err", err)
	}
	l.m.dirty, l.unsaved = err != nil, err != nil
}

// send hands an event to Run's goroutine. It does nothing when Run has ended.
func (l *loop) send(f func(now time.Time)) {
	select {
	case l.events <- f:
	case <-l.ctx.Done():
	}
}

// begin runs a job in a goroutine of its own, and sends the result to the machine.
func (l *loop) begin(j *job) {
	ctx, cancel := context.WithCancelCause(resources.WithMark(l.ctx, l.m.owner+"/"+j.res.id))
	l.running[j] = cancel
	ctx = l.withOccasion(ctx, j)
	leftovers := l.outlived[j.res.id]
	migration := Order{Op: j.runsWith(), StopTimeout: j.res.stopTimeout} // announced to the target of a migrate_to
	lapses := l.cfg.Lapses()
	// After a brief outage the DC may repeat a migrate_to. If the resource has already moved, succeed without running the agent.
	alreadySent := j.res.sentTo != "" && j.res.sentTo == destination(j.run)
	l.tasks.Go(func() {
		defer cancel(nil)
		err := l.await(ctx, leftovers, j.res.id)
		awaited := err == nil
		if awaited && j.run.Action == resources.ActionMigrateTo && l.cfg.Announce != nil {
			err = l.cfg.Announce(ctx, migration)
		}
		res := resources.Result{Status: resources.StatusError, Code: resources.ErrGeneric}
		switch {
		case err != nil:
			res.Reason = err.Error()
		case alreadySent:
			res = resources.Result{}
		default:
			res = l.withinTimeout(ctx, j)
		}
		if l.ctx.Err() != nil {
			return // the daemon ends: the next run finds the operation in the saved state
		}
		unleased := !l.leased()
		lapsed := unleased || l.cfg.Lapses() != lapses
		l.send(func(now time.Time) {
			j.lapsed = lapsed
			delete(l.running, j)
			if awaited {
				delete(l.outlived, j.res.id)
			}
			l.m.done(j, res, unleased, now)
		})
	})
}

// await waits until the processes have ended that an operation of an earlier run of the daemon has left. No other
// operation of the resource may begin before that. Without a lease there is no time to wait, so they are ended at once.
func (l *loop) await(ctx context.Context, outlived func(context.Context) error, id string) error {
	if outlived == nil {
		return nil
	}
	l.log.Info("an operation that began before the daemon restarted is still running: waiting for it to finish", "rsc", id)
	if !l.leased() && !l.cfg.Spared(id) {
		ended, cancel := context.WithCancel(ctx)
		cancel()
		ctx = ended
	}
	return outlived(ctx)
}

// withinTimeout runs a job's operation in the time that it has.
func (l *loop) withinTimeout(ctx context.Context, j *job) resources.Result {
	timeout := cmp.Or(j.run.Timeout, resources.DefaultTimeout)
	if j.run.Action != resources.ActionStart {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return l.execute(ctx, j.run, timeout)
	}
	limit := func() time.Duration { return l.cfg.MaxStartTime(j.res.id) }
	extended := newOvertime(ctx, timeout, limit, func(reason string) {
		l.send(func(now time.Time) { l.m.progressed(j, reason, now) })
	})
	defer extended.cancel(nil)
	res := l.execute(extended, j.run, timeout)
	if errors.Is(extended.Err(), context.DeadlineExceeded) && res.Failed(j.run) {
		res.Reason += extended.explain(timeout)
	}
	return res
}

// execute runs one operation until ctx ends.
func (l *loop) execute(ctx context.Context, op resources.Op, timeout time.Duration) resources.Result {
	agent, err := l.cfg.Lookup(op.Agent)
	if err != nil {
		return resources.Result{Status: resources.StatusNotInstalled, Code: resources.ErrInstalled, Reason: err.Error()}
	}
	ended := make(chan resources.Result, 1)
	// This is the last check of the lease before the agent runs. If the node freezes just after it, the kernel guard,
	// fencing and the stop in machine.done still protect the resource.
	if op.Action.MayActivate() && !l.leased() {
		return resources.Result{Status: resources.StatusCancelled, Code: resources.CodeNone, Reason: "not run: the node lease (this node's permission to run resources) has expired"}
	}
	go func() { ended <- agent.Execute(ctx, op) }() // the code below waits for it, but not for ever
	select {
	case res := <-ended:
		return timedOut(ctx, res, op, timeout)
	case <-ctx.Done():
	}
	grace := time.NewTimer(hungGrace)
	defer grace.Stop()
	select {
	case res := <-ended:
		return timedOut(ctx, res, op, timeout)
	case <-grace.C:
		l.log.Error("an agent is still running after its timeout", "rsc", instanceID(op), "op", string(op.Action), "timeout", timeout)
		return timedOut(ctx, resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}, op, timeout)
	}
}

// timedOut changes the result of an agent that took too long into a timeout, unless it has given a clear answer.
func timedOut(ctx context.Context, res resources.Result, op resources.Op, timeout time.Duration) resources.Result {
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return res
	}
	if res.Status != resources.StatusDone {
		res.Status = resources.StatusTimeout
	}
	setting := "op " + string(op.Action)
	if op.Action == resources.ActionMonitor {
		setting += fmt.Sprintf(" interval=%gs", op.Interval.Seconds())
	}
	return res.Late(timeout, setting+" timeout=")
}

// watch starts and cancels the calls of resources.Watcher, so that exactly the resources that need one have one.
func (l *loop) watch(now time.Time) {
	for id, w := range l.watching {
		if r := l.m.resources[id]; r == nil || r.seq != w.since || !l.m.watched(r, now) {
			w.stop()
			delete(l.watching, id)
		}
	}
	for id, r := range l.m.resources {
		if _, ok := l.watching[id]; ok || !l.m.watched(r, now) {
			continue
		}
		ctx, stop := context.WithCancel(l.ctx)
		since, op := r.seq, r.watchOp()
		l.watching[id] = watch{since, stop}
		agent, err := l.cfg.Lookup(op.Agent)
		watcher, ok := agent.(resources.Watcher)
		if err != nil || !ok {
			stop() // the entry stays, so that Lookup is not called again
			continue
		}
		l.tasks.Go(func() {
			defer stop()
			if watcher.Watch(ctx, op) && ctx.Err() == nil {
				l.send(func(now time.Time) {
					if w, ok := l.watching[id]; ok && w.since == since {
						l.m.notice(id, now)
					}
				})
			}
		})
	}
}

// deliver hands the oldest reports to the sink, one batch at a time.
func (l *loop) deliver() {
	if l.delivering || len(l.m.out) == 0 {
		return
	}
	l.delivering = true
	batch := l.m.undelivered()
	l.tasks.Go(func() {
		for wait := retryFirst; ; wait = min(2*wait, retryMax) {
			err := l.cfg.Sink(l.ctx, batch)
			if err == nil {
				break
			}
			l.log.Debug("operation results could not be written to the replicated log yet", "count", len(batch), "err", err)
			retry := time.NewTimer(wait)
			select {
			case <-retry.C:
			case <-l.ctx.Done():
				retry.Stop()
				return
			}
		}
		l.send(func(now time.Time) {
			l.delivering = false
			l.m.delivered(len(batch), now)
		})
	})
}
