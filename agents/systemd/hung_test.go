package systemd

import (
	"context"
	"net"
	"testing"
	"time"

	"systole/resources"
)

type fakeCopies struct{ spare, managed, silent bool }

func (c *fakeCopies) Spare(context.Context, resources.Op) (bool, error) { return c.spare, nil }
func (c *fakeCopies) Managed(resources.Op) bool                         { return c.managed }

func (c *fakeCopies) Inert(context.Context, resources.Op) error { return nil }

func (c *fakeCopies) Silent(_ context.Context, _ resources.Op, silent bool) error {
	c.silent = silent
	return nil
}

func TestLastCopyIsRestartedInPlace(t *testing.T) {
	for name, c := range map[string]struct {
		copies fakeCopies
		want   resources.Code
	}{
		"last copy":      {fakeCopies{managed: true}, resources.Degraded},
		"beside a spare": {fakeCopies{managed: true, spare: true}, resources.ErrGeneric},
		"unmanaged":      {fakeCopies{}, resources.ErrGeneric},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			frozen, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer frozen.Close()
			f, cfg := rig(t)
			f.set("active")
			cfg.Copies = &c.copies
			cfg.StateDir = t.TempDir()
			a, _ := cfg.New("web")
			res := a.Execute(t.Context(), resources.Op{Action: resources.ActionMonitor, Interval: time.Second, Meta: map[string]string{"clone": "0"},
				Params: map[string]string{"check": "alive", "check_address": frozen.Addr().String(), "check_timeout": "1s"}})
			touched := len(f.calls) > 0
			if res.Code != c.want || touched != (c.want == resources.Degraded) || !c.copies.silent || f.units["web.service"].Active != "active" {
				t.Errorf("%+v after %q, with %+v", res, f.calls, c.copies)
			}
		})
	}
}
