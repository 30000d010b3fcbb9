// Package drain ends the TCP connections of an address that is about to leave this machine, so that no client is left
// waiting. It never touches the address itself. See DESIGN.md.
package drain

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"systole/agents/netquery"
)

const (
	// minPollInterval is the shortest pause between two looks at the connections.
	minPollInterval = 10 * time.Millisecond
	// resetCost is a generous estimate of the kernel's work.
	resetCost = 20 * time.Microsecond
	// minStepTime is the time for the resets between two looks. A step that begins after the deadline gets as much.
	minStepTime = 100 * time.Millisecond
	// idleResetTimeout is how long new clients wait for the last look and the resets of idle connections.
	idleResetTimeout = 600 * time.Millisecond
	// abortTimeout bounds the delay of a recovery.
	abortTimeout = time.Second
)

// Drain ends the connections of one address on this machine. Before removing the address, call [Drain.Finish] for a planned stop, or
// [Drain.Abort] after a failure. Neither can fail the stop. It belongs to one goroutine.
type Drain struct {
	Addr netip.Addr
	// Urgent says that the address must go now. It is asked between all steps.
	Urgent func() bool
	Log    *slog.Logger
}

// kernel is what a drain asks of the machine. Each method fails on a kernel that lacks its feature.
type kernel interface {
	connections(addr netip.Addr, take func(connection) (more bool)) error
	listening(netip.Addr) (ports map[uint16]bool, err error)
	reset(batch []connection) error
	hold(netip.Addr) (release func(), err error)
	has(netip.Addr) bool
}

// Finish holds back new connections, gives the requests under way some time, and resets the rest. Call release once
// the address is gone. That closes any connections that are left over in the background.
func (d Drain) Finish(ctx context.Context, t Turn) (release func()) { return d.finish(ctx, linux{}, t) }

// Await is for an address that stays, while a director keeps new connections away. It resets idle connections, and
// gives the requests under way some time. Those that outlast it go on.
func (d Drain) Await(ctx context.Context, t Turn) { d.await(ctx, linux{}, t) }

func (d Drain) await(ctx context.Context, k kernel, t Turn) {
	r, used := d.begin(k)
	if !used {
		return
	}
	defer r.logOutcome()
	inUse, idle := r.wait(ctx, t)
	doubtful := inUse[r.unfinished:]
	_, idle = splitAwaitingAnswer(idle)
	r.reset(ctx, slices.Concat(doubtful, idle), time.Now().Add(idleResetTimeout))
}

// Abort resets the connections whose clients wait for an answer.
func (d Drain) Abort(ctx context.Context) {
	end := time.Now().Add(abortTimeout)
	if r, used := d.begin(linux{}); used {
		waiting, _ := splitAwaitingAnswer(r.poll(ctx, end))
		r.reset(ctx, waiting, atLeastOneStep(end))
		r.logOutcome()
	}
}

func (d Drain) finish(ctx context.Context, k kernel, t Turn) (release func()) {
	r, used := d.begin(k)
	if !used {
		return func() {}
	}
	defer r.logOutcome()
	letIn, err := k.hold(d.Addr)
	if r.holdErr = err; err != nil {
		letIn = func() {}
	}
	inUse, idle := r.wait(ctx, t)
	longPolls, idle := splitAwaitingAnswer(idle)
	end := atLeastOneStep(t.End)
	left := r.reset(ctx, append(inUse, longPolls...), end)
	forIdle := time.Until(atLeastOneStep(r.polledAt.Add(idleResetTimeout)))
	left = append(left, r.reset(ctx, idle, deadlineWithin(end, forIdle))...)
	return func() {
		letIn()
		if len(left) > 0 && r.resetErr == nil {
			go r.closeAll(left)
		}
	}
}

// run is a drain in progress.
type run struct {
	Drain
	kernel     kernel
	classifier classifier
	ports      map[uint16]bool   // on which a server listens
	own        map[socketID]bool // this machine's connections at the first look; nil before that
	polledAt   time.Time         // when the latest look began

	unfinished                 int
	listErr, holdErr, resetErr error
}

// begin says whether the address has clients, or has had some in the last minute, so that another may come at any moment.
func (d Drain) begin(k kernel) (r *run, used bool) {
	r = &run{Drain: d, kernel: k}
	r.listErr = k.connections(d.Addr, func(c connection) bool {
		used = !c.exempt()
		return !used
	})
	if used {
		r.ports, r.listErr = k.listening(d.Addr)
	}
	if r.listErr != nil {
		r.logOutcome()
		return r, false
	}
	return r, used
}

