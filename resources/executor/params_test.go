package executor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

// run gives one order after the other and returns what the agent was called with.
func (n *node) run(orders ...string) []string {
	n.w.t.Helper()
	n.w.took()
	for _, o := range orders {
		n.order(o)
		synctest.Wait()
	}
	var begun []string
	for _, line := range n.w.took() {
		if name, ok := strings.CutPrefix(line, "+"); ok {
			begun = append(begun, name)
		}
	}
	return begun
}

func TestWhatRunsKeepsItsParameters(t *testing.T) {
	for _, c := range []struct {
		name          string
		before, after []string // orders, the latter in another run of the daemon
		want          []string // what the agent is called with for the latter
	}{
		{"stop", []string{"start a ip=1"}, []string{"stop a ip=2"}, []string{"stop a ip=1"}},
		{"stop of what left the configuration", []string{"start a ip=1"}, []string{"stop a"}, []string{"stop a ip=1"}},
		{"demote, stop", []string{"start a ip=1", "promote a ip=1"}, []string{"demote a ip=2", "stop a ip=2"}, []string{"demote a ip=1", "stop a ip=1"}},
		{"promote, as the start's digest must stay known", []string{"start a ip=1"}, []string{"promote a ip=2"}, []string{"promote a ip=1"}},
		{"recurring monitor", []string{"start a ip=1"}, []string{"monitor a 10s ip=2"}, []string{"monitor a ip=1"}},
		{"probe", []string{"start a ip=1"}, []string{"monitor a ip=2"}, []string{"monitor a ip=1"}},
		{"found by a probe", []string{"monitor a ip=1"}, []string{"stop a ip=2"}, []string{"stop a ip=1"}},
		{"next start", []string{"start a ip=1", "stop a ip=2"}, []string{"start a ip=2", "stop a ip=3"}, []string{"start a ip=2", "stop a ip=2"}},
		{"start without a stop", []string{"start a ip=1"}, []string{"start a ip=2", "stop a ip=3"}, []string{"stop a ip=1", "start a ip=2", "stop a ip=2"}},
		{"same start again", []string{"start a ip=1"}, []string{"start a ip=1"}, []string{"start a ip=1"}},
		{"reload", []string{"start a ip=1"}, []string{"reload-agent a ip=2", "stop a ip=3"}, []string{"reload-agent a ip=2", "stop a ip=2"}},
		{"target of a migration", []string{"migrate_from a ip=2"}, []string{"stop a ip=3"}, []string{"stop a ip=2"}},
		{"source of a migration", []string{"start a ip=1"}, []string{"migrate_to a ip=1", "stop a ip=2"}, []string{"migrate_to a ip=1", "stop a ip=1"}},
		{"migration with other parameters", []string{"start a ip=1"}, []string{"migrate_to a ip=2"}, []string{"migrate_to a ip=1"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				state := &memory{}
				n := w.boot("i1", state, 0)
				if c.before[0] == "monitor a ip=1" { // somebody else started it
					w.set(func() { w.up["a ip=1"] = resources.OK })
				}
				n.run(c.before...)
				if err := n.Settled(t.Context()); err != nil {
					t.Fatal(err)
				}
				n.stop()
				n = w.boot("i2", state, 0)
				synctest.Wait()
				want(t, "agent called", n.run(c.after...), c.want...)
			})
		})
	}
}

// The resource does not run with its old parameters any more. So it is probed with the configured ones, because
// somebody may have started it.
func TestProbeTriesBoth(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		n.run("start a ip=1")
		w.reported()
		w.set(func() { delete(w.up, "a ip=1"); w.up["a ip=2"] = resources.OK })
		want(t, "agent called", n.run("monitor a ip=2", "stop a ip=3"), "monitor a ip=1", "monitor a ip=2", "stop a ip=2")
		want(t, "one answer each", w.reported(), "2 monitor a rc=0 status=0", "3 stop a rc=0 status=0")
	})
}

// The digest in the log must be made from the parameters that the resource runs with. Otherwise nobody would restart it
// after a change.
func TestReportNamesWhatWasRun(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		n.run("start a ip=1", "monitor a ip=2", "monitor a 10s ip=2")
		for _, r := range w.committed {
			if got := r.Op.Params["ip"]; got != "1" {
				t.Errorf("%s reported with ip=%s", r.Op.Action, got)
			}
		}
	})
}

