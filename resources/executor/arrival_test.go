package executor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

// arrives is the announcement of a live migration: the resource runs with ip=1.
func (n *node) arrives(spec string) error {
	o := op("migrate_to " + spec)
	return n.Expect(n.w.t.Context(), Order{Op: o, StopTimeout: time.Minute})
}

// A node that may have to stop a resource knows its parameters, also before migrate_from, and even if the resource was
// probed here while it was still on its way.
func TestWhatArrivesIsStoppedAsItRuns(t *testing.T) {
	for _, c := range []struct {
		name  string
		early []string // ordered before it is here
		late  []string // and after
		want  []string // what the agent is called with for the latter
		after time.Duration
	}{
		{name: "it has left the configuration", late: []string{"stop a"}, want: []string{"stop a ip=1"}},
		{name: "it is asked for first", early: []string{"monitor a ip=2"}, late: []string{"stop a"}, want: []string{"stop a ip=1"}},
		{name: "it is stopped too early", early: []string{"stop a"}, late: []string{"stop a"}, want: []string{"stop a ip=1"}},
		{name: "a probe with newer parameters", late: []string{"monitor a ip=2"}, want: []string{"monitor a ip=1"}},
		{name: "it was changed meanwhile", late: []string{"migrate_from a ip=2", "stop a"}, want: []string{"migrate_from a ip=1", "stop a ip=1"}},
		{name: "it was changed, and found", late: []string{"monitor a ip=2", "migrate_from a ip=2"}, want: []string{"monitor a ip=1", "migrate_from a ip=1"}},
		{name: "another one is started in its place", late: []string{"start a ip=2"}, want: []string{"stop a ip=1", "start a ip=2"}},
		{name: "nobody asks any more", early: []string{"stop a"}, after: time.Minute, late: []string{"stop a"}, want: []string{"stop a ip=1"}},
	} {
		for _, restarted := range []bool{false, true} {
			t.Run(c.name, func(t *testing.T) {
				bubble(t, func(t *testing.T, w *world) {
					state := &memory{}
					n := w.boot("i1", state, 0)
					if err := n.arrives("a ip=1"); err != nil {
						t.Fatal(err)
					}
					n.run(c.early...)
					if restarted {
						n.stop()
						n = w.boot("i2", state, 0)
						synctest.Wait()
					}
					w.set(func() { w.up["a ip=1"] = resources.OK })
					time.Sleep(c.after)
					want(t, "agent called", n.run(c.late...), c.want...)
				})
			})
		}
	}
}

func TestArrivalAndTheLease(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		if err := n.arrives("a ip=1"); err != nil {
			t.Fatal(err)
		}
		w.set(func() { w.up["a ip=1"] = resources.OK })
		if err := n.StopAll(t.Context(), "the lease has ended"); err != nil {
			t.Error(err)
		}
		want(t, "agent called", w.took(), "+stop a ip=1", "-stop a ip=1")
		w.lease.end(true)
		if err := n.arrives("a ip=1"); !errors.Is(err, ErrLease) {
			t.Errorf("without a lease: %v", err)
		}
	})
}

// The node stops everything before the guest arrives. That is not reported to the DC, and the next time the guest is stopped too.
func TestArrivalAfterAPolicyStop(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		if err := n.arrives("a ip=1"); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := n.StopAll(t.Context(), "the lease has ended"); err != nil {
				t.Error(err)
			}
			want(t, "agent called", w.took(), "+stop a ip=1", "-stop a ip=1")
			w.set(func() { w.up["a ip=1"] = resources.OK })
		}
		want(t, "told", w.reported())
	})
}

// Once the DC has learned that the guest runs here, it must learn of its stop too: nothing else would start it again.
func TestPolicyStopAfterTheArrival(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		if err := n.arrives("a ip=1"); err != nil {
			t.Fatal(err)
		}
		w.set(func() { w.up["a ip=1"] = resources.OK })
		n.run("monitor a ip=1")
		if err := n.StopAll(t.Context(), "the lease has ended"); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		want(t, "told", w.reported(), "1 monitor a rc=0 status=0", "2 stop a rc=0 status=0")
	})
}

// A resource may still run here with other parameters, which would be forgotten.
func TestNothingArrivesOverSomethingElse(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		n.run("start a ip=2")
		if err := n.arrives("a ip=1"); !errors.Is(err, ErrOccupied) {
			t.Errorf("got %v", err)
		}
		want(t, "agent called", n.run("stop a"), "stop a ip=2")
	})
}

// A migration that never came leaves nothing behind when its time is over.
func TestNothingArrived(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		for range 2 { // the source saw no answer
			if err := n.arrives("a ip=1"); err != nil {
				t.Fatal(err)
			}
		}
		n.run("stop a")
		want(t, "told", w.reported(), "1 stop a rc=0 status=0")
		w.took()
		time.Sleep(time.Minute)
		want(t, "agent called", w.took(), "+monitor a ip=1", "-monitor a ip=1")
		want(t, "told", w.reported())
		want(t, "agent called", n.run("stop a ip=2"), "stop a ip=2")
	})
}

// The target is notified before the migration begins, with the parameters that the resource runs with.
func TestSourceAnnouncesFirst(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		var refuse error
		w.announce = func(o Order) error {
			w.set(func() { w.log = append(w.log, "announced "+o.Op.Resource+params(o.Op)+" "+o.StopTimeout.String()) })
			return refuse
		}
		n := w.boot("i1", nil, 0)
		if err := n.Execute(t.Context(), Order{Op: op("start a ip=1"), StopTimeout: time.Minute}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		w.reported()
		w.took()
		leave := func() {
			if err := n.Execute(t.Context(), Order{Op: op("migrate_to a ip=1 speed=9"), Own: []string{"speed"}}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		leave()
		want(t, "done", w.took(), "announced a ip=1 1m0s", "+migrate_to a ip=1 speed=9", "-migrate_to a ip=1 speed=9")
		refuse = errors.New("b does not answer")
		leave()
		want(t, "done", w.took(), "announced a ip=1 1m0s")
		want(t, "told", w.reported(), "2 migrate_to a rc=0 status=0", "3 migrate_to a rc=1 status=4")
		want(t, "it runs here still", roles(n), "a Started")
	})
}

func TestRepeatedMigrationRunsOnce(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		order := func(text, target string) {
			o := op(text)
			o.Meta = map[string]string{"migrate_target": target}
			if err := n.Execute(t.Context(), Order{Op: o}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		order("start a", "")
		order("migrate_to a", "b")
		w.reported()
		w.took()
		order("migrate_to a", "b")
		want(t, "to the same node", w.took())
		want(t, "told", w.reported(), "3 migrate_to a rc=0 status=0")
		order("migrate_to a", "c")
		want(t, "to another node", w.took(), "+migrate_to a", "-migrate_to a")
	})
}
