package executor

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

func TestRestartAdopts(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		state := &memory{}
		n := w.boot("i1", state, 0)
		n.order("start vip", "start web", "monitor web 10s", "start gone")
		synctest.Wait()
		n.stop()
		w.took()
		w.reported()
		w.fatal["start"], w.fatal["stop"] = true, true
		w.set(func() { delete(w.up, "gone") })

		n = w.boot("i2", state, 0)
		synctest.Wait()
		want(t, "probed, by the recurring monitor where there is one", sorted(w.took()),
			"+monitor gone", "+monitor vip", "+monitor web", "-monitor gone", "-monitor vip", "-monitor web")
		want(t, "only what is not as recorded is told", w.reported(), "5 monitor gone rc=7 status=0")
		time.Sleep(11 * time.Second)
		want(t, "the monitor goes on", w.took(), "+monitor web", "-monitor web")
		want(t, "active, in the order of start", roles(n), "vip Started", "web Started")
	})
}

// What a run of the daemon must vouch for is reported once more after a restart. But the report of a probe would hide a promotion
// that has just been recorded as ordered.
func TestVouchedAgainAfterARestart(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.vouches = func(resources.AgentID) bool { return true }
		state := &memory{}
		n := w.boot("i1", state, 0)
		n.order("start vip", "start web", "monitor web 10s")
		master := op("start master")
		master.Meta = map[string]string{"promoted_max": "1"}
		if err := n.Execute(t.Context(), Order{Op: master}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		n.stop()
		w.reported()

		w.boot("i2", state, 0)
		synctest.Wait()
		var reported []string
		for _, report := range w.reported() {
			_, what, _ := strings.Cut(report, " ")
			reported = append(reported, what)
		}
		want(t, "told again", sorted(reported), "monitor vip rc=0 status=0", "monitor web rc=0 status=0")
		time.Sleep(time.Minute)
		want(t, "told later", w.reported())
	})
	bubble(t, func(t *testing.T, w *world) {
		w.vouches = func(resources.AgentID) bool { return true }
		state := &memory{}
		n := w.boot("i1", state, 0)
		n.order("start vip")
		synctest.Wait()
		n.stop()
		w.reported()
		w.lease.end(true)
		w.boot("i2", state, 0)
		synctest.Wait()
		want(t, "told without a lease", w.reported())
	})
}

func TestRestartInTheMiddle(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		state := &memory{}
		n := w.boot("i1", state, 3)
		for _, s := range []string{"start b", "start c"} {
			n.order(s)
			synctest.Wait()
		}
		w.set(func() {
			for _, s := range []string{"start a", "stop b", "promote c"} {
				w.slow[s] = time.Minute
			}
			w.refuse = errors.New("no DC")
		})
		n.order("start a", "stop b", "promote c", "start d", "stop a")
		synctest.Wait()
		n.stop()
		w.took()
		first := w.reported()
		w.set(func() { w.refuse, w.slow = nil, map[string]time.Duration{}; w.fatal["start"] = true })

		n = w.boot("i2", state, 0)
		if err := n.Settled(t.Context()); err != nil {
			t.Error(err)
		}
		want(t, "stops are done again, nothing is started", sorted(w.took()),
			"+monitor a", "+monitor c", "+stop a", "+stop b", "-monitor a", "-monitor c", "-stop a", "-stop b")
		want(t, "committed before", first, "1 start b rc=0 status=0", "2 start c rc=0 status=0")
		var answers []string
		for _, line := range w.reported() {
			answers = append(answers, line[2:])
		}
		want(t, "every order has its answer", sorted(answers),
			"promote c rc=1 status=4", "start a rc=1 status=4", "start d rc=193 status=1",
			"stop a rc=0 status=0", "stop b rc=0 status=0")
	})
}

