// Package leaseholder holds a node's permission to run resources, and stops them when that permission expires.
//
// [Permit] is the node lease with all that must follow it: the kernel guard, an alarm, and a copy for the next run of the
// daemon. [Enforcer] says how long the stops here may take, and applies no-quorum-policy when the lease has ended.
// [RunDeputy] does the same in another process when the daemon is dead. None of them needs the network or a disk.
package leaseholder

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
	"systole/resources"
)

// Config is what a Permit and its Enforcer get from their node. Fields without a remark are required.
type Config struct {
	Node   string
	Timing lease.Timing
	Clock  lease.Clock
	Log    *slog.Logger
	Guard  Guard // may be nil
	Store  Store // may be nil
	Note   Note  // may be nil
	Ending Alarm // rings at the end of the lease; nil means a timer of the Go runtime
	// Harmless reports whether an agent's resources cannot hurt after the end of the lease; nil means that all can.
	Harmless func(resources.AgentID) bool
	// Suicide resets this machine at once. With nil, all resources are stopped instead.
	Suicide func(reason string)
}

// Guard makes the kernel silence this node's addresses when the lease ends. Renew sets for how long from now they may go on
// answering; [Forever] means without end. It must return at once. If the new end is only a little later, Renew may
// ignore the call: the same end is set once more soon.
type Guard interface {
	Renew(remaining time.Duration)
}

// Forever means that the end of the lease must not silence the addresses, because this node goes on without a
// lease ([lease.Policy.KeepsAll]).
const Forever = 365 * 24 * time.Hour

// Store keeps the lease for the next run of the daemon. It must be empty after a reboot.
type Store interface {
	// Load returns what was saved last; false after a reboot.
	Load() (Saved, bool)
	// Save is called very often, for every grant. It must be quick and must not wait for a disk.
	Save(Saved) error
}

// Saved is the lease as one run of the daemon saves it for the next one, and for the deputy.
type Saved struct {
	Incarnation uint64
	// End is on Config.Clock: the end of the lease, or the later moment at which the policy became stricter.
	End        time.Duration
	Usual      time.Duration     // the usual length of this node's leases, without restart grants
	Policy     lease.Policy      // what the node must do when the lease ends
	Index      uint64            // the log index of the CIB that had this policy; an older CIB must not change the policy
	Held       bool              // End and Policy are those of [Permit.Hold]; not saved: the caller of [New] knows it
	Spared     lease.Spared      // what the policy leaves alone; zero unless the permit is held
	RideOut    lease.RideOutSpec // the ride-out that follows End
	Deferrable lease.Primitives  // the resources of an auxiliary whose stop waits for a DC
}

// Permit is this node's right to run resources: its lease, and the ride-out, a grace period after the lease in which only the
// quick resources (such as virtual IPs) stop. Make one with [New] for each run of the daemon.
//
// Set what the node promises with [Permit.Promise] and [Permit.Request], send each [Permit.Beat] to the DC, and pass the answer to
// [Permit.Granted]. Ask [Permit.Order] before acting on an order. A Permit never stops a resource; its [Enforcer] does. It is safe for
// concurrent use, and nobody waits while holding its lock.
type Permit struct {
	cfg         Config
	incarnation uint64
	changed     chan struct{} // wakes the enforcer
	lapses      atomic.Uint64
	forcing     atomic.Int32 // calls of Enforcer.Force, which no ride-out holds up
	stopFailed  atomic.Bool  // the enforcer's last attempt to apply the policy has failed

	mu            sync.Mutex
	lease         *lease.NodeLease
	done          lease.Policy  // the policy that has been applied since the lease ended; NoPolicy for none
	index         uint64        // of the CIB that promises were read from last
	promised      lease.Policy  // what the beats say
	policyIndex   uint64        // log index of the first CIB with that policy, ride-out and deferral
	heldBackSince time.Duration // since when a new policy waits for a lease; 0 if none does
	stricterSince time.Duration // when the policy last changed without a lease
	ticked        time.Duration // the end of the lease at the last Tick
	heldUntil     time.Duration // until when the daemon itself holds the permit; 0 if it does not (see Hold)
	spared        lease.Spared  // see Spare
	rideOutCap    time.Duration // see CapRideOut
	guardReleased bool          // see ReleaseGuard
	lapse         lapse
	deferral      deferral
	quickDone     time.Duration // the last end of a lease after which the quick resources have stopped
}

