// Package drain ends the TCP connections of an address that is about to leave this machine. Once the address is gone,
// not even a reset can be sent from it, and a client that waits for a response would hang. The package never touches
// the address itself. The agents IPaddr2, realserver and entrance use it. See DESIGN.md.
//
// For example, a planned stop finds an idle keep-alive connection, a page that needs one more second, and an endless
// download. [Drain.Finish] drops new SYNs, and polls the connections. It resets the idle one at once, the second one
// after its page has been sent, and the download just before the deadline.
package drain

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"systole/agents/support/netquery"
)

const (
	minPollInterval  = 10 * time.Millisecond  // the shortest pause between two polls of the connections
	resetCost        = 20 * time.Microsecond  // a generous estimate of the kernel's time for one reset
	minStepTime      = 100 * time.Millisecond // what a poll or a series of resets gets even after the deadline
	idleResetTimeout = 600 * time.Millisecond // for the last poll and the resets of idle connections; new clients wait
	abortTimeout     = time.Second            // how long Abort may delay a recovery
)

// Drain ends the connections of one address on this machine. Before removing the address, call [Drain.Finish] for a planned stop, or
// [Drain.Abort] after a failure. Neither can fail the stop. It belongs to one goroutine.
type Drain struct {
	Addr netip.Addr
	// Urgent reports whether the address must go now. It is called between all steps, and true ends the drain.
	Urgent func() bool
	// ServerHasFailed reports that requests in progress will not finish. True ends the wait for them. It may be nil.
	ServerHasFailed func() bool
	Log             *slog.Logger
}

// kernel is what a drain needs from Linux; tests replace it. Each method fails on a kernel that lacks its feature.
type kernel interface {
	connections(addr netip.Addr, take func(connection) (more bool)) error
	listening(netip.Addr) (ports map[uint16]bool, err error)
	reset(batch []connection) error
	hold(netip.Addr) (release func(), err error) // drops new connections
	has(netip.Addr) bool
}

// Finish drops new connections, lets requests in progress finish within t, and resets the rest. Call release once the address is
// removed: it stops dropping connections, and resets in the background those for which there was no time.
func (d Drain) Finish(ctx context.Context, t Turn) (release func()) { return d.finish(ctx, linux{}, t) }

// Await drains an address that stays on this machine, while an IPVS director sends new connections elsewhere. It resets idle
// connections, and waits for requests in progress. Requests that outlast t are left running.
func (d Drain) Await(ctx context.Context, t Turn) { d.await(ctx, linux{}, t) }

func (d Drain) await(ctx context.Context, k kernel, t Turn) {
	r, used := d.begin(k)
	if !used {
		return
	}
	defer r.logOutcome()
	_, undecided, idle := r.wait(ctx, t)
	_, idle = splitAwaitingAnswer(idle)
	r.reset(ctx, slices.Concat(undecided, idle), time.Now().Add(idleResetTimeout))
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
	releaseHold, err := k.hold(d.Addr)
	r.holdErr = err
	if err != nil {
		releaseHold = func() {}
	}
	busy, undecided, idle := r.wait(ctx, t)
	// Clients that wait for an answer are reset first, because they would hang otherwise.
	longPolls, idle := splitAwaitingAnswer(idle)
	end := atLeastOneStep(t.End)
	left := r.reset(ctx, slices.Concat(busy, undecided, longPolls), end)
	idleEnd := atLeastOneStep(r.polledAt.Add(idleResetTimeout))
	left = append(left, r.reset(ctx, idle, deadlineWithin(end, time.Until(idleEnd)))...)
	return func() {
		releaseHold()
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
	ports      map[uint16]bool   // the ports on which a server listens
	loopback   map[socketID]bool // this machine's connections to itself at the first poll; nil before that
	polledAt   time.Time         // when the latest poll began

	unfinished                 int // busy connections at the deadline
	listErr, holdErr, resetErr error
}

// begin starts a run. used is false if no client has connected within the last minute (TIME_WAIT), or after an error.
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

// wait polls the connections and resets the idle ones, until none is busy or the time is up. It returns the connections
// of the last poll, or none if the drain was interrupted.
func (r *run) wait(ctx context.Context, t Turn) (busy, undecided, idle []connection) {
	for began := time.Now(); !r.interrupted(ctx); {
		r.polledAt = time.Now()
		open := r.poll(ctx, atLeastOneStep(t.End))
		now := time.Now()
		busy, undecided, idle = r.classifier.classify(open, now.Sub(began))
		if r.ServerHasFailed != nil && r.ServerHasFailed() {
			return busy, undecided, idle
		}
		pollTime := now.Sub(r.polledAt)
		pause := min(max(pollTime, minPollInterval), minStepTime) // leaves the server some processor time
		// Go on only if there is time for a pause, another poll, and the resets after that.
		nextEnd := now.Add(pause + pollTime + time.Duration(len(busy))*resetCost)
		hasTime := func(c connection) bool { return nextEnd.Before(t.endFor(c, now)) }
		if !slices.ContainsFunc(busy, hasTime) {
			r.unfinished = len(busy)
			return busy, undecided, idle
		}
		if r.holdErr == nil { // unless new connections are being dropped, idle clients would just reconnect
			r.reset(ctx, idle, deadlineWithin(t.End, max(pollTime, minStepTime)))
		}
		time.Sleep(time.Until(now.Add(pause)))
	}
	return nil, nil, nil
}

// poll lists the connections that the drain has to end. The list is incomplete if end is reached first.
func (r *run) poll(ctx context.Context, end time.Time) (open []connection) {
	const checkEvery = 1024 // connections between two checks of the deadline
	first := r.loopback == nil
	seen := 0
	if first {
		r.loopback = map[socketID]bool{}
	}
	r.listErr = r.kernel.connections(r.Addr, func(c connection) bool {
		loopback := c.peer.Addr() == r.Addr
		if loopback && first {
			r.loopback[c.id] = true
		}
		newLoopback := loopback && !r.loopback[c.id] // for example a monitor's connection, which must not be reset
		// A flushing connection may be that of a server which has exited, and so has no listening port.
		outgoing := !r.ports[c.local.Port()] && c.phase != flushing
		if c.phase != finished && !c.exempt() && !outgoing && !newLoopback {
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

// reset resets connections in batches until end, and returns those for which there was no time.
func (r *run) reset(ctx context.Context, all []connection, end time.Time) (left []connection) {
	for len(all) > 0 && r.resetErr == nil && time.Now().Before(end) && !r.interrupted(ctx) {
		n := min(len(all), netquery.ResetBatch)
		r.resetErr = r.kernel.reset(all[:n])
		all = all[n:]
	}
	return all
}

// closeAll resets the remaining connections after the address has gone. It stops if the address comes back.
func (r *run) closeAll(all []connection) {
	for batch := range slices.Chunk(all, netquery.ResetBatch) {
		time.Sleep(minPollInterval) // there is no hurry, and the server needs time to handle each batch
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

// deadlineWithin returns the earlier of end and d from now.
func deadlineWithin(end time.Time, d time.Duration) time.Time {
	return time.Now().Add(min(time.Until(end), d))
}

// atLeastOneStep returns the later of end and minStepTime from now.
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
