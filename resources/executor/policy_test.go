package executor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

func TestStopAllInReverseOrderOfStart(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 1)
		n.order("start fs", "start vip", "start web", "monitor web 10s", "monitor probed")
		synctest.Wait()
		w.slow["start late"] = time.Minute
		w.fail["stop vip"] = resources.Result{Status: resources.StatusDone, Code: resources.ErrGeneric, Reason: "busy"}
		n.order("start late", "start never")
		synctest.Wait()
		w.took()
		w.reported()
		err := n.StopAll(t.Context(), "lease ended")
		if err == nil || !strings.Contains(err.Error(), "vip: busy") || strings.Contains(err.Error(), "web") {
			t.Errorf("StopAll = %v", err)
		}
		want(t, "newest first, the interrupted start too, on after a failure", w.took(),
			"-start late", "+stop late", "-stop late", "+stop web", "-stop web", "+stop vip", "-stop vip", "+stop fs", "-stop fs")
		if err := n.Settled(t.Context()); err != nil {
			t.Error(err)
		}
		for _, r := range w.committed {
			if (r.Op.Action == resources.ActionStop) != (r.Cause == "lease ended") {
				t.Errorf("cause of %s %s is %q", r.Op.Action, r.Op.Resource, r.Cause)
			}
		}
		want(t, "everything is reported", w.reported(),
			"6 start never rc=193 status=1", "7 start late rc=193 status=1", "8 stop late rc=0 status=0",
			"9 stop web rc=0 status=0", "10 stop vip rc=1 status=0", "11 stop fs rc=0 status=0")
		want(t, "what failed to stop is not forgotten", roles(n), "vip Unknown")
		n.order("stop vip")
	})
}

func TestStopAllDoesNotWaitForItsCaller(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		n.order("start a", "start b")
		synctest.Wait()
		w.slow["stop b"] = time.Second
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if err := n.StopAll(ctx, "first"); err == nil {
			t.Error("no error when the caller gave up")
		}
		if err := n.Execute(t.Context(), Order{Op: op("start c")}); err != ErrStopping {
			t.Errorf("start during StopAll: %v", err)
		}
		if err := n.StopAll(t.Context(), "second"); err != nil {
			t.Error(err)
		}
		want(t, "each stopped once", w.took()[4:], "+stop b", "-stop b", "+stop a", "-stop a")
		synctest.Wait()
		n.order("start c")
	})
}

// promotable gives orders; every resource but "plain" is an instance of a promotable clone.
func (n *node) promotable(orders ...string) {
	n.w.t.Helper()
	for _, s := range orders {
		o := op(s)
		if o.Resource != "plain" {
			o.Meta = map[string]string{"promoted_max": "1"}
		}
		if err := n.Execute(n.w.t.Context(), Order{Op: o}); err != nil {
			n.w.t.Error(err)
		}
		synctest.Wait()
	}
}

func TestDemoteAll(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		n.promotable("start db", "start spare", "start plain", "promote db", "start bad", "promote bad")
		n.order("monitor spare 10s")
		synctest.Wait()
		w.fail["demote bad"] = resources.Result{Status: resources.StatusDone, Code: resources.ErrGeneric}
		w.took()
		if err := n.DemoteAll(t.Context(), "no quorum"); err != nil {
			t.Error(err)
		}
		want(t, "promoted demoted, plain stopped, a failed demote stopped", w.took(),
			"+demote bad", "-demote bad", "+stop bad", "-stop bad", "+demote db", "-demote db", "+stop plain", "-stop plain")
		want(t, "left", roles(n), "spare Started", "db Started")
		time.Sleep(11 * time.Second)
		want(t, "the unpromoted keeps its monitor", w.took(), "+monitor spare", "-monitor spare")
	})
}

