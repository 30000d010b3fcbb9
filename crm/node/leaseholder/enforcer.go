package leaseholder

import (
	"cmp"
	"context"
	"sync"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/service/events"
	"systole/resources/executor"
)

// This file applies the policy (no-quorum-policy) after this node's lease has ended, because the other nodes count on
// that (rule N2 in crm/consensus/lease/DESIGN.md). Usually the policy is to stop all resources. It is due after the
// ride-out, a grace period in which only the quick resources, such as virtual IPs, stop. Resources that may keep
// running without a lease are called spared.
//
// Three parts work together. The [Permit] knows when the lease ends, and which policy this node has promised to the DC,
// the leading node. The executor runs the resource agents. The Enforcer watches the first, and commands the second.

// LeaseEnded is the cause in the executor's reports of what the enforcer has stopped.
const LeaseEnded = "the node lease ended"

const (
	// pollInterval is how often the enforcer checks the clock without a lease, and a deputy with one: timers stand
	// still while the machine is suspended, but the lease does not.
	pollInterval = 250 * time.Millisecond
	// policyRetry is the pause before a failed policy is applied again. Until it has succeeded, the node asks for no
	// new lease: a service that may still run here must not become active again.
	policyRetry = 5 * time.Second
	// untilWoken is the pause when there is nothing to poll for: the permit or its alarm wakes the enforcer.
	untilWoken = time.Hour
)

// Enforcer applies the policy, and kills resources that take too long to stop. It must work even if every other part
// of the daemon hangs, so it has its own timer and depends on none of them.
type Enforcer struct {
	cfg    Config
	permit *Permit
	exec   *executor.Executor
	bound  bound // how long the stops may take, as promised to the DC; see giveup.go

	// Run's goroutine owns these.
	applied      lease.Policy  // the policy that has been applied since the lease ended; NoPolicy for none
	appliedFor   time.Duration // the end of the ride-out after which it was applied
	killAt       time.Duration // when resources that have not stopped are killed; 0 for never
	lastDeferred time.Duration // when the stops were last put off (deferral.go); their time counts from then
}

// NewEnforcer returns the enforcer of a permit. It does nothing before Run.
func NewEnforcer(permit *Permit, exec *executor.Executor) *Enforcer {
	e := &Enforcer{cfg: permit.cfg, permit: permit, exec: exec}
	if note := permit.cfg.Note; note != nil {
		e.bound.encodedAllowance.Store(int64(note.Load()))
	}
	return e
}

// Run works until ctx is done.
func (e *Enforcer) Run(ctx context.Context) {
	timer := time.NewTimer(untilWoken)
	defer timer.Stop()
	var alarm sync.WaitGroup
	defer alarm.Wait()
	defer e.cfg.Ending.Close()
	alarm.Go(func() { e.cfg.Ending.Run(e.permit.wakeEnforcer) })
	for {
		timer.Reset(e.reconcile(ctx))
		select {
		case <-ctx.Done():
			return
		case <-e.permit.changed:
		case <-timer.C:
		}
	}
}

// reconcile does what the permit's present phase asks for, and returns how soon to call it again.
func (e *Enforcer) reconcile(ctx context.Context) time.Duration {
	state := e.permit.snapshot()
	if left := state.end - e.cfg.Clock(); left > 0 {
		if e.applied != lease.NoPolicy { // this lease follows one whose end was acted on
			e.resume(ctx)
		}
		e.cfg.Ending.Set(left)
		return untilWoken
	}
	if state.end == 0 { // there has been no lease yet
		return untilWoken
	}
	if e.keepDeferring(ctx) { // only harmless resources run, whose stops may wait until a DC is heard
		return min(pollInterval, cmp.Or(e.permit.UntilDue(), pollInterval)) // never 0, which would spin
	}
	if e.cfg.Clock() < state.rideOutEnd {
		return e.stopQuick(ctx)
	}
	return e.settle(ctx, state)
}

// resume undoes a freeze when there is a lease again. Stopped resources are started by the DC.
func (e *Enforcer) resume(ctx context.Context) {
	e.applied = lease.NoPolicy
	e.cfg.Log.Info("this node has a lease again and may run resources")
	if err := e.exec.Thaw(ctx); err != nil && ctx.Err() == nil {
		e.cfg.Log.Warn("some resources could not be unfrozen", "err", err)
	}
}

// settle applies a policy that is due, unless that has been done. Then it tells the permit, which may take a lease
// again. It returns how soon to call it again.
func (e *Enforcer) settle(ctx context.Context, state permitState) time.Duration {
	if e.mustApplyAgain(state) {
		e.applied = lease.NoPolicy
	}
	if !satisfies(e.applied, state.policy) {
		// Noting that nothing is applied makes the permit refuse every lease while the stops run.
		if stillDue := e.permit.noteApplied(lease.NoPolicy); !stillDue { // a new lease has just arrived
			return 0
		}
		if !e.applyPolicy(ctx, state) {
			return e.retryPause()
		}
		e.applied, e.appliedFor = state.policy, state.rideOutEnd
		e.killAt = 0
	}
	if !e.permit.MustSettle() { // the permit already knows that the policy is applied
		return pollInterval
	}
	if e.awaitResultsLogged(ctx) {
		e.permit.noteApplied(e.applied)
	}
	return 0
}

