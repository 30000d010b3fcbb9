// Package leaseholder holds a node's permission to run resources, and stops them when that permission expires.
//
// A node asks the DC, the node that leads the cluster, for a short lease in each of its heartbeats ("beats"). Without
// fencing, the DC starts a silent node's resources elsewhere because of two things that the beats have promised: the
// policy, which is what the node does when its lease ends (no-quorum-policy), and the give-up bound, which is how long
// that takes at most. This package keeps both promises.
//
// [Permit] is the lease with all that must follow it: the kernel guard, an alarm, and a copy for the next run of the
// daemon. [Enforcer] computes the give-up bound, and applies the policy when the lease has ended. [RunDeputy] does the
// same in another process when the daemon is dead. None of them needs the network or a disk.
package leaseholder

import (
	"log/slog"
	"time"

	"systole/crm/consensus/lease"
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

func (c Config) harmless(id resources.AgentID) bool { return c.Harmless != nil && c.Harmless(id) }

// Guard is the kernel guard: it makes the kernel silence this node's virtual IPs when the lease ends, even if the
// daemon hangs.
type Guard interface {
	// Renew sets for how long from now the addresses may go on answering. It must return at once. If the new end is
	// only a little later, Renew may ignore the call: the same end is set once more soon.
	Renew(remaining time.Duration)
}

// Forever tells [Guard.Renew] not to silence the addresses at all, because this node goes on without a lease.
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
	Incarnation uint64 // the number of the run that saved it
	// End is on Config.Clock: the end of the lease, or the later moment at which the policy became stricter.
	End time.Duration
	// Usual is the length of this node's ordinary leases. One that bridges a restart of the daemon is longer.
	Usual  time.Duration
	Policy lease.Policy // what the node must do when the lease ends
	Index  uint64       // the log index of the CIB that had this policy; an older CIB must not change the policy
	// Held says that End and Policy are those of [Permit.Hold]. It is not saved: the caller of [New] sets it.
	Held       bool
	Spared     lease.Spared      // what the policy leaves running; zero unless the permit is held
	RideOut    lease.RideOutSpec // the grace period between End and the policy
	Deferrable lease.Primitives  // the resources whose stop may wait until a DC is heard; see deferral.go
}
