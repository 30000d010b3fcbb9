package drbd

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"systole/resources"
)

// connectedPrimary is in a cluster of which some node is down.
func connectedPrimary(t *testing.T, active string, silent bool) *fake {
	f := newFake(t, with("r0 role:Secondary", "r0 role:Primary"))
	f.agent.cfg.NodeDown = func() (bool, <-chan struct{}) { return true, nil }
	f.agent.cfg.Active = func(context.Context, resources.Op) ([]string, error) { return strings.Fields(active), nil }
	f.write("shown", fmt.Sprintf("_remote_host ipv4 %s;\n", peerPort(t, silent)))
	return f
}

func TestOnlyADeadSecondaryIsDropped(t *testing.T) {
	for name, c := range map[string]struct {
		active          string
		silent, dropped bool
	}{
		"fenced":      {"a", true, true},
		"paused":      {"a b", true, false},
		"wrong proof": {"a", false, false},
	} {
		f := connectedPrimary(t, c.active, c.silent)
		f.runs("monitor", resources.RunningPromoted)
		if strings.Contains(f.calls(), "disconnect --force r0\ndrbdadm connect r0") != c.dropped {
			t.Errorf("%s: want dropped=%v, got\n%s", name, c.dropped, f.calls())
		}
	}
}

func TestWatchNoticesAFencedSecondary(t *testing.T) {
	f := connectedPrimary(t, "a", true)
	changed := make(chan struct{})
	close(changed)
	var asked atomic.Int32
	f.agent.cfg.NodeDown = func() (bool, <-chan struct{}) { return asked.Add(1) == 3, changed }
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	noticed := f.agent.Watch(ctx, resources.Op{Resource: "disk", Node: "a", Params: map[string]string{"drbd_resource": "r0"}})
	if !noticed || ctx.Err() != nil || asked.Load() != 3 {
		t.Errorf("noticed=%v after %d questions (%v), want it at the third", noticed, asked.Load(), ctx.Err())
	}
}