// mustApplyAgain reports whether the policy that was applied last no longer counts.
func (e *Enforcer) mustApplyAgain(state permitState) bool {
	if e.appliedFor != state.rideOutEnd {
		return true // another lease has ended since
	}
	return e.applied.StopsAll() && len(e.exec.Unspared()) > 0 // a live migration has arrived after the stops
}

// retryPause returns the time until the next attempt: policyRetry, or less if the kill is due sooner.
func (e *Enforcer) retryPause() time.Duration {
	if untilKill := e.killAt - e.cfg.Clock(); untilKill > 0 {
		return min(policyRetry, untilKill)
	}
	return policyRetry
}

// applyPolicy carries out the policy that the DC relies on, and reports whether that succeeded.
func (e *Enforcer) applyPolicy(ctx context.Context, state permitState) bool {
	e.cfg.Log.Log(ctx, events.LevelNotable, "node lease ended: no DC has answered", "policy", state.policy.String())
	var err error
	switch state.policy {
	case lease.PolicyIgnore:
		return true
	case lease.PolicyFreeze:
		err = e.exec.Freeze(ctx)
	case lease.PolicySuicide:
		if e.cfg.Suicide != nil {
			e.cfg.Suicide(LeaseEnded)
		}
		err = e.stopInTime(ctx, state) // the machine has not been reset
	default:
		err = e.stopInTime(ctx, state)
	}
	e.permit.stopFailed.Store(err != nil)
	if err != nil && ctx.Err() == nil {
		e.cfg.Log.Error("some resources may still be running here, so this node stays out of the cluster: "+
			"stop them by hand, or reboot the machine", "policy", state.policy.String(), "err", err)
	}
	return err == nil
}

// stopInTime stops or demotes the resources on this node. Those that exceed their time are killed, because without
// fencing another node starts them soon. They are then stopped once more, to clean up.
func (e *Enforcer) stopInTime(ctx context.Context, state permitState) error {
	onlyDemote := state.policy == lease.PolicyDemote
	stopAll := e.exec.StopUnspared
	if onlyDemote {
		stopAll = e.exec.DemoteAll
	}
	// The time of the kill is set once, so that a retry does not put it off. That must wait until the executor has
	// loaded its state, because nothing seems to run here before.
	if e.killAt == 0 && e.exec.Loaded(ctx) {
		if stopTime := e.stopTime(e.exec.Active()); stopTime > 0 {
			stopsDueSince := max(state.policyDue, e.lastDeferred)
			// The allowance cuts stopTime short if the other nodes count on less than the stop timeouts.
			e.killAt = stopsDueSince + e.allowance().killAfter(stopTime)
		}
	}
	if e.killAt == 0 { // nothing is known to run that could do harm
		return stopAll(ctx, LeaseEnded)
	}

	killDone := make(chan struct{})
	killTimer := time.AfterFunc(e.killAt-e.cfg.Clock(), func() {
		defer close(killDone)
		if err := e.exec.Kill(ctx, onlyDemote); err != nil {
			e.cfg.Log.Error("some resources could not be forcibly stopped", "err", err)
		}
	})
	err := stopAll(ctx, LeaseEnded)
	if beforeKill := killTimer.Stop(); beforeKill || ctx.Err() != nil {
		return err
	}
	<-killDone
	return stopAll(ctx, LeaseEnded)
}

// mayHaveToStop reports whether a resource that is not spared is active, or the executor cannot tell.
func (e *Enforcer) mayHaveToStop(ctx context.Context) bool {
	return !e.exec.Loaded(ctx) || len(e.exec.Unspared()) > 0
}

// awaitResultsLogged waits briefly for the results of all operations to be in the cluster's log, and reports whether
// they are. When a node returns, the DC deletes its history and probes everything. A late result would then make a
// resource seem active twice.
func (e *Enforcer) awaitResultsLogged(ctx context.Context) bool {
	if e.applied.KeepsAll() {
		return true // nothing was stopped, so old results are still true
	}
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	await := e.exec.Settled // waits until no operation is left, and all results are delivered
	if runsSpared := len(e.exec.Active()) > len(e.exec.Unspared()); runsSpared {
		await = e.exec.Delivered // their operations go on, so wait only for the results that exist now
	}
	err := await(ctx)
	if err != nil {
		<-ctx.Done() // an executor that has ended fails at once, and the caller would spin
	}
	return err == nil
}