// wait resets idle connections until no request is worth waiting for, and returns the connections that are open then.
func (r *run) wait(ctx context.Context, t Turn) (inUse, idle []connection) {
	for began := time.Now(); !r.interrupted(ctx); {
		r.polledAt = time.Now()
		open := r.poll(ctx, atLeastOneStep(t.End))
		now := time.Now()
		busy, doubtful, idle := r.classifier.classify(open, now.Sub(began))
		took := now.Sub(r.polledAt)
		pause := min(max(took, minPollInterval), minStepTime) // which leaves the server some processor time
		// When the drain would end if it went on for one more look.
		done := now.Add(pause + took + time.Duration(len(busy))*resetCost)
		if !slices.ContainsFunc(busy, func(c connection) bool { return done.Before(t.endFor(c, now)) }) {
			r.unfinished = len(busy)
			return append(busy, doubtful...), idle
		}
		if r.holdErr == nil { // otherwise their clients would only come back
			r.reset(ctx, idle, deadlineWithin(t.End, max(took, minStepTime)))
		}
		time.Sleep(time.Until(now.Add(pause)))
	}
	return nil, nil
}

// poll returns the open connections that the drain has to end, or as many as it finds until the end.
func (r *run) poll(ctx context.Context, end time.Time) (open []connection) {
	const checkEvery = 1024
	first, seen := r.own == nil, 0
	if first {
		r.own = map[socketID]bool{}
	}
	r.listErr = r.kernel.connections(r.Addr, func(c connection) bool {
		own := c.peer.Addr() == r.Addr
		if own && first {
			r.own[c.id] = true
		}
		outgoing := !r.ports[c.local.Port()] && c.phase != flushing // a server that has stopped leaves its last answers to the kernel
		if c.phase != finished && !c.exempt() && !outgoing && (!own || r.own[c.id]) {
			open = append(open, c)
		}
		if len(open) == cap(open) {
			open = slices.Grow(open, 3*len(open)) // append would copy a long list too often
		}
		seen++
		return seen%checkEvery != 0 || time.Now().Before(end) && !r.interrupted(ctx)
	})
	return open
}

func (r *run) interrupted(ctx context.Context) bool { return ctx.Err() != nil || r.Urgent() }

// reset returns the connections that it has not got to.
func (r *run) reset(ctx context.Context, all []connection, end time.Time) (left []connection) {
	for len(all) > 0 && r.resetErr == nil && time.Now().Before(end) && !r.interrupted(ctx) {
		n := min(len(all), netquery.ResetBatch)
		r.resetErr = r.kernel.reset(all[:n])
		all = all[n:]
	}
	return all
}

// closeAll ends the connections of an address that has gone. If it comes back, they work again, and are left alone.
func (r *run) closeAll(all []connection) {
	for batch := range slices.Chunk(all, netquery.ResetBatch) {
		time.Sleep(minPollInterval) // nobody waits for this, and the server has to keep up
		if r.kernel.has(r.Addr) || r.kernel.reset(batch) != nil {
			return
		}
	}
}

// splitAwaitingAnswer divides connections into those whose clients wait for an answer, and the others. It reuses the slice.
func splitAwaitingAnswer(all []connection) (waiting, others []connection) {
	others = all[:0]
	for _, c := range all {
		if c.owesAnswer() {
			waiting = append(waiting, c)
		} else {
			others = append(others, c)
		}
	}
	return waiting, others
}

// deadlineWithin returns the end, or the time after d if that comes first.
func deadlineWithin(end time.Time, d time.Duration) time.Time {
	return time.Now().Add(min(time.Until(end), d))
}

// atLeastOneStep returns the end, or the time after one round if that comes later.
func atLeastOneStep(end time.Time) time.Time {
	return time.Now().Add(max(time.Until(end), minStepTime))
}

func (r *run) logOutcome() {
	if err := errors.Join(r.listErr, r.holdErr, r.resetErr); err != nil {
		r.Log.Info("this kernel cannot drain the address completely", "vip", r.Addr, "err", err)
	}
	if r.unfinished > 0 {
		r.Log.Info("connections were still in use when drain_timeout expired", "vip", r.Addr, "connections", r.unfinished)
	}
}