// New makes the permit of one run of the daemon, which promises the policy until it knows better. kept is what an earlier run
// has saved, or zero: the rest of its lease is taken over.
func New(cfg Config, incarnation uint64, policy lease.Policy, kept Saved) *Permit {
	if cfg.Ending == nil {
		cfg.Ending = NewTimerAlarm()
	}
	r := &Permit{cfg: cfg, incarnation: incarnation, changed: make(chan struct{}, 1), promised: policy,
		lease: lease.NewNodeLease(cfg.Timing, cfg.Node, incarnation, lease.Record{Policy: policy, GiveUp: cfg.Timing.GiveUp})}
	r.lease.AdoptRideOut(kept.RideOut)
	r.deferral.resources = kept.Deferrable
	if kept != (Saved{}) {
		if kept.Held || kept.Spared != (lease.Spared{}) {
			r.spared = kept.Spared
			r.heldUntil, kept.Policy = kept.End, lease.PolicyIgnore
		}
		r.lease.Adopt(kept.End, kept.Usual, kept.Policy)
		r.index, r.promised, r.policyIndex = kept.Index, kept.Policy, kept.Index
		r.renew(r.state())
	}
	return r
}

// MustSettle reports whether the lease has ended, and the policy has not been applied yet. Until it has, this node neither
// asks for a lease nor takes one: a late grant would revive services that may have started elsewhere.
func (r *Permit) MustSettle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unsettled()
}

func (r *Permit) unsettled() bool {
	return r.lapse.failed || (r.ended() && !r.deferring() && !r.fulfils(r.done, r.state().policy))
}

// fulfils reports whether having applied the policy done also satisfies policy. A stop satisfies every policy.
func (r *Permit) fulfils(done, policy lease.Policy) bool {
	return done == policy || done.StopsAll() || done != lease.NoPolicy && policy == lease.PolicyIgnore
}

// expired reports whether there has been a lease, and it is over. The caller holds the lock.
func (r *Permit) expired() bool {
	end := r.state().end
	return end > 0 && r.cfg.Clock() >= end
}

// ended reports whether the ride-out is over too. The caller holds the lock.
func (r *Permit) ended() bool {
	s := r.state()
	return s.end > 0 && r.cfg.Clock() >= s.rideOutEnd
}

// settle records which policy has been applied. It returns false, and does nothing, if there is a lease again.
func (r *Permit) settle(done lease.Policy) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ended() {
		return false
	}
	r.done = done
	if done != lease.NoPolicy {
		r.endLapse()
	}
	return true
}

// Remaining implements resources.Lease.
func (r *Permit) Remaining() time.Duration {
	now := r.cfg.Clock()
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(0, r.state().end-now)
}

// Granting reports whether this node has a lease from a DC, and returns the policy that the DC may rely on.
func (r *Permit) Granting() (bool, lease.Policy) {
	now := r.cfg.Clock()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lease.Remaining(now) > 0, r.lease.Policy()
}

// Hold lets the daemon extend the permit by itself, until span from now; 0 ends that. A machine of a two-node cluster uses it if
// its peer may take over without fencing: if the daemon hangs or dies, the permit ends and the resources stop.
func (r *Permit) Hold(span time.Duration) {
	r.change(func() {
		r.heldUntil = 0
		if span > 0 {
			r.heldUntil = r.cfg.Clock() + span
		}
	})
}

// CapRideOut makes the ride-out after [Permit.Hold] end by the given time, but not before the permit ends. 0 removes the cap.
func (r *Permit) CapRideOut(at time.Duration) { r.change(func() { r.rideOutCap = at }) }

// Spare sets the resources that keep running when [Permit.Hold] runs out. It has no effect after that, nor on a lease from a DC.
func (r *Permit) Spare(s lease.Spared) {
	r.change(func() {
		if !r.expired() {
			r.spared = s
		}
	})
}

// Spared is what the end of the permit would leave alone now.
func (r *Permit) Spared() lease.Spared { return r.snapshot().spared }

// Held reports whether [Permit.Hold] is in effect, perhaps from an earlier run of the daemon.
func (r *Permit) Held() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.heldUntil > 0
}

// End returns when the permit ends or has ended.
func (r *Permit) End() time.Duration { return r.snapshot().end }

