package entrance

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"systole/resources"
)

// rig is an agent whose orders are noted.
type rig struct {
	t      *testing.T
	agent  Agent
	orders []Order
	answer error
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t}
	r.agent = Agent{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Send: func(_ context.Context, o Order) error {
		r.orders = append(r.orders, o)
		return r.answer
	}}
	return r
}

func (r *rig) run(occasion resources.Occasion, action resources.Action, code resources.Code, want ...Step) {
	r.t.Helper()
	r.orders = nil
	ctx, cancel := context.WithTimeout(r.t.Context(), 8*time.Second)
	defer cancel()
	ctx = resources.WithOccasion(ctx, func() resources.Occasion { return occasion })
	params := map[string]string{"vip": "192.0.2.10"}
	res := r.agent.Execute(ctx, resources.Op{Resource: "e", Action: action, Params: params})
	sent := slices.EqualFunc(r.orders, want, func(o Order, s Step) bool { return o.Step == s })
	if res.Code != code || !sent {
		r.t.Fatalf("%s: %+v after %v; want %v after %v", action, res, r.orders, code, want)
	}
}

func TestOnlyAPlannedStopHoldsVisitorsBack(t *testing.T) {
	r := newRig(t)
	for occasion, want := range map[resources.Occasion][]Step{
		resources.Planned: {Hold, Finish}, resources.Recovery: nil, resources.Urgent: nil,
	} {
		r.run(occasion, resources.ActionMonitor, resources.NotRunning)
		r.run(occasion, resources.ActionStart, resources.OK, Admit)
		r.run(occasion, resources.ActionMonitor, resources.OK)
		r.run(occasion, resources.ActionStop, resources.OK, want...)
		if want != nil && r.orders[1].Within > 2*time.Second {
			t.Errorf("requests get %v, which is more than a quarter of the timeout", r.orders[1].Within)
		}
		r.run(occasion, resources.ActionStop, resources.OK)
	}
}

func TestSilentNodeFailsNothing(t *testing.T) {
	r := newRig(t)
	r.answer = errors.New("timed out")
	r.run(resources.Planned, resources.ActionStart, resources.OK, Admit)
	r.run(resources.Planned, resources.ActionStop, resources.OK, Hold, Finish)
	r.run(resources.Planned, resources.ActionStart, resources.OK, Admit)
	r.answer = nil
	r.run(resources.Planned, resources.ActionMonitor, resources.OK, Admit)
	r.run(resources.Planned, resources.ActionMonitor, resources.OK)
}
