package leaseholder

import (
	"context"
	"strconv"
	"time"

	"systole/crm/consensus/wake"
	"systole/resources/executor"
)

// This file is the deputy: a second process that stops the node's resources at the end of the lease if the daemon has
// died, and no other has been started. Like the daemon, it first stops the quick resources, such as virtual IPs, and
// the others after a grace period, the ride-out.
//
// The deputy has neither the configuration nor the network. It goes by what the daemon has saved: the lease ([Saved]),
// the [Note], and the record of what runs, which belongs to the executor (the part that runs resource agents).

// Note stores one value for the deputy and the next run of the daemon: how long stops may take before the resources
// are killed (an encoded [allowance]), or [LeaveAlone]. It must be 0 after a reboot, and its methods must never block.
type Note interface {
	Load() time.Duration
	Save(time.Duration)
}

// LeaveAlone is the Note that makes the deputy stop nothing, because no other node would take the resources over.
const LeaveAlone time.Duration = -1

// RunDeputy waits for the end of the dead daemon's lease, applies its no-quorum-policy, and returns when that is done.
// The results stay in the executor's record, for the next daemon.
func RunDeputy(ctx context.Context, cfg Config, execConfig executor.Config) error {
	saved, found := cfg.Store.Load()
	hadLease := found && saved.End != 0
	if !hadLease || saved.Policy.KeepsAll() || cfg.Note.Load() == LeaveAlone {
		return nil
	}
	policyDue := saved.End + saved.RideOut.Span
	firstStop := policyDue
	if saved.RideOut.Quick != "" {
		firstStop = saved.End
	}
	if !sleepUnlessReplaced(ctx, cfg, saved, firstStop) {
		return context.Cause(ctx)
	}

	e := newDeputyEnforcer(cfg, saved, execConfig)
	ctx, stopExecutor := context.WithCancel(ctx)
	defer stopExecutor()
	executorEnded := make(chan error, 1)
	go func() { executorEnded <- e.exec.Run(ctx) }()

	// During the ride-out, stop the quick resources, unless this node may put off all its stops (deferral.go).
	if cfg.Clock() < policyDue && !e.keepDeferring(ctx) {
		e.stopQuick(ctx)
	}
	if !sleepUnlessReplaced(ctx, cfg, saved, policyDue) {
		stopExecutor()
		return <-executorEnded
	}
	e.permit.endDeferral() // stops may wait until the cluster is heard again, but no daemon is left to hear it
	if e.mayHaveToStop(ctx) {
		cfg.Log.Warn("the daemon has died and this node's lease has expired; " +
			"the deputy process is now applying no-quorum-policy to this node's resources")
		for !e.applyPolicy(ctx, e.permit.snapshot()) {
			select {
			case err := <-executorEnded:
				return err
			case <-time.After(e.retryPause()):
			}
		}
	}
	if saved.Spared.Resources != "" { // these keep running, because no other node may take them over
		e.awaitRemainingOperations(ctx)
	}
	stopExecutor()
	return <-executorEnded
}

// newDeputyEnforcer returns an enforcer with the dead daemon's permit, and an executor that acts in its name.
func newDeputyEnforcer(cfg Config, saved Saved, execConfig executor.Config) *Enforcer {
	permit := New(cfg, saved.Incarnation, saved.Policy, saved)
	execConfig.Incarnation = strconv.FormatUint(saved.Incarnation, 10)
	execConfig.Lease = permit
	execConfig.Spared = permit.Spares
	execConfig.Sink = func(ctx context.Context, _ []executor.Report) error {
		<-ctx.Done() // it never succeeds, so the executor keeps the results
		return context.Cause(ctx)
	}
	return NewEnforcer(permit, executor.New(execConfig))
}

// sleepUnlessReplaced sleeps until moment, and reports whether the deputy must still act. It returns false if ctx ends,
// or if a new daemon has taken the lease over.
func sleepUnlessReplaced(ctx context.Context, cfg Config, saved Saved, moment time.Duration) bool {
	for left := moment - cfg.Clock(); left > 0; left = moment - cfg.Clock() {
		if !wake.Sleep(ctx, min(left, pollInterval)) {
			return false
		}
		latest, _ := cfg.Store.Load()
		leaseIsTakenOver := latest.Incarnation != saved.Incarnation || latest.End > saved.End
		if leaseIsTakenOver {
			return false
		}
	}
	return true
}

// awaitRemainingOperations waits until each resource that keeps running has been idle once. Ending the executor
// earlier would kill a start or a stop that the daemon has left behind.
func (e *Enforcer) awaitRemainingOperations(ctx context.Context) {
	wasIdle := map[string]bool{}
	for wake.Sleep(ctx, pollInterval) {
		allWereIdle := true
		for _, active := range e.exec.Active() {
			if active.InFlight == "" { // no operation is running on it
				wasIdle[active.ID] = true
			}
			allWereIdle = allWereIdle && wasIdle[active.ID]
		}
		if allWereIdle {
			return
		}
	}
}
