package executor

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

// stopWatcher passes on the contexts of the stops of "vip".
type stopWatcher struct {
	resources.Agent
	stops chan context.Context
}

func (s stopWatcher) Execute(ctx context.Context, op resources.Op) resources.Result {
	if op.Action == resources.ActionStop && op.Resource == "vip" {
		s.stops <- ctx
	}
	return s.Agent.Execute(ctx, op)
}

func TestOccasionOfAStop(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.slow["stop vip"] = time.Second
		n := w.boot("i1", nil, 0)
		synctest.Wait()
		agent := stopWatcher{w, make(chan context.Context, 1)}
		n.cfg.Lookup = func(resources.AgentID) (resources.Agent, error) { return agent, nil }
		stop := func(key string, want resources.Occasion) context.Context {
			n.order("start vip")
			time.Sleep(3 * time.Second)
			if err := n.Execute(t.Context(), Order{Op: op("stop vip"), Key: key}); err != nil {
				t.Fatal(err)
			}
			ctx := <-agent.stops
			if got := resources.OccasionOf(ctx); got != want {
				t.Errorf("the stop %q has the occasion %v, want %v", key, got, want)
			}
			return ctx
		}
		n.order("start web", "monitor web 1s")
		transition := func(key string) string { return resources.TransitionOf(stop(key, resources.Planned)) }
		first, second := transition("1:7:0:a"), transition("2:7:0:a")
		later, ofNextDC := transition("1:8:0:a"), transition("1:7:0:b")
		if first != second || first == later || first == ofNextDC {
			t.Errorf("the transitions are called %q, %q, %q and %q", first, second, later, ofNextDC)
		}
		stop("", resources.Urgent)
		w.set(func() { delete(w.up, "web") })
		stop("after a crash", resources.Recovery)
		n.order("stop web", "start web")
		var failsCheck atomic.Bool
		n.cfg.FailsPlacingCheck = func(resource string) bool { return resource == "vip" && failsCheck.Load() }
		running := stop("after the repair", resources.Planned)
		failsCheck.Store(true) // an order can overtake this node's copy of the result that has caused it
		if resources.OccasionOf(running) != resources.Recovery {
			t.Error("a stop under way has not learned that a check fails")
		}
		go n.StopAll(t.Context(), "test")
		synctest.Wait()
		if resources.OccasionOf(running) != resources.Urgent {
			t.Error("a stop under way has not learned that the node gives up")
		}
		time.Sleep(time.Minute)
	})
}
