package leaseholder

import (
	"slices"
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

// recordingGuard remembers what it was told last.
type recordingGuard struct{ renewals []time.Duration }

func (g *recordingGuard) Renew(d time.Duration) { g.renewals = append(g.renewals, d) }

func TestGrantAfterTheEndWakesNothing(t *testing.T) {
	now := time.Duration(0)
	guard := &recordingGuard{}
	timing := halfSecond()
	r := New(Config{Node: "a", Timing: timing, Clock: func() time.Duration { return now }, Guard: guard}, 1, lease.PolicyStop, Saved{})
	grant := func(b lease.Beat) lease.Grant {
		return lease.Grant{DC: "b", Term: 1, Node: "a", Incarnation: 1, Seq: b.Seq, Length: timing.NodeLease}
	}

	r.Granted(grant(r.Beat(0)))
	if r.Remaining() != timing.NodeLease {
		t.Fatalf("remaining after the first grant: %v, want %v", r.Remaining(), timing.NodeLease)
	}

	// The node was asleep. The first thing it gets to read is a fresh grant.
	now = timing.NodeLease + time.Second
	renewals := len(guard.renewals)
	r.Granted(grant(r.Beat(0)))
	if r.Remaining() != 0 || len(guard.renewals) != renewals {
		t.Errorf("a grant after the end, with nothing done about the end: remaining %v, guard renewed %v; want neither",
			r.Remaining(), guard.renewals[renewals:])
	}
	if !r.MustSettle() {
		t.Error("the node does not owe what it promised for the end of its lease")
	}

	r.noteApplied(lease.PolicyStop)
	r.Granted(grant(r.Beat(0)))
	if r.Remaining() != timing.NodeLease {
		t.Errorf("after the policy was carried out, remaining %v, want %v", r.Remaining(), timing.NodeLease)
	}

	// At the next end of the lease the node must act again.
	now += 2 * timing.NodeLease
	if !r.MustSettle() {
		t.Error("a second end of the lease is not owed")
	}
}

// A new run of the daemon has the rest of a restart grant, and asks for no more than
// an ordinary lease: the kernel guard must not be left with the longer one.
func TestFirstBeatCutsARestartGrant(t *testing.T) {
	guard := &recordingGuard{}
	timing := halfSecond()
	r := New(Config{Node: "a", Timing: timing, Clock: func() time.Duration { return time.Hour }, Guard: guard}, 2, lease.PolicyStop, Saved{})
	r.lease.Adopt(time.Hour+time.Minute, 0, lease.PolicyStop)
	r.Beat(0)
	if len(guard.renewals) != 1 || guard.renewals[0] != timing.NodeLease || r.Remaining() != timing.NodeLease {
		t.Errorf("the guard was told %v, remaining %v; want %v", guard.renewals, r.Remaining(), timing.NodeLease)
	}
}

// A node that has promised to stop acts on it at once, and so must its guard: the DC may have the next
// beat, and count on it, although no answer comes any more.
func TestGuardFollowsThePromise(t *testing.T) {
	guard := &recordingGuard{}
	timing := halfSecond()
	frozen := lease.Record{Policy: lease.PolicyFreeze}
	r := New(Config{Node: "a", Timing: timing, Clock: func() time.Duration { return time.Hour }, Guard: guard}, 1, frozen.Policy, Saved{})
	r.Promise(frozen, 1)
	b := r.Beat(1)
	r.Granted(lease.Grant{DC: "b", Term: 1, Node: "a", Incarnation: 1, Seq: b.Seq, Length: timing.NodeLease})
	if last := guard.renewals[len(guard.renewals)-1]; last != Forever {
		t.Errorf("with freeze the guard is open for %v", last)
	}
	r.Promise(lease.Record{Policy: lease.PolicyStop}, 2)
	if last := guard.renewals[len(guard.renewals)-1]; last != timing.NodeLease {
		t.Errorf("after the promise to stop the guard is open for %v, want %v", last, timing.NodeLease)
	}
}

// The guard may leave a little to the next call: an end that stays for a tick is said once more.
func TestGuardIsRenewedAtAnUnchangedEnd(t *testing.T) {
	now := time.Hour
	guard := &recordingGuard{}
	timing := halfSecond()
	r := New(Config{Node: "a", Timing: timing, Clock: func() time.Duration { return now }, Guard: guard}, 1, lease.PolicyStop, Saved{})
	reported := func(what string, want ...time.Duration) {
		t.Helper()
		r.Tick()
		if !slices.Equal(guard.renewals, want) {
			t.Errorf("%s: told %v, want %v", what, guard.renewals, want)
		}
		guard.renewals = nil
	}
	reported("before the first grant")
	b := r.Beat(0)
	r.Granted(lease.Grant{DC: "b", Term: 1, Node: "a", Incarnation: 1, Seq: b.Seq, Length: timing.NodeLease})
	reported("after a grant", timing.NodeLease)
	now += timing.Beat
	reported("a beat later", timing.NodeLease-timing.Beat)
	now += timing.NodeLease
	reported("after the end")
}

// recordingAlarm remembers what it was set to last.
type recordingAlarm struct {
	Alarm
	set time.Duration
}

func (a *recordingAlarm) Set(d time.Duration) { a.set = d }

// A grant moves the alarm for the end of the lease, so that it does not ring while grants come.
func TestGrantMovesTheEndingAlarm(t *testing.T) {
	now := time.Hour
	alarm := &recordingAlarm{}
	timing := halfSecond()
	r := New(Config{Node: "a", Timing: timing, Clock: func() time.Duration { return now }, Ending: alarm}, 1, lease.PolicyStop, Saved{})
	for range 3 {
		b := r.Beat(0)
		now += time.Millisecond
		r.Granted(lease.Grant{DC: "b", Term: 1, Node: "a", Incarnation: 1, Seq: b.Seq, Length: timing.NodeLease})
		if want := timing.NodeLease - time.Millisecond; alarm.set != want {
			t.Errorf("the alarm rings after %v, want %v", alarm.set, want)
		}
		now += timing.Beat
	}
}

func halfSecond() lease.Timing {
	t, err := lease.Derive(500 * time.Millisecond)
	if err != nil {
		panic(err)
	}
	return t
}
