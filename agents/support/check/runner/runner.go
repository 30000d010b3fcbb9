// Package runner schedules health checks. It probes each distinct check once per interval, however many subscribe to
// it, and notifies the subscribers of changes.
//
// [Runner.Run] owns all jobs in one goroutine with one timer; each probe has a goroutine while it runs. A probe that
// does not return by its timeout counts as failed, and is not repeated until it has returned. So a server or disk that
// hangs never delays the other checks.
package runner

import (
	"container/heap"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"systole/agents/support/check"
	"systole/agents/support/check/probe"
	"systole/agents/support/process"
)

const (
	// maxProbes limits concurrent probes. It is far above a thousand servers that all time out together.
	maxProbes = 4096
	// maxScripts limits concurrent scripts, each of which is at least one process.
	maxScripts = 64
	// grace is how long a probe may take to return after its timeout. A UDP check passes by reaching its timeout, and
	// must not fail because this machine is overloaded.
	grace = time.Second
	// shutdownTimeout is how long Run waits for cancelled probes. One that is stuck in the kernel is left behind.
	shutdownTimeout = process.TermGrace + grace
)

// Options customize a Runner. The daemon uses the zero value.
type Options struct {
	// New makes the prober of a check; nil is probe.New.
	New func(check.Check) (probe.Prober, error)
	// Started, if not nil, is called with each probe's delay as the probe starts, from many goroutines.
	Started func(late time.Duration)
}

// Runner runs checks. Its methods are safe for concurrent use, before, during
// and after Run.
type Runner struct {
	options Options

	mu    sync.Mutex
	inbox []func() // for Run's goroutine
	wake  chan struct{}

	// Owned by Run's goroutine.
	ctx     context.Context // of the probes
	jobs    map[string]*job // by check.Key
	queue   jobQueue
	pools   [2]pool // [0] for network probes, [1] for scripts
	probing sync.WaitGroup
}

// pool bounds how many probes run at once; the rest wait in order.
type pool struct {
	running, limit int
	waiting        []*job
}

// New makes a runner without checks. It starts nothing.
func New(o Options) *Runner {
	if o.New == nil {
		o.New = probe.New
	}
	return &Runner{
		options: o, wake: make(chan struct{}, 1), jobs: map[string]*job{},
		pools: [2]pool{{limit: maxProbes}, {limit: maxScripts}},
	}
}

// Run probes until ctx is done, and returns when the probes under way have
// ended, except for stuck ones. It is called once.
func (r *Runner) Run(ctx context.Context) error {
	var cancel context.CancelFunc
	r.ctx, cancel = context.WithCancel(ctx)
	defer func() {
		cancel()
		r.await()
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		r.takeInbox()
		for len(r.queue) > 0 && !r.queue[0].at.After(time.Now()) {
			r.handleDue(r.queue[0])
		}
		if len(r.queue) > 0 {
			timer.Reset(time.Until(r.queue[0].at))
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.wake:
		case <-timer.C:
		}
	}
}

func (r *Runner) await() {
	ended := make(chan struct{})
	go func() {
		r.probing.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(shutdownTimeout):
	}
}

// Subscribe adds a check, which starts with the verdict from. If an equal check is already running, it is shared and keeps its
// state. So to replace subscriptions without losing state, subscribe to the new ones before cancelling the old ones.
//
// notify, if not nil, is called from Run's goroutine after each change that the
// server's weight depends on, and once at the start if something is known
// already; it must not block.
func (r *Runner) Subscribe(c check.Check, from check.Verdict, notify func(check.Status)) (*Subscription, error) {
	prober, err := r.options.New(c)
	if err != nil {
		return nil, err
	}
	s := &Subscription{runner: r, key: c.Key(), notify: notify}
	first := check.NewState(c, from, time.Now()).Status()
	s.status.Store(&first) // what Status returns until Run has created the job
	r.post(func() {
		j := r.jobs[s.key]
		if j == nil {
			j = &job{check: c, probe: prober, state: check.NewState(c, from, time.Now())}
			r.jobs[s.key] = j
			j.at = j.state.Due()
			heap.Push(&r.queue, j)
		}
		j.subscriptions = append(j.subscriptions, s)
		s.publish(j.state.Status(), j.state.Status().Verdict != check.Unknown)
	})
	return s, nil
}

// Subscription is one subscriber's handle on a check.
type Subscription struct {
	runner    *Runner
	key       string
	notify    func(check.Status)
	status    atomic.Pointer[check.Status]
	cancelled atomic.Bool
}

