package executor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

func TestRefusedReloadIsNoFailure(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.fail["reload a"] = resources.Result{Code: resources.ErrGeneric, Reason: "syntax error"}
		n := w.boot("i1", nil, 0)
		n.order("start a")
		n.order("monitor a 10s")
		synctest.Wait()
		w.took()
		w.reported()
		if res, err := n.Reload(t.Context(), "a", time.Minute); err != nil || res.Reason != "syntax error" {
			t.Errorf("got %+v, %v", res, err)
		}
		synctest.Wait()
		want(t, "the monitor follows at once", w.took(), "+reload a", "-reload a", "+monitor a", "-monitor a")
		want(t, "nothing is reported", w.reported())
	})
}

func TestReloadStartsNothing(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.fatal["reload"] = true
		w.slow["stop a"] = time.Second
		n := w.boot("i1", nil, 0)
		n.order("start a")
		n.order("start b")
		n.order("stop a")
		for _, id := range []string{"a", "unknown"} {
			if res, err := n.Reload(t.Context(), id, time.Minute); err != nil || res.Code != resources.NotRunning {
				t.Errorf("%s: %+v, %v", id, res, err)
			}
		}
		w.lease.end(true)
		if _, err := n.Reload(t.Context(), "b", time.Minute); !errors.Is(err, ErrLease) {
			t.Errorf("without a lease: %v", err)
		}
	})
}