func TestParametersOfOneOperation(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		for _, o := range []Order{
			{Op: op("start a ip=1 wait=9"), Own: []string{"wait"}},
			{Op: op("monitor a 10s ip=2 OCF_CHECK_LEVEL=10")},
			{Op: op("stop a ip=2 force=yes"), Own: []string{"force"}},
		} {
			if err := n.Execute(t.Context(), o); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		var begun []string
		for _, line := range w.took() {
			if line[0] == '+' {
				begun = append(begun, line[1:])
			}
		}
		want(t, "agent called", begun, "start a ip=1 wait=9", "monitor a OCF_CHECK_LEVEL=10 ip=1", "stop a force=yes ip=1")
	})
}

// An agent gets the meta attributes of the clone also when the clone was deleted from the configuration.
func TestOrphanOfAClone(t *testing.T) {
	r := &resource{runState: runState{seq: 1, role: RolePromoted}, stopTimeout: time.Minute}
	r.op = op("start a ip=1")
	r.op.Agent.Type = "Old"
	r.op.Meta = map[string]string{"promoted_max": "1", "notify_start_uname": "x", "timeout": "1"}
	o := op("stop a")
	o.Timeout, o.Meta = 5, map[string]string{"timeout": "5"}
	got := r.asRun(Order{Op: o})
	if got.Agent.Type != "Old" || got.Meta["promoted_max"] != "1" || got.Meta["notify_start_uname"] != "" || got.Meta["timeout"] != "5" || got.Timeout != time.Minute {
		t.Errorf("got %+v", got)
	}
}

// A start with other parameters must first stop what runs with the old ones.
func TestStartOverWhatDoesNotStop(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		n.run("start a ip=1")
		w.reported()
		w.fail["stop a"] = resources.Result{Code: resources.ErrGeneric, Reason: "busy"}
		want(t, "agent called", n.run("start a ip=2"), "stop a ip=1")
		want(t, "the start has failed", w.reported(), "2 start a rc=1 status=0")
		delete(w.fail, "stop a")
		want(t, "agent called", n.run("stop a ip=2"), "stop a ip=1")
		want(t, "left", roles(n))
	})
}

// If an agent refuses everything, the resource counts as stopped, unless it was started here or that is not known.
func TestRefusedStop(t *testing.T) {
	refusals := map[string]resources.Result{
		"cannot be run":  {Status: resources.StatusErrorFatal, Code: resources.ErrConfigured},
		"not configured": {Code: resources.ErrConfigured},
		"not installed":  {Code: resources.ErrInstalled},
	}
	for name, refusal := range refusals {
		for _, c := range []struct {
			story   string
			run     string // of the daemon
			before  []string
			stopped bool
		}{
			{"nothing was started", "i1", []string{"monitor a"}, true},
			{"it was stopped before", "i1", []string{"start a", "good stop a"}, true},
			{"it was started", "i1", []string{"good start a"}, false},
			{"a probe has failed", "i1", []string{"bad monitor a"}, false},
			{"the record was lost", "i2", []string{"monitor a"}, false},
			{"it may still arrive live", "i1", []string{"arrives a", "good monitor a"}, false},
		} {
			t.Run(name+"/"+c.story, func(t *testing.T) {
				bubble(t, func(t *testing.T, w *world) {
					n := w.boot(c.run, &memory{}, 0)
					for _, o := range c.before {
						if what, live := strings.CutPrefix(o, "arrives "); live {
							if err := n.arrives(what); err != nil {
								t.Fatal(err)
							}
							continue
						}
						o, good := strings.CutPrefix(o, "good ")
						o, bad := strings.CutPrefix(o, "bad ")
						w.set(func() {
							clear(w.fail)
							if bad {
								w.fail[o] = resources.Result{Code: resources.ErrGeneric}
							} else if !good && o != "start a" {
								w.fail[o] = refusal
							}
						})
						n.run(o)
					}
					w.reported()
					w.set(func() { w.fail["stop a"] = refusal })
					n.run("stop a")
					if got := w.committed[0].Result; (got.Code == resources.OK) != c.stopped {
						t.Errorf("stop gave %+v", got)
					}
				})
			})
		}
	}
}
