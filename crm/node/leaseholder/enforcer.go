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

// Enforcer applies no-quorum-policy when this node's lease has ended: usually it stops all resources, and kills those that
// take too long (rule N2 in crm/consensus/lease/DESIGN.md). It must work even if every other part of the daemon hangs, so it has its
// own timer and depends on none of them. The kernel guard has silenced the addresses already.
type Enforcer struct {
	cfg    Config
	permit *Permit
	exec   *executor.Executor
	bound  bound

	// Run's goroutine owns these.
	done          lease.Policy  // the policy that has been applied since the lease ended
	since         time.Duration // the end of the ride-out (the grace period after the lease) that done refers to
	limit         time.Duration // when resources that have not stopped are killed; 0 for never
	deferredUntil time.Duration // when the stops were last deferred; their time counts from then
}

// NewEnforcer returns the enforcer of a permit. It does nothing before Run.
func NewEnforcer(r *Permit, exec *executor.Executor) *Enforcer {
	k := &Enforcer{cfg: r.cfg, permit: r, exec: exec}
	if note := r.cfg.Note; note != nil {
		k.bound.allowance.Store(int64(note.Load()))
	}
	return k
}

// Run works until ctx is done.
func (k *Enforcer) Run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var wait sync.WaitGroup
	defer wait.Wait()
	defer k.cfg.Ending.Close()
	wait.Go(func() { k.cfg.Ending.Run(k.permit.wake) })
	for {
		timer.Reset(k.reconcile(ctx))
		select {
		case <-ctx.Done():
			return
		case <-k.permit.changed:
		case <-timer.C:
		}
	}
}

// pollInterval is how often the enforcer checks the clock without a lease, and a deputy with one: timers stand still while
// the machine is suspended, but the lease does not.
const pollInterval = 250 * time.Millisecond

// reconcile applies the policy if that is due and not done yet, and returns when to call it again.
func (k *Enforcer) reconcile(ctx context.Context) time.Duration {
	s := k.permit.snapshot()
	if left := s.end - k.cfg.Clock(); left > 0 {
		if k.done != lease.NoPolicy {
			k.done = lease.NoPolicy
			k.resume(ctx)
		}
		k.cfg.Ending.Set(left)
		return time.Hour
	}
	if s.end == 0 { // there has been no lease yet
		return time.Hour
	}
	if k.deferStops(ctx) {
		return min(pollInterval, cmp.Or(k.permit.UntilDue(), pollInterval))
	}
	if k.cfg.Clock() < s.rideOutEnd {
		return k.stopQuick(ctx)
	}
	// Apply the policy again if another lease has ended since, or if a live migration has arrived after the stops.
	if k.since != s.rideOutEnd || k.done.StopsAll() && len(k.exec.Unspared()) > 0 {
		k.done = lease.NoPolicy
	}
	if !k.permit.fulfils(k.done, s.policy) {
		if !k.permit.settle(lease.NoPolicy) { // a new lease has just arrived
			return 0
		}
		if !k.applyPolicy(ctx, s) {
			return k.pause()
		}
		k.done, k.since, k.limit = s.policy, s.rideOutEnd, 0
	}
	if !k.permit.MustSettle() {
		return pollInterval
	}
	if k.delivered(ctx) {
		k.permit.settle(k.done)
	}
	return 0
}

// policyRetry is the pause before a failed policy is applied again. Until it has succeeded, the node asks for no new lease: a
// service that may still run here must not become active again.
const policyRetry = 5 * time.Second

// pause returns the time until the next attempt: policyRetry, or less if the kill is due sooner.
func (k *Enforcer) pause() time.Duration {
	if left := k.limit - k.cfg.Clock(); left > 0 {
		return min(policyRetry, left)
	}
	return policyRetry
}

// applyPolicy carries out the policy that the DC relies on, and says whether that succeeded.
func (k *Enforcer) applyPolicy(ctx context.Context, s permitState) bool {
	k.cfg.Log.Log(ctx, events.LevelNotable, "node lease ended: no DC has answered", "policy", s.policy.String())
	var err error
	switch s.policy {
	case lease.PolicyIgnore:
		return true
	case lease.PolicyFreeze:
		err = k.exec.Freeze(ctx)
	case lease.PolicySuicide:
		if k.cfg.Suicide != nil {
			k.cfg.Suicide(LeaseEnded)
		}
		fallthrough
	default:
		err = k.stop(ctx, max(s.due, k.deferredUntil), s.policy == lease.PolicyDemote)
	}
	k.permit.stopFailed.Store(err != nil)
	if err != nil && ctx.Err() == nil {
		k.cfg.Log.Error("some resources may still be running here, so this node stays out of the cluster: stop them by hand, or reboot the machine",
			"policy", s.policy.String(), "err", err)
	}
	return err == nil
}

// LeaseEnded is the cause in the executor's reports of what the enforcer has stopped.
const LeaseEnded = "the node lease ended"

// stop stops or demotes the resources on this node. Those that exceed their time are killed, and then stopped once more to clean
// up, because without fencing another node starts them soon.
func (k *Enforcer) stop(ctx context.Context, due time.Duration, demote bool) error {
	stopAll := k.exec.StopUnspared
	if demote {
		stopAll = k.exec.DemoteAll
	}
	if k.limit == 0 && k.exec.Loaded(ctx) { // before that, nothing seems to run here that could take time
		if grace := k.grace(k.exec.Active(), nil); grace > 0 {
			k.limit = due + k.allowance().of(grace)
		}
	}
	if k.limit == 0 {
		return stopAll(ctx, LeaseEnded)
	}
	killed := make(chan struct{})
	force := time.AfterFunc(k.limit-k.cfg.Clock(), func() {
		defer close(killed)
		if err := k.exec.Kill(ctx, demote); err != nil {
			k.cfg.Log.Error("some resources could not be forcibly stopped", "err", err)
		}
	})
	err := stopAll(ctx, LeaseEnded)
	if force.Stop() || ctx.Err() != nil {
		return err
	}
	<-killed
	return stopAll(ctx, LeaseEnded)
}

// delivered waits briefly for the results of all operations to be in the cluster's log, and reports whether they are. When a node
// returns, the DC deletes its history and probes everything. A late result would then make a resource seem active twice.
func (k *Enforcer) delivered(ctx context.Context) bool {
	if k.done.KeepsAll() {
		return true // nothing was stopped, so old results are still true
	}
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	await := k.exec.Settled
	if len(k.exec.Active()) > len(k.exec.Unspared()) { // the operations of spared resources go on
		await = k.exec.Delivered
	}
	err := await(ctx)
	if err != nil {
		<-ctx.Done() // the executor may have ended
	}
	return err == nil
}

func (k *Enforcer) resume(ctx context.Context) {
	k.cfg.Log.Info("this node has a lease again and may run resources")
	if err := k.exec.Thaw(ctx); err != nil && ctx.Err() == nil {
		k.cfg.Log.Warn("some resources could not be unfrozen", "err", err)
	}
}
