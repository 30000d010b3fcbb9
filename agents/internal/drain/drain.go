// Package drain ends the TCP connections of an address that is about to leave this machine, so that no client is left
// waiting. It keeps no state between calls, and never touches the address itself. See DESIGN.md.
package drain

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"time"
)

// lookEvery is the pause between two looks at the connections.
const lookEvery = 10 * time.Millisecond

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
	connections(netip.Addr) ([]connection, error)
	listening(netip.Addr) (ports map[uint16]bool, err error)
	reset(connection) error
	hold(netip.Addr) (release func(), err error)
}

// Finish holds back new connections, gives the requests under way some time, and resets the rest. Call release once the address is gone.
func (d Drain) Finish(ctx context.Context, within time.Duration) (release func()) {
	var k linux
	defer k.close()
	return d.finish(ctx, &k, within)
}

// Abort resets the connections whose clients wait for an answer.
func (d Drain) Abort(ctx context.Context) {
	var k linux
	defer k.close()
	if r, used := d.begin(&k); used {
		r.reset(ctx, slices.DeleteFunc(r.look(), func(c connection) bool { return !c.owesAnswer() }))
		r.report()
	}
}

func (d Drain) finish(ctx context.Context, k kernel, within time.Duration) (release func()) {
	r, used := d.begin(k)
	if !used {
		return func() {}
	}
	defer r.report()
	release, r.holdErr = k.hold(d.Addr)
	if r.holdErr != nil {
		release = func() {}
	}
	for began := time.Now(); !r.interrupted(ctx); time.Sleep(lookEvery) {
		busy, doubtful, idle := r.judge.divide(r.look(), time.Since(began))
		if len(busy) == 0 || time.Since(began) >= within {
			r.unfinished = len(busy)
			r.reset(ctx, slices.Concat(busy, doubtful, idle))
			break
		}
		if r.holdErr == nil { // otherwise their clients would only come back
			r.reset(ctx, idle)
		}
	}
	return release
}

// run is a drain in progress.
type run struct {
	Drain
	kernel  kernel
	judge   judge
	ports   map[uint16]bool   // on which a server listens
	earlier map[socketID]bool // the connections from before the drain

	unfinished                 int
	lookErr, holdErr, resetErr error
}

// begin says whether the address has clients, or has had some in the last minute, so that another may come at any moment.
func (d Drain) begin(k kernel) (r *run, used bool) {
	r = &run{Drain: d, kernel: k, earlier: map[socketID]bool{}}
	all, err := k.connections(d.Addr)
	all = slices.DeleteFunc(all, connection.spared)
	if len(all) > 0 {
		r.ports, err = k.listening(d.Addr)
	}
	if err != nil {
		r.lookErr = err
		r.report()
		return r, false
	}
	for _, c := range all {
		r.earlier[c.id] = true
	}
	return r, len(all) > 0
}

// look returns the open connections that the drain has to end.
func (r *run) look() (open []connection) {
	open, r.lookErr = r.kernel.connections(r.Addr)
	return slices.DeleteFunc(open, func(c connection) bool {
		outgoing := !r.ports[c.local.Port()] && c.phase != flushing // a server that has stopped leaves its last answers to the kernel
		ownAndNew := c.peer.Addr() == r.Addr && !r.earlier[c.id]
		return c.phase == over || c.spared() || outgoing || ownAndNew
	})
}

func (r *run) interrupted(ctx context.Context) bool { return ctx.Err() != nil || r.Urgent() }

func (r *run) reset(ctx context.Context, all []connection) {
	for _, c := range all {
		if r.resetErr != nil || r.interrupted(ctx) {
			return
		}
		r.resetErr = r.kernel.reset(c)
	}
}

func (r *run) report() {
	if err := errors.Join(r.lookErr, r.holdErr, r.resetErr); err != nil {
		r.Log.Info("this kernel cannot drain the address completely", "vip", r.Addr, "err", err)
	}
	if r.unfinished > 0 {
		r.Log.Info("connections were still in use when drain_timeout expired", "vip", r.Addr, "connections", r.unfinished)
	}
}
