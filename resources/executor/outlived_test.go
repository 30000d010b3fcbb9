package executor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

// leaves lets an operation of a killed daemon go on for a time; it takes effect at the end.
func (w *world) leaves(id string, life time.Duration, effect func()) {
	begun := time.Now()
	w.outlived = func(prefix string) map[string]func(context.Context) error {
		if mark := prefix + id; w.marks[len(w.marks)-1] != mark {
			w.t.Errorf("the last operation has mark %q, and %q is looked for", w.marks[len(w.marks)-1], mark)
		}
		return map[string]func(context.Context) error{id: func(ctx context.Context) error {
			select {
			case <-time.After(life - time.Since(begun)):
				w.set(effect)
				w.set(func() { w.log = append(w.log, "old one done") })
			case <-ctx.Done():
				w.set(func() { w.log = append(w.log, "old one killed") })
			}
			return nil
		}}
	}
}

// crash kills the daemon in the middle of an operation, which goes on.
func (w *world) crash(n *node, order string, life time.Duration, effect func()) {
	o := op(order)
	w.set(func() { w.slow[string(o.Action)+" "+o.Resource] = time.Hour })
	if err := n.Execute(w.t.Context(), Order{Op: o, Key: "cut"}); err != nil {
		w.t.Fatal(err)
	}
	synctest.Wait()
	n.stop()
	w.set(func() { w.log, w.slow = nil, map[string]time.Duration{} })
	w.leaves(o.Resource, life, effect)
}

func TestOperationOutlivesTheDaemon(t *testing.T) {
	up := func(w *world) func() { return func() { w.up["a"] = resources.OK } }
	down := func(w *world) func() { return func() { delete(w.up, "a") } }
	for _, c := range []struct {
		name     string
		before   string // ordered before
		cut      string // by the end of the daemon
		effect   func(*world) func()
		did      []string
		reported []string
	}{
		{"start that succeeds", "", "start a", up, []string{"old one done", "+monitor a", "-monitor a"},
			[]string{"start a rc=193 status=1", "monitor a rc=0 status=0"}},
		{"start that fails", "", "start a", down, []string{"old one done", "+monitor a", "-monitor a"},
			[]string{"start a rc=1 status=4"}},
		{"promote that succeeds", "start a", "promote a", func(w *world) func() { return func() { w.up["a"] = resources.RunningPromoted } },
			[]string{"old one done", "+monitor a", "-monitor a"}, []string{"promote a rc=193 status=1", "monitor a rc=8 status=0"}},
		{"stop", "start a", "stop a", down, []string{"old one done", "+stop a", "-stop a"}, []string{"stop a rc=0 status=0"}},
		{"demote", "promote a", "demote a", up, []string{"old one done", "+demote a", "-demote a"}, []string{"demote a rc=0 status=0"}},
		{"probe", "", "monitor a", up, []string{"old one done", "+monitor a", "-monitor a"}, []string{"monitor a rc=0 status=0"}},
		{"recurring monitor", "start a", "monitor a 10s", up, []string{"old one done", "+monitor a", "-monitor a"}, []string{"monitor a rc=0 status=0"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				state := &memory{}
				n := w.boot("i1", state, 0)
				if c.before != "" {
					n.run(c.before)
				}
				w.crash(n, c.cut, 3*time.Second, c.effect(w))
				w.reported()
				n = w.boot("i2", state, 0)
				n.order("monitor b") // others need not wait
				time.Sleep(2 * time.Second)
				want(t, "nothing happens to it before the end", w.took(), "+monitor b", "-monitor b")
				time.Sleep(2 * time.Second)
				want(t, "then", w.took(), c.did...)
				var reported []string
				for _, line := range w.reported()[1:] { // after b's
					_, what, _ := strings.Cut(line, " ")
					reported = append(reported, what)
				}
				want(t, "told", reported, c.reported...)
			})
		})
	}
}

// A start that goes on after the lease has ended must be interrupted.
func TestOutlivingStartWithoutLease(t *testing.T) {
	for _, late := range []bool{false, true} {
		bubble(t, func(t *testing.T, w *world) {
			state := &memory{}
			n := w.boot("i1", state, 0)
			w.crash(n, "start a", time.Minute, func() { w.up["a"] = resources.OK })
			w.lease.end(!late)
			n = w.boot("i2", state, 0)
			synctest.Wait()
			w.lease.end(true)
			if err := n.StopAll(t.Context(), "the lease has ended"); err != nil {
				t.Error(err)
			}
			log := w.took()
			if log[0] != "old one killed" || log[len(log)-1] != "-stop a" {
				t.Errorf("got %q", log)
			}
			if err := n.Settled(t.Context()); err != nil {
				t.Error(err)
			}
			if len(roles(n)) != 0 || w.committed[0].Key != "cut" {
				t.Errorf("left %v; told %v", roles(n), w.reported())
			}
		})
	}
}

// If the old operation cannot be ended, the state of the resource is not known.
func TestOutlivingProcessIsStuck(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		state := &memory{}
		n := w.boot("i1", state, 0)
		w.crash(n, "start a", 0, func() {})
		stuck := true
		w.outlived = func(string) map[string]func(context.Context) error {
			return map[string]func(context.Context) error{"a": func(context.Context) error {
				if stuck {
					return errors.New("process 7 is stuck")
				}
				return nil
			}}
		}
		n = w.boot("i2", state, 0)
		n.run("stop a")
		want(t, "told", w.reported(), "1 start a rc=1 status=4", "2 stop a rc=1 status=4")
		stuck = false
		want(t, "agent called", n.run("stop a"), "stop a")
		want(t, "told", w.reported(), "3 stop a rc=0 status=0")
	})
}

// The record of the release before has fewer fields, and it must be able to read ours.
func TestRecordOfOlderDaemon(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		state := &memory{[]byte(`{"Version":1,"Incarnation":"i0","Call":3,"Seq":1,"Resources":[{"ID":"a","Op":{"Resource":"a","Instance":"",` +
			`"Agent":{"Class":"","Provider":"","Type":""},"Action":"start","Interval":0,"Timeout":5000000000,"Params":{"ip":"1"},"Meta":null,"CheckLevel":0,"Node":""},` +
			`"Role":2,"Seq":1,"StopTimeout":20000000000,"Last":{}}],"Undelivered":[]}`)}
		w.up["a ip=1"] = resources.OK
		n := w.boot("i1", state, 0)
		synctest.Wait()
		want(t, "adopted", roles(n), "a Started")
		want(t, "agent called", n.run("stop a ip=2"), "stop a ip=1")
	})
}
