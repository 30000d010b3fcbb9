package status_test

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// An operation whose failure has expired is scheduled again. Nothing in the CIB changes when it expires.
func TestMemoryOfAnExpiredFailure(t *testing.T) {
	root, err := readWorld(`primitive a ocf:pacemaker:Dummy meta failure-timeout=60s op monitor interval=10s timeout=20s
@node n
@attr n fail-count-a#monitor_10000=1 last-failure-a#monitor_10000=-30
@on n a start=0,op-digest=` + status.DigestOf(nil) + ` monitor/10=7,last-rc-change=-30,op-digest=` + status.DigestOf(map[string]string{"CRM_meta_timeout": "20000"}) + "\n")
	if err != nil {
		t.Fatal(err)
	}
	memory := &status.Memory{}
	for _, c := range []struct {
		after time.Duration
		want  bool
	}{{0, true}, {time.Second, true}, {time.Minute, false}} {
		s := memory.Unpack(root, now.Add(c.after))
		ev := s.Evaluator()
		ev.Memory = memory
		a, _ := s.Resource("a")
		if got := ev.Agrees(a.Index, 0, s.Nodes[0].History()[0]); got != c.want {
			t.Errorf("after %v: %t, want %t", c.after, got, c.want)
		}
	}
}

// A run that does not ask whether the parameters agree must not hide a change from the next one.
func TestMemoryOfARunThatDidNotAsk(t *testing.T) {
	world := `primitive a ocf:pacemaker:Dummy params rule rack eq 1 size=5
@node n
@on n a start=0,op-digest=` + status.DigestOf(nil) + "\n"
	before, err := readWorld(world)
	if err != nil {
		t.Fatal(err)
	}
	state := before.Path("status", "node_state")
	attributes := cib.New("transient_attributes", "id", "n").Append(cib.New("instance_attributes", "id", "t").Append(cib.New("nvpair", "id", "r", "name", "rack", "value", "1")))
	i := state.IndexFunc(func(e *cib.Element) bool { return e.Name() == "transient_attributes" })
	after := before.ReplaceChild(1, cib.New("status").Append(state.ReplaceChild(i, attributes)))
	memory := &status.Memory{}
	for i, root := range []*cib.Element{before, after, after} {
		s := memory.Unpack(root, now)
		ev := s.Evaluator()
		ev.Memory = memory
		a, _ := s.Resource("a")
		if i != 1 && ev.Agrees(a.Index, 0, s.Nodes[0].History()[0]) != (i == 0) {
			t.Errorf("run %d: the parameters agree: %t", i, i != 0)
		}
	}
}

// Reading a history changes nothing that is kept of it: a failure that is ignored is listed each time.
func TestMemoryOfAnIgnoredFailure(t *testing.T) {
	root, err := readWorld(`primitive a ocf:pacemaker:Dummy op monitor interval=10s on-fail=ignore
@node n
@on n a start=0 monitor/10=7
`)
	if err != nil {
		t.Fatal(err)
	}
	memory := &status.Memory{}
	for run := range 3 {
		if s := memory.Unpack(root, now); len(s.Failures) != 1 {
			t.Errorf("run %d lists %d failures, want 1", run, len(s.Failures))
		}
	}
}