func TestDeliveredWaitsForReportsButNotForOperations(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.refuse, w.slow["start b"] = errors.New("no DC"), 15*time.Second
		n, began := w.boot("i1", nil, 0), time.Now()
		n.order("start a", "start b")
		synctest.Wait()
		time.AfterFunc(time.Second, func() { w.set(func() { w.refuse = nil }) })
		if err := n.Delivered(t.Context()); err != nil || len(w.committed) != 1 {
			t.Errorf("after %v: %v, with the reports %+v; want that of a", time.Since(began), err, w.committed)
		}
	})
}

func TestUndeliveredSurviveARestart(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		state := &memory{}
		n := w.boot("i1", state, 0)
		w.set(func() { w.refuse = errors.New("no DC") })
		if err := n.Execute(t.Context(), Order{Op: op("start a"), Key: "k"}); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		n.stop()
		w.set(func() { w.refuse = nil })
		n = w.boot("i2", state, 0)
		if err := n.Execute(t.Context(), Order{Op: op("start a"), Key: "k"}); err != nil {
			t.Error(err)
		}
		if err := n.Settled(t.Context()); err != nil {
			t.Error(err)
		}
		if len(w.committed) != 1 || w.committed[0].Incarnation != "i1" || w.committed[0].Call != 1 {
			t.Errorf("reports %+v, want the one of i1 and no second start", w.committed)
		}
	})
}

func TestRecordErrors(t *testing.T) {
	for _, data := range []string{"{", `{"Version":99}`} {
		e := New(Config{State: &memory{[]byte(data)}})
		if err := e.Run(t.Context()); err == nil {
			t.Errorf("Run with record %s succeeded", data)
		}
	}
}

// What a monitor finds without a lease may have been done by the kernel guard. It is reported only if it is still so
// when the node has a lease again.
func TestMonitorWithoutTheLease(t *testing.T) {
	m, now := newMachine("i1", 4), time.Unix(1e9, 0)
	run := func(o Order, res resources.Result, unleased bool) (reports int) {
		if o.Key != "" {
			if err := m.submit(o, true, now); err != nil {
				t.Fatal(err)
			}
		}
		before := len(m.out)
		m.tick(now)
		for _, j := range m.launch {
			m.done(j, res, unleased, now)
		}
		m.launch = nil
		now = now.Add(time.Minute)
		return len(m.out) - before
	}
	run(Order{Op: op("start a"), Key: "1"}, resources.Result{}, false)
	run(Order{Op: op("monitor a 10s"), Key: "2"}, resources.Result{}, false)
	gone := resources.Result{Code: resources.NotRunning}
	if n := run(Order{}, gone, true); n != 0 {
		t.Errorf("%d reports without the lease", n)
	}
	if n := run(Order{}, gone, false); n != 1 {
		t.Errorf("%d reports with the lease, want 1", n)
	}
	m.resources["a"].mustReport = true
	if without, with := run(Order{}, gone, true), run(Order{}, gone, false); without != 0 || with != 1 {
		t.Errorf("reported once more %d times without the lease and %d times with it, want 0 and 1", without, with)
	}
}

// FuzzAdopt: whatever is in the saved state, taking it over must not start anything.
func FuzzAdopt(f *testing.F) {
	m := newMachine("i1", 4)
	now := time.Unix(1e9, 0)
	for _, s := range []string{"start a", "stop b", "monitor a 10s", "monitor c", "promote d"} {
		if err := m.submit(Order{Op: op(s), Key: s}, true, now); err != nil {
			f.Fatal(err)
		}
	}
	m.tick(now)
	m.done(m.launch[0], resources.Result{}, false, now)
	seed, err := m.encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(slices.Clone(seed))
	f.Add([]byte(`{"Version":1,"Resources":[{"ID":"x","Role":2,"Jobs":[{"Order":{"Op":{"Action":"start"}},"Began":"2026-01-01T00:00:00Z"}]}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := newMachine("i2", 4)
		if m.adopt(data, now) != nil {
			return
		}
		m.tick(now)
		for _, j := range m.launch {
			if activatesHere(j.order.Op.Action) {
				t.Errorf("adopting begins %s of %q", j.order.Op.Action, j.res.id)
			}
		}
	})
}
