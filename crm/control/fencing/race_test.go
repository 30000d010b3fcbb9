package fencing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/wake"
	"systole/resources"
)

func TestAgentEndsWithItsTurn(t *testing.T) {
	const s = time.Second
	turn := func(ctx context.Context) (context.Context, context.CancelFunc) { return context.WithTimeout(ctx, 3*s) }
	for name, c := range map[string]struct {
		agent           string
		login, confirms time.Duration
		fenced          bool
	}{
		"quick":              {"fence_ipmilan", s, s, true},
		"slow to log in":     {"fence_ipmilan", 4 * s, 0, false},
		"slow to confirm":    {"fence_ipmilan", s, 10 * s, true},
		"sbd waits for long": {resources.FenceSBD, 10 * s, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			off := false
			agent := func(ctx context.Context, call Call) resources.Result {
				wake.Sleep(ctx, c.login)
				if call.Action == "off" && !off && ctx.Err() == nil {
					off = true
					wake.Sleep(ctx, c.confirms)
				}
				switch {
				case ctx.Err() != nil:
					return resources.Result{Status: resources.StatusCancelled}
				case call.Action == "status" && off:
					return resources.Result{Code: 2}
				}
				return resources.Result{}
			}
			res := NewSwitchboard(agent, nil).Use(t.Context(), Call{Device: Device{Agent: c.agent}, Action: "off", Target: "n2", turn: turn})
			if ok(res) != c.fenced || off != c.fenced {
				t.Errorf("%s: off is %v after %+v", name, off, res)
			}
		})
	}
}