// Status returns the newest result, including changes that did not trigger notify.
func (s *Subscription) Status() check.Status {
	if known := s.status.Load(); known != nil {
		return *known
	}
	return check.Status{}
}

// RepeatIfDown brings the next probe forward if the verdict is down, unless one is under way.
func (s *Subscription) RepeatIfDown() {
	r := s.runner
	r.post(func() {
		j := r.jobs[s.key]
		if j == nil || j.state.Status().Verdict != check.Down {
			return
		}
		if idle := j.cancel == nil && slices.Contains(r.queue, j); idle {
			j.at = time.Now()
			heap.Fix(&r.queue, j.index)
		}
	})
}

// Cancel ends the subscription. A notification under way may still arrive.
func (s *Subscription) Cancel() {
	if s.cancelled.Swap(true) {
		return
	}
	s.runner.post(func() { s.runner.unsubscribe(s) })
}

func (s *Subscription) publish(status check.Status, notify bool) {
	s.status.Store(&status)
	if notify && s.notify != nil && !s.cancelled.Load() {
		s.notify(status)
	}
}

// post queues a function for Run's goroutine. The inbox holds at most one result per check, and subscribers' calls.
func (r *Runner) post(f func()) {
	r.mu.Lock()
	r.inbox = append(r.inbox, f)
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *Runner) takeInbox() {
	r.mu.Lock()
	inbox := r.inbox
	r.inbox = nil
	r.mu.Unlock()
	for _, f := range inbox {
		f()
	}
}

// handleDue queues a job's next probe or, if the last one has still not returned, counts that as failed.
func (r *Runner) handleDue(j *job) {
	if j.cancel != nil {
		j.late = true
		r.observe(j, check.Result{Reason: "no answer within " + j.check.Spec.Timeout.String() + ", and the health check itself is stuck", Took: time.Since(j.began)})
		return
	}
	heap.Remove(&r.queue, j.index)
	p := r.pool(j)
	p.waiting = append(p.waiting, j)
	r.startWaiting(p)
}

// startWaiting starts waiting probes until the pool is full.
func (r *Runner) startWaiting(p *pool) {
	for len(p.waiting) > 0 && p.running < p.limit {
		j := p.waiting[0]
		p.waiting = p.waiting[1:]
		p.running++
		r.start(j)
	}
}

func (r *Runner) start(j *job) {
	slot := j.at
	j.began, j.late = time.Now(), false
	var ctx context.Context
	ctx, j.cancel = context.WithTimeout(r.ctx, j.check.Spec.Timeout)
	j.at = j.began.Add(j.check.Spec.Timeout + grace)
	heap.Push(&r.queue, j)
	r.probing.Go(func() {
		if r.options.Started != nil {
			r.options.Started(time.Since(slot))
		}
		began := time.Now()
		result := j.probe(ctx)
		result.Took = time.Since(began)
		r.post(func() { r.finish(j, result) })
	})
}

// finish records a probe's result, unless the probe has been counted as failed already.
func (r *Runner) finish(j *job, result check.Result) {
	j.cancel()
	j.cancel = nil
	if !j.unused() && !j.late && r.ctx.Err() == nil {
		r.observe(j, result)
	}
	p := r.pool(j)
	p.running--
	r.startWaiting(p)
}

func (r *Runner) observe(j *job, result check.Result) {
	changed := j.state.Observe(result, time.Now())
	j.at = j.state.Due()
	heap.Fix(&r.queue, j.index)
	for _, s := range j.subscriptions {
		s.publish(j.state.Status(), changed)
	}
}

// unsubscribe removes a subscription, and the check with its last one.
func (r *Runner) unsubscribe(s *Subscription) {
	j := r.jobs[s.key]
	j.subscriptions = slices.DeleteFunc(j.subscriptions, func(other *Subscription) bool { return other == s })
	if !j.unused() {
		return
	}
	delete(r.jobs, s.key)
	p := r.pool(j)
	if i := slices.Index(p.waiting, j); i >= 0 {
		p.waiting = slices.Delete(p.waiting, i, i+1)
		return
	}
	heap.Remove(&r.queue, j.index)
	if j.cancel != nil {
		j.cancel() // the probe returns, and finish frees its place in the pool
	}
}

func (r *Runner) pool(j *job) *pool {
	if j.check.Spec.Kind == check.Script {
		return &r.pools[1]
	}
	return &r.pools[0]
}
