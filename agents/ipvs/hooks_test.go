package ipvs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/support/process"
)

// A planned end is notified where the configuration asks for it, and the process does
// not end before that.
func TestStopRunsHooks(t *testing.T) {
	keep(t, func(d *desk) {
		var mu sync.Mutex
		var reported []string
		d.hooks.program = func(_ context.Context, h director.Hook) error {
			time.Sleep(time.Second)
			mu.Lock()
			defer mu.Unlock()
			reported = append(reported, fmt.Sprint(h.Argv[0], " ", h.Up))
			return nil
		}
		s := shop
		s.Services = strings.Replace(s.Services, "forward=dr", "forward=dr quorum-up=/up quorum-down=/down omega", 1)
		d.become(control.Active, s)
		time.Sleep(2 * time.Second)
		d.must(control.Request{Do: control.Stop})
		d.isTable("")
		<-d.ended
		if want := []string{"/up true", "/down false"}; !slices.Equal(reported, want) {
			t.Errorf("told %q, want %q", reported, want)
		}
	})
	keep(t, func(d *desk) { // who did not ask for it does not wait for a program that hangs
		d.hooks.program = func(ctx context.Context, _ director.Hook) error { <-ctx.Done(); return nil }
		s := shop
		s.Services = strings.Replace(s.Services, "forward=dr", "forward=dr quorum-up=/hangs", 1)
		d.become(control.Active, s)
		time.Sleep(2 * time.Second)
		began := time.Now()
		d.must(control.Request{Do: control.Stop})
		<-d.ended
		if took := time.Since(began); took != 0 {
			t.Errorf("the stop took %v", took)
		}
	})
}

// A program that hangs holds up the end for its time, and no longer.
func TestHookHangsAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var output []string
		h := newHooks(func(s string) { output = append(output, s) })
		h.program = func(ctx context.Context, _ director.Hook) error { <-ctx.Done(); return nil }
		ctx, cancel := context.WithCancel(t.Context())
		go h.run(ctx)
		h.add(director.Hook{Argv: []string{"/hangs"}})
		began := time.Now()
		h.finish(stopHooksTimeout)
		if took := time.Since(began); took != stopHooksTimeout || len(output) != 1 {
			t.Errorf("the end took %v, want %v; said %q", took, stopHooksTimeout, output)
		}
		cancel()
		<-h.done
	})
}

func TestHowAProgramEnded(t *testing.T) {
	for _, c := range []struct {
		script string
		limit  time.Duration
		want   string
	}{
		{"true", time.Minute, "<nil>"},
		{"echo no such user >&2; exit 3", time.Minute, "exit status 3: no such user"},
		{"exec sleep 60", 100 * time.Millisecond, "timed out after 100ms"},
	} {
		err := runWithin(t.Context(), c.limit, process.Command{Path: "/bin/sh", Args: []string{"-c", c.script}})
		if got := fmt.Sprint(err); got != c.want {
			t.Errorf("%s: %q, want %q", c.script, got, c.want)
		}
	}
}
