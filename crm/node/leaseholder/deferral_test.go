package leaseholder

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

// memoryStore keeps what was saved last.
type memoryStore struct{ kept Saved }

func (s *memoryStore) Load() (Saved, bool) { return s.kept, true }
func (s *memoryStore) Save(k Saved) error  { s.kept = k; return nil }

// Without a DC, a new daemon has applied nothing of its log.
func TestNewDaemonKeepsItsDeferrableResources(t *testing.T) {
	saved := &memoryStore{}
	cfg := Config{Node: "x", Timing: halfSecond(), Clock: func() time.Duration { return time.Hour }, Store: saved}
	New(cfg, 1, lease.PolicyStop, Saved{}).Defer("lb", 20)
	next := New(cfg, 2, lease.PolicyStop, saved.kept)
	next.Defer("", 0)
	if !next.Spares("lb") {
		t.Error("an empty CIB has replaced the saved resources")
	}
}

func TestDeferredStops(t *testing.T) {
	timing := halfSecond()
	grant := func(r *Permit) {
		r.Granted(lease.Grant{DC: "a", Term: 1, Node: "x", Incarnation: 1, Seq: r.Beat(0).Seq, Length: timing.NodeLease})
	}
	prolong := func(r *Permit) { r.Granted(lease.Prolong(r.Beat(0), timing)) }
	resume := func(r *Permit) {
		g := lease.Prolong(r.Beat(0), timing)
		g.Interim = false
		r.Granted(g)
	}
	hello := func(r *Permit) { r.Hello(lease.Hello{DC: "a", Term: 1}) }

	for name, c := range map[string]struct {
		messages        []func(*Permit)
		leased, stopDue bool
	}{
		"nobody answers":              {},
		"a machine only prolongs":     {messages: []func(*Permit){prolong}},
		"a branch lets it resume":     {messages: []func(*Permit){resume}, leased: true},
		"a DC says hello":             {messages: []func(*Permit){hello}, stopDue: true},
		"a DC grants a lease":         {messages: []func(*Permit){grant, grant}, stopDue: true},
		"a branch comes after the DC": {messages: []func(*Permit){hello, resume}, stopDue: true},
	} {
		now := time.Hour
		r := New(Config{Node: "x", Timing: timing, Clock: func() time.Duration { return now }}, 1, lease.PolicyStop, Saved{})
		r.Defer("lb", 0)
		grant(r)
		now += time.Minute
		for _, receive := range c.messages {
			receive(r)
		}
		if leased := r.Remaining() > 0; leased != c.leased {
			t.Errorf("%s: has a lease: %v", name, leased)
		}
		if r.MustSettle() != c.stopDue || r.Spares("lb") == c.stopDue || r.Spares("db") {
			t.Errorf("%s: must stop: %v, spares lb: %v, spares db: %v", name, r.MustSettle(), r.Spares("lb"), r.Spares("db"))
		}
	}
}