// Policy returns what the node must do when the permit ends.
func (r *Permit) Policy() lease.Policy { return r.snapshot().policy }

// Pace returns the time between two beats.
func (r *Permit) Pace() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lease.Pace()
}

// Beat makes the next beat. After a restart grant that may shorten the lease, so it updates the guard first: the DC may
// rely on the shorter lease as soon as it has the beat.
func (r *Permit) Beat(applied uint64) lease.Beat {
	r.mu.Lock()
	before := r.state()
	b := r.lease.Beat(r.cfg.Clock(), applied)
	after := r.state()
	r.mu.Unlock()
	if after != before {
		r.publish(after)
		r.wake()
	}
	return b
}

// Order acknowledges the term of an order from the DC, and returns an error if the order must not be carried out.
func (r *Permit) Order(dc string, term, beat uint64) error {
	now := r.cfg.Clock()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lease.Acknowledge(dc, term)
	return r.lease.Order(now, term, beat)
}

// Hello acknowledges a new DC's term. If it returns true, the caller must send a beat at once.
func (r *Permit) Hello(h lease.Hello) bool {
	r.endDeferral()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lease.Hello(r.cfg.Clock(), h)
}

// Promise sets what the next beats promise, as read from the CIB at the index. The policy stays as it is if that CIB is
// older than one that this daemon or an earlier run has read.
func (r *Permit) Promise(p lease.Record, index uint64) {
	r.mu.Lock()
	before := r.state()
	switch {
	case index < r.index:
		p.Policy = r.lease.Policy()
	case p.Policy == r.promised:
		r.index, r.heldBackSince = index, 0
	case r.holdsBack(p.Policy):
		p.Policy = r.promised
	default:
		r.index, r.heldBackSince, r.promised, r.policyIndex = index, 0, p.Policy, index
	}
	r.lease.Promise(p)
	if r.state().policy != before.policy && r.ended() && !before.policy.StopsAll() {
		r.stricterSince = r.cfg.Clock()
	}
	if r.state().spared != before.spared && r.ended() { // what was spared must stop before a beat promises that
		r.stricterSince = r.cfg.Clock()
		r.done = lease.NoPolicy
	}
	after := r.state()
	r.mu.Unlock()
	if after != before {
		r.publish(after)
		r.wake()
	}
}

// holdsBack reports whether a new, stricter policy must wait. Without a lease it would stop the resources at once. But a node
// that reads such a change has just got its network back, and will most likely have a lease in a moment.
func (r *Permit) holdsBack(policy lease.Policy) bool {
	if r.lease.End() == 0 || r.lease.Remaining(r.cfg.Clock()) > 0 || !policy.StopsAll() || r.lease.Policy().StopsAll() {
		return false
	}
	now := r.cfg.Clock()
	if r.heldBackSince == 0 {
		r.heldBackSince = now
	}
	return now < r.heldBackSince+max(2*r.cfg.Timing.DetectWithin, leastHoldBack)
}

// leastHoldBack is enough for an election, or for reading the rest of the log, on a busy machine.
const leastHoldBack = 3 * time.Second

// DC returns the DC and term that this node last acknowledged.
func (r *Permit) DC() (name string, term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lease.DC()
}

// Granted handles the DC's answer to a beat. While the quick resources still have to stop, the grant counts as interim and cannot
// relax the policy: a policy that keeps resources running would let the virtual IPs answer again too early.
func (r *Permit) Granted(g lease.Grant) {
	r.change(func() {
		if r.deferring() && !g.Prolongs() { // the DC may have started the resources elsewhere
			r.deferral.ended = true
			return
		}
		g.Interim = g.Interim || r.lapse.end > 0
		r.lease.Granted(r.cfg.Clock(), g)
	})
}

// Lead is called on the DC whenever its DC lease, which lasts until end, was renewed.
func (r *Permit) Lead(term uint64, end time.Duration) {
	r.change(func() { r.lease.Lead(term, end) })
}

// Follow ends Lead. Unlike other changes it is allowed while [Permit.MustSettle] is true, because it never extends the lease.
func (r *Permit) Follow() {
	r.mu.Lock()
	r.lease.Follow()
	r.mu.Unlock()
	r.wake()
}