func TestStopAllDemotesWhatRefusesToStop(t *testing.T) {
	type failures = map[string]resources.Result
	refused := resources.Result{Code: resources.ErrGeneric}
	timedOut := resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}
	for _, c := range []struct {
		name   string
		strict bool
		fail   failures
		calls  string
		err    string
	}{
		{name: "the agent stops a promoted instance", calls: "stop db, stop plain"},
		{name: "the agent needs a demote", strict: true, calls: "stop db, demote db, stop db, stop plain"},
		{name: "the demote fails", strict: true, fail: failures{"demote db": refused},
			calls: "stop db, demote db, stop db, stop plain", err: "db: the stop failed: the resource may still be running"},
		{name: "the stop times out", fail: failures{"stop db": timedOut},
			calls: "stop db, stop plain", err: "db: the stop failed: the resource may still be running"},
		{name: "the resource is not promotable", fail: failures{"stop plain": refused},
			calls: "stop db, stop plain", err: "plain: the stop failed: the resource may still be running"},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				w.strict = c.strict
				maps.Copy(w.fail, c.fail)
				n := w.boot("i1", nil, 0)
				n.promotable("start plain", "start db", "promote db")
				w.took()
				var failure string
				if err := n.StopAll(t.Context(), "lease ended"); err != nil {
					failure = err.Error()
				}
				var calls []string
				for _, entry := range w.took() {
					if call, begun := strings.CutPrefix(entry, "+"); begun {
						calls = append(calls, call)
					}
				}
				if got := strings.Join(calls, ", "); got != c.calls || failure != c.err {
					t.Errorf("calls %q, error %q; want %q, %q", got, failure, c.calls, c.err)
				}
			})
		})
	}
}

func TestKillEndsWhatAPolicyWouldStop(t *testing.T) {
	for demote, want := range map[bool]string{false: "kill db,kill plain,kill spare", true: "kill db,kill plain"} {
		bubble(t, func(t *testing.T, w *world) {
			n := w.boot("i1", nil, 0)
			n.promotable("start db", "start spare", "start plain", "start gone", "promote db", "stop gone")
			w.took()
			if err := n.Kill(t.Context(), demote); err != nil {
				t.Error(err)
			}
			if got := strings.Join(slices.Sorted(slices.Values(w.took())), ","); got != want {
				t.Errorf("demote %t: %s, want %s", demote, got, want)
			}
		})
	}
}

// Without a lease an address is silent anyway, and does not wait for slow stops. With one it serves until its turn.
func TestGuardedAddressesGoFirst(t *testing.T) {
	for _, leased := range []bool{true, false} {
		bubble(t, func(t *testing.T, w *world) {
			n := w.boot("i1", nil, 1)
			n.cfg.Guarded = func(id resources.AgentID) bool { return id.Type == "IPaddr2" }
			vip := op("start vip")
			vip.Agent.Type = "IPaddr2"
			if err := n.Execute(t.Context(), Order{Op: vip}); err != nil {
				t.Fatal(err)
			}
			n.order("start web")
			synctest.Wait()
			w.slow["stop web"] = 3 * time.Second
			w.took()
			w.lease.end(!leased)
			if err := n.StopAll(t.Context(), "test"); err != nil {
				t.Fatal(err)
			}
			if took := w.took(); len(took) != 4 || (took[3] == "-stop vip") != leased {
				t.Errorf("with a lease: %t; %v", leased, took)
			}
		})
	}
}

// An order that was planned without knowing of the stops must not run after them.
func TestOrdersWaitUntilOwnStopsAreInTheLog(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		n := w.boot("i1", nil, 0)
		n.order("start a")
		synctest.Wait()
		w.set(func() { w.refuse = errors.New("no DC") })
		if err := n.StopAll(t.Context(), "lease ended"); err != nil {
			t.Error(err)
		}
		if err := n.Execute(t.Context(), Order{Op: op("monitor a 10s")}); err != ErrStopping {
			t.Errorf("an order before the stop is in the log: %v", err)
		}
		if _, err := n.Try(t.Context(), Order{Op: op("monitor a")}); err != nil {
			t.Errorf("an administrator's probe needs no log: %v", err)
		}
		w.set(func() { w.refuse = nil })
		if err := n.Delivered(t.Context()); err != nil {
			t.Error(err)
		}
		n.order("start a")
	})
}
