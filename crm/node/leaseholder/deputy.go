package leaseholder

import (
	"context"
	"strconv"
	"time"

	"systole/crm/consensus/wake"
	"systole/resources/executor"
)

// This file is the deputy: a second process that stops the node's resources at the end of the lease if the daemon has died,
// and no other has been started.

// Note stores one value for the deputy and the next run of the daemon: how long stops may take before the resources are killed
// (an [allowance]), or [LeaveAlone]. It must be 0 after a reboot, and its methods must never block.
type Note interface {
	Load() (less time.Duration)
	Save(less time.Duration)
}

// LeaveAlone is the Note that makes the deputy stop nothing.
const LeaveAlone time.Duration = -1

// RunDeputy waits for the end of the dead daemon's lease, applies its no-quorum-policy, and returns when that is done. The
// results stay in the executor's record, for the next daemon.
func RunDeputy(ctx context.Context, cfg Config, e executor.Config) error {
	kept, ok := cfg.Store.Load()
	if !ok || kept.End == 0 || kept.Policy.KeepsAll() || cfg.Note.Load() == LeaveAlone {
		return nil
	}
	due := kept.End + kept.RideOut.Span
	firstStop := due
	if kept.RideOut.Quick != "" { // quick resources, such as virtual IPs, stop without the grace period (the ride-out)
		firstStop = kept.End
	}
	if !waitInCharge(ctx, cfg, kept, firstStop) {
		return context.Cause(ctx)
	}
	r := New(cfg, kept.Incarnation, kept.Policy, kept)
	e.Incarnation, e.Lease = strconv.FormatUint(kept.Incarnation, 10), r
	e.Spared = r.Spares
	e.Sink = func(ctx context.Context, _ []executor.Report) error { // never succeeds, so the executor keeps the results
		<-ctx.Done()
		return context.Cause(ctx)
	}
	k := NewEnforcer(r, executor.New(e))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- k.exec.Run(ctx) }()
	if cfg.Clock() < due && !k.deferStops(ctx) {
		k.stopQuick(ctx)
	}
	if !waitInCharge(ctx, cfg, kept, due) {
		cancel()
		return <-ended
	}
	r.endDeferral() // no daemon is left that could hear a DC
	needed := !k.exec.Loaded(ctx) || len(k.exec.Unspared()) > 0
	if needed {
		cfg.Log.Warn("the daemon has died and this node's lease has expired; the deputy process is now applying no-quorum-policy to this node's resources")
	}
	for needed && !k.applyPolicy(ctx, r.snapshot()) {
		select {
		case err := <-ended:
			return err
		case <-time.After(k.pause()):
		}
	}
	if kept.Spared.Resources != "" {
		k.awaitSpared(ctx)
	}
	cancel()
	return <-ended
}

// waitInCharge sleeps until moment, and reports whether the deputy must still act. It returns false if ctx ends, or if a new
// daemon has renewed the lease.
func waitInCharge(ctx context.Context, cfg Config, kept Saved, moment time.Duration) bool {
	for left := moment - cfg.Clock(); left > 0; left = moment - cfg.Clock() {
		if !wake.Sleep(ctx, min(left, pollInterval)) {
			return false
		}
		now, _ := cfg.Store.Load()
		if now.Incarnation != kept.Incarnation || now.End > kept.End {
			return false
		}
	}
	return true
}

// awaitSpared waits for the operations of the resources that keep running. Ending the executor earlier would kill a start or a
// stop that the daemon has left behind.
func (k *Enforcer) awaitSpared(ctx context.Context) {
	idle := map[string]bool{}
	for busy := true; busy && wake.Sleep(ctx, pollInterval); {
		busy = false
		for _, a := range k.exec.Active() {
			idle[a.ID] = idle[a.ID] || a.InFlight == ""
			busy = busy || !idle[a.ID]
		}
	}
}