// change runs f under the lock, and passes the new end on to the kernel guard and the enforcer. It does nothing while
// [Permit.MustSettle] is true.
func (r *Permit) change(f func()) {
	r.mu.Lock()
	if r.unsettled() {
		r.mu.Unlock()
		return
	}
	r.pendingLapse()
	before := r.state()
	f()
	after := r.state()
	now := r.cfg.Clock()
	if after.end > now {
		r.done, r.heldBackSince = lease.NoPolicy, 0
		r.deferral.ended = false
	}
	hadEnded := before.end <= now
	if before.end > 0 && hadEnded && now < after.end {
		r.lapses.Add(1)
	}
	r.mu.Unlock()
	if after != before {
		r.publish(after)
	}
	if after.end < before.end || hadEnded && after != before {
		r.wake()
	}
}

// permitState is a snapshot of what guard and enforcer must know: when the permit ends, and what happens then.
type permitState struct {
	end           time.Duration
	rideOutEnd    time.Duration
	due           time.Duration // since when the policy is due: rideOutEnd, or later
	usual         time.Duration // length of the leases granted
	policy        lease.Policy
	index         uint64 // of the CIB of the newest policy promised
	guardReleased bool
	spared        lease.Spared
	rideOut       lease.RideOutSpec
	deferrable    lease.Primitives
}

// Tick renews the guard if the end of the lease has not moved since the last call, because the guard may have skipped
// a small change. Call it whenever the timer for the beats fires, which it does in each interval without a grant.
func (r *Permit) Tick() {
	r.mu.Lock()
	s := r.state()
	still := s.end == r.ticked
	r.ticked = s.end
	r.mu.Unlock()
	if still && s.end > r.cfg.Clock() {
		r.renew(s)
	}
}

// ReleaseGuard keeps the kernel guard from silencing this node's addresses, when the daemon ends in good order and leaves
// unmanaged ones running. The next daemon puts them under its lease again.
func (r *Permit) ReleaseGuard() {
	r.mu.Lock()
	r.guardReleased = true
	s := r.state()
	r.mu.Unlock()
	r.renew(s)
}

func (r *Permit) snapshot() permitState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state()
}

// state computes the permitState. The caller holds r.mu.
func (r *Permit) state() permitState {
	end, policy := r.lease.End(), r.lease.Policy()
	var spared lease.Spared
	if r.heldUntil > 0 && policy == lease.PolicyIgnore {
		spared = r.spared
		end, policy = max(end, r.heldUntil), lease.PolicyStop
	}
	rideOut := r.lease.RideOut()
	if r.heldUntil > 0 && r.rideOutCap > 0 {
		rideOut.Span = min(rideOut.Span, max(r.rideOutCap-end, lease.Grain)) // a span of 0 would stop all resources at once
	}
	over := end + rideOut.Span
	if r.lapse.end > 0 {
		end = r.lapse.end
		rideOut.Quick = r.lapse.quick
	}
	return permitState{end, over, max(over, r.stricterSince), r.lease.Usual(), policy, r.policyIndex, r.guardReleased, spared, rideOut, r.deferrable(policy)}
}

func (r *Permit) wake() { wake.Nudge(r.changed) }

// publish passes a new state to the guard, the alarm and the store.
func (r *Permit) publish(s permitState) {
	r.renew(s)
	r.cfg.Ending.Set(max(0, s.end-r.cfg.Clock()))
	if r.cfg.Store == nil {
		return
	}
	kept := Saved{Incarnation: r.incarnation, End: s.end, Usual: s.usual, Policy: s.policy, Index: s.index, Spared: s.spared, RideOut: s.rideOut}
	kept.Deferrable = s.deferrable
	if s.due > s.rideOutEnd {
		kept.End = s.due
		kept.RideOut = lease.RideOutSpec{}
	}
	_ = r.cfg.Store.Save(kept) // after an error, the next daemon merely cannot adopt the lease
}

// renew sets the guard to what remains of the lease at this moment, so that a late grant cannot lengthen it.
func (r *Permit) renew(s permitState) {
	switch {
	case r.cfg.Guard == nil:
	case s.guardReleased || s.policy.KeepsAll() || s.spared.Addresses:
		r.cfg.Guard.Renew(Forever)
	default:
		r.cfg.Guard.Renew(max(0, s.end-r.cfg.Clock()))
	}
}
