package status_test

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// unpack reads a world, and finds things in it by name.
func unpack(t *testing.T, text string) (s *status.Status, ev *status.Evaluator, res func(string) status.ResID, node func(string) status.NodeID) {
	t.Helper()
	root, err := readWorld(text)
	if err != nil {
		t.Fatal(err)
	}
	s = status.Unpack(root, now)
	return s, s.Evaluator(), func(name string) status.ResID {
			r, ok := s.Resource(name)
			if !ok {
				t.Fatalf("no resource %s", name)
			}
			return r.Index
		}, func(name string) status.NodeID {
			n, ok := s.Node(name)
			if !ok {
				t.Fatalf("no node %s", name)
			}
			return n.Index
		}
}

// TestOnFail: what a failure leads to by default, and where on-fail does not fit.
func TestOnFail(t *testing.T) {
	const conf = `primitive fence stonith:fence_ipmilan
primitive a ocf:pacemaker:Dummy op monitor interval=10s on-fail=demote op stop on-fail=standby interval=0 op start interval=0 on-fail=fence
primitive far ocf:pacemaker:remote params server=192.0.2.1
primitive vm ocf:pacemaker:Dummy meta remote-node=guest
@node n
`
	for _, c := range []struct {
		fencing, resource, task string
		interval                uint32
		want                    status.OnFail
	}{
		{"true", "vm", "monitor", 10_000, status.OnFailRestart},
		{"true", "vm", "stop", 0, status.OnFailFence},
		{"false", "vm", "stop", 0, status.OnFailBlock},
		{"true", "a", "start", 0, status.OnFailFence},
		{"false", "a", "start", 0, status.OnFailStop},
		{"true", "a", "stop", 0, status.OnFailFence},           // a stop cannot end in standby
		{"true", "a", "monitor", 10_000, status.OnFailRestart}, // only what is promoted can be demoted
		{"true", "far", "monitor", 30_000, status.OnFailResetRemote},
		{"true", "far", "start", 0, status.OnFailRestart},
		{"true", "guest", "monitor", 30_000, status.OnFailRestartContainer},
	} {
		_, ev, res, _ := unpack(t, "property stonith-enabled="+c.fencing+"\n"+conf)
		if got := ev.OpMeta(res(c.resource), c.task, c.interval, false).OnFail; got != c.want {
			t.Errorf("%s of %s with fencing=%s: %d, want %d", c.task, c.resource, c.fencing, got, c.want)
		}
	}
}

// TestOpMeta: times are in milliseconds; a probe has the timeout of the most frequent monitor; an origin gives a delay.
func TestOpMeta(t *testing.T) {
	_, ev, res, _ := unpack(t, `op_defaults timeout=40s
primitive a ocf:pacemaker:Dummy op monitor interval=10s timeout=1min op monitor interval=20s timeout=2min interval-origin="2027-01-15 08:00:05Z"
primitive b ocf:pacemaker:Dummy op start interval=0 start-delay=3s
@node n
`)
	for _, c := range []struct {
		resource, task string
		interval       uint32
		name, want     string
	}{
		{"a", "monitor", 10_000, "timeout", "60000"},
		{"a", "monitor", 0, "timeout", "60000"},
		{"a", "start", 0, "timeout", "40000"},
		{"a", "monitor", 20_000, "start-delay", "5000"},
		{"b", "start", 0, "start-delay", "3000"},
	} {
		if got := ev.OpMeta(res(c.resource), c.task, c.interval, false).Values[c.name]; got != c.want {
			t.Errorf("%s of %s/%d %s: %q, want %q", c.name, c.task, c.interval, c.resource, got, c.want)
		}
	}
}

// TestParams: of sets that have no score the last counts, and a rule may make it differ from node to node.
func TestParams(t *testing.T) {
	_, ev, res, node := unpack(t, `node x attributes disk=fast
primitive a ocf:pacemaker:Dummy params size=5 name=n params rule disk eq fast size=10
@node x
@node y
`)
	for name, want := range map[string]string{"x": "10", "y": "5"} {
		if got := ev.Params(res("a"), node(name)); got["size"] != want || got["name"] != "n" {
			t.Errorf("on %s %v, want size=%s", name, got, want)
		}
	}
}

// TestFailCount: what lives in a resource fails with it, and failure-timeout ends a count after its last failure.
func TestFailCount(t *testing.T) {
	_, ev, res, node := unpack(t, `rsc_defaults failure-timeout=60s
primitive vm ocf:pacemaker:Dummy meta remote-node=guest
@node n
@attr n fail-count-vm#monitor_10000=2 last-failure-vm#monitor_10000=-90 fail-count-vm#start_0=1 last-failure-vm#start_0=-100 fail-count-guest#monitor_30000=4 last-failure-guest#monitor_30000=-10
`)
	for _, c := range []struct {
		effective, fillers bool
		want               int32
		ago                time.Duration
	}{{false, false, 3, 90 * time.Second}, {true, false, 0, 90 * time.Second}, {false, true, 7, 10 * time.Second}, {true, true, 4, 10 * time.Second}} {
		if got, last := ev.FailCount(res("vm"), node("n"), c.effective, c.fillers, nil); got != c.want || now.Sub(last) != c.ago {
			t.Errorf("effective=%t, fillers=%t: %d, last %v ago; want %d, %v", c.effective, c.fillers, got, now.Sub(last), c.want, c.ago)
		}
	}
	if want := now.Add(51 * time.Second); !ev.RecheckBy.Equal(want) {
		t.Errorf("to be read again at %v, want %v", ev.RecheckBy, want)
	}
}

// TestDigests: an operation that ran with other parameters is done again, or passed to the agent where that can reload them.
func TestDigests(t *testing.T) {
	_, ev, res, node := unpack(t, `primitive a ocf:pacemaker:Dummy params size=5 passwd=secret op monitor interval=10s timeout=20s
@node n
`)
	now := status.DigestOf(map[string]string{"size": "5", "passwd": "secret"})
	start := cib.New("lrm_rsc_op", "id", "a_last_0", "operation", "start", "interval", "0")
	for _, c := range []struct {
		name   string
		op     *cib.Element
		want   status.Change
		secure bool // nothing has changed but what reports hide
	}{
		{"nothing recorded", start, status.Unknown, false},
		{"the same", start.With("op-digest", now), status.Unchanged, false},
		{"changed", start.With("op-digest", "0"), status.Changed, false},
		{"reloadable", start.With("op-digest", "0").With("op-force-restart", " passwd ").With("op-restart-digest", status.DigestOf(map[string]string{"passwd": "secret"})), status.Changed, false},
		{"not reloadable", start.With("op-digest", "0").With("op-force-restart", " size ").With("op-restart-digest", "0"), status.NeedRestart, false},
		{"secret", start.With("op-digest", "0").With("op-secure-params", " passwd ").With("op-secure-digest", status.DigestOf(map[string]string{"size": "5"})), status.Changed, true},
		{"timeout of a monitor", cib.New("lrm_rsc_op", "id", "a_monitor_10000", "operation", "monitor", "interval", "10000", "op-digest", now), status.Changed, false},
	} {
		if got := ev.CompareDigests(res("a"), node("n"), c.op); got.Change != c.want || got.SecureUnchanged != c.secure {
			t.Errorf("%s: %+v, want %d, %t", c.name, got, c.want, c.secure)
		}
	}
}
