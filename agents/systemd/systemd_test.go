package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

// fake is a systemd with state that can be read back.
type fake struct {
	mu      sync.Mutex
	units   map[string]*State
	slow    time.Duration // how long a job leaves the unit between states
	calls   []string
	failing bool
	dropIns func() []string
	ahead   map[uint32][]Job // the unit's own job is 1
}

func (f *fake) Close() {}
func (f *fake) Reload(context.Context) error {
	f.calls = append(f.calls, fmt.Sprintf("reload with %d drop-ins", len(f.dropIns())))
	f.units["web.service"].DropIns = f.dropIns()
	return nil
}

func (f *fake) UnitFiles(context.Context) ([]string, error) {
	return []string{"/lib/systemd/system/web.service", "/lib/systemd/system/getty@.service", "/lib/systemd/system/a.target", "/etc/systemd/system/x.mount"}, nil
}

func (f *fake) State(_ context.Context, unit string) (State, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failing {
		return State{}, errors.New("the bus is gone")
	}
	if u := f.units[unit]; u != nil {
		return *u, nil
	}
	return State{Load: notFound, Active: "inactive"}, nil
}

func (f *fake) set(active string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.units["web.service"].Active = active
}

func (f *fake) Queue(_ context.Context, verb Verb, unit string, order Order) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, fmt.Sprint(verb, " ", unit, " ", order))
	u, between, then := f.units[unit], "activating", "active"
	if verb == Stop {
		between, then = "deactivating", "inactive"
	}
	if u.Load == "masked" {
		return errors.New("unit is masked")
	}
	u.Job = 1
	if order == OutOfTurn {
		delete(f.ahead, 1)
	}
	if len(f.ahead[1]) == 0 {
		u.Active = between
		time.AfterFunc(f.slow, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			u.Active, u.Job = then, 0
		})
	}
	return nil
}

func (f *fake) Ahead(_ context.Context, job uint32) ([]Job, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ahead[job], nil
}

func (f *fake) Kill(_ context.Context, unit string) error {
	f.calls = append(f.calls, "kill "+unit)
	return nil
}

func rig(t *testing.T) (*fake, Config) {
	t.Helper()
	f := &fake{units: map[string]*State{"web.service": {Load: "loaded", Active: "inactive", Description: "The <web>"}}}
	cfg := Config{Dial: func(context.Context) (Bus, error) { return f, nil }, RunDir: t.TempDir()}
	cfg.PackageLock = t.TempDir() + "/lock"
	f.dropIns = func() []string {
		files, _ := filepath.Glob(cfg.RunDir + "/*/*")
		return files
	}
	return f, cfg
}

func run(t *testing.T, cfg Config, unit string, action resources.Action, want resources.Code) resources.Result {
	t.Helper()
	a, err := cfg.New(unit)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	res := a.Execute(ctx, resources.Op{Resource: "r", Action: action})
	if res.Code != want {
		t.Errorf("%s %s = %d (%s), want %d", action, unit, res.Code, res.Reason, want)
	}
	return res
}

func TestLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cfg := rig(t)
		f.slow = 10 * time.Second
		run(t, cfg, "web", resources.ActionMonitor, resources.NotRunning)
		run(t, cfg, "web", resources.ActionStart, resources.OK)
		text, err := os.ReadFile(cfg.RunDir + "/web.service.d/50-systole.conf")
		if err != nil || !strings.Contains(string(text), "Before=systoled.service\n") || !strings.Contains(string(text), "Restart=no\n") {
			t.Errorf("drop-in %q, %v", text, err)
		}
		run(t, cfg, "web.service", resources.ActionMonitor, resources.OK)
		f.set("reloading")
		run(t, cfg, "web", resources.ActionMonitor, resources.OK)
		run(t, cfg, "web", resources.ActionStop, resources.OK)
		f.set("failed")
		if res := run(t, cfg, "web", resources.ActionMonitor, resources.NotRunning); !strings.Contains(res.Reason, "failed") {
			t.Errorf("reason %q", res.Reason)
		}
		want := []string{"reload with 1 drop-ins", "start web.service replace", "stop web.service replace", "reload with 0 drop-ins"}
		if !slices.Equal(f.calls, want) {
			t.Errorf("systemd was asked %q, want %q", f.calls, want)
		}
		f.set("activating") // for ever
		if res := run(t, cfg, "web", resources.ActionMonitor, resources.ErrGeneric); res.Status != resources.StatusTimeout {
			t.Errorf("a unit that never settles: %+v", res)
		}
	})
}

func TestFailedUnitHasItsLastWords(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/journalctl", []byte("#!/bin/sh\necho out of memory\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	f, cfg := rig(t)
	f.set("failed")
	f.units["web.service"].Invocation = "1"
	a, _ := cfg.New("web")
	res := a.Execute(t.Context(), resources.Op{Action: resources.ActionMonitor, Interval: time.Second})
	if res.Code != resources.NotRunning || res.Reason != "unit web.service is failed: out of memory" {
		t.Errorf("result %+v", res)
	}
}

// A stop goes out of turn if it would wait for the daemon, and only after the jobs that can end by themselves.
func TestStopWhileTheDaemonStops(t *testing.T) {
	daemon, target, proxy := Job{2, "systoled.service"}, Job{3, "remote-fs.target"}, Job{4, "proxy.service"}
	for name, c := range map[string]struct {
		ahead map[uint32][]Job
		takes time.Duration
	}{
		"directly":             {map[uint32][]Job{1: {daemon}}, 0},
		"through another unit": {map[uint32][]Job{1: {target, daemon}, 3: {daemon}}, 0},
		"after a dependent":    {map[uint32][]Job{1: {daemon, proxy}}, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, cfg := rig(t)
			f.set("active")
			f.ahead = c.ahead
			time.AfterFunc(10*time.Second, func() {
				f.mu.Lock()
				defer f.mu.Unlock()
				f.ahead[1] = []Job{daemon}
			})
			began := time.Now()
			run(t, cfg, "web", resources.ActionStop, resources.OK)
			if took := time.Since(began).Truncate(time.Second); took != c.takes {
				t.Errorf("%s: the stop took %v, want %v", name, took, c.takes)
			}
		})
	}
}

func TestStopSaysWhatItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cfg := rig(t)
		f.set("active")
		f.ahead = map[uint32][]Job{1: {{2, "proxy.service"}}}
		res := run(t, cfg, "web", resources.ActionStop, resources.ErrGeneric)
		if res.Status != resources.StatusTimeout || !strings.Contains(res.Reason, "proxy.service") || len(f.calls) != 1 {
			t.Errorf("%+v; systemd was asked %q", res, f.calls)
		}
	})
}

func TestNeverTakenForStopped(t *testing.T) {
	for want, states := range map[resources.Code][]State{
		resources.OK:         {{Load: notFound, Active: "active"}, {Load: "loaded", Active: "refreshing"}},
		resources.ErrGeneric: {{Load: "loaded", Active: "failed", Abandoned: 1}, {Load: "loaded", Active: "maintenance"}},
	} {
		for _, st := range states {
			synctest.Test(t, func(t *testing.T) {
				f, cfg := rig(t)
				f.units["web.service"] = &st
				run(t, cfg, "web", resources.ActionMonitor, want)
			})
		}
	}
}

func TestAUnitThatWasFoundRunningIsClaimed(t *testing.T) {
	f, cfg := rig(t)
	f.set("active")
	run(t, cfg, "web", resources.ActionMonitor, resources.OK)
	if len(f.calls) > 0 {
		t.Errorf("a probe asked %q", f.calls)
	}
	a, _ := cfg.New("web")
	for range 2 {
		a.Execute(t.Context(), resources.Op{Action: resources.ActionMonitor, Interval: time.Second})
	}
	if want := []string{"reload with 1 drop-ins"}; !slices.Equal(f.calls, want) {
		t.Errorf("two monitors asked %q, want %q", f.calls, want)
	}
}

func TestTheDropInMakesNoCycle(t *testing.T) {
	for after, want := range map[string]string{
		"network.target": "Before=systoled.service", "systoled.service": "DefaultDependencies=no", "graphical.target": "DefaultDependencies=no",
	} {
		f, cfg := rig(t)
		f.units["systoled.service"] = &State{Before: []string{"multi-user.target"}}
		f.units["multi-user.target"] = &State{Before: []string{"graphical.target"}}
		f.units["web.service"].After = []string{after}
		run(t, cfg, "web", resources.ActionStart, resources.OK)
		if text, _ := os.ReadFile(f.dropIns()[0]); !strings.Contains(string(text), "[Unit]\n"+want+"\n\n") {
			t.Errorf("a unit after %s gets %q, want %s", after, text, want)
		}
	}
}

func TestValidate(t *testing.T) {
	f, cfg := rig(t)
	run(t, cfg, "web", resources.ActionValidateAll, resources.OK)
	f.units["web.service"].File = "enabled"
	if res := run(t, cfg, "web", resources.ActionValidateAll, resources.ErrGeneric); !strings.Contains(res.Reason, "systemctl disable web.service") {
		t.Errorf("reason %q", res.Reason)
	}
}

func TestKill(t *testing.T) {
	f, cfg := rig(t)
	a, err := cfg.New("web")
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Kill(t.Context()); err != nil || !slices.Equal(f.calls, []string{"kill web.service"}) {
		t.Errorf("%v; systemd was asked %q", err, f.calls)
	}
}

func TestUnknownAndBroken(t *testing.T) {
	f, cfg := rig(t)
	if res := run(t, cfg, "none", resources.ActionMonitor, resources.ErrInstalled); res.Status != resources.StatusNotInstalled {
		t.Errorf("status %d", res.Status)
	}
	run(t, cfg, "none", resources.ActionStart, resources.ErrInstalled)
	run(t, cfg, "none", resources.ActionStop, resources.OK)
	run(t, cfg, "web", "promote", resources.ErrUnimplemented)
	f.units["web.service"].Load = "masked"
	run(t, cfg, "web", resources.ActionStart, resources.ErrGeneric)
	f.failing = true
	if res := run(t, cfg, "web", resources.ActionMonitor, resources.ErrGeneric); res.Status != resources.StatusError {
		t.Errorf("not to know is status %d, want an error", res.Status)
	}
	cfg.Dial = func(context.Context) (Bus, error) { return nil, ErrNoSystemd }
	if res := run(t, cfg, "web", resources.ActionMonitor, resources.ErrGeneric); res.Status != resources.StatusNotConnected {
		t.Errorf("without systemd: %+v", res)
	}
	for _, bad := range []string{"", "a/b", ".x", "a b"} {
		if _, err := cfg.New(bad); err == nil {
			t.Errorf("unit %q is taken", bad)
		}
	}
}

func TestTypesAndMetadata(t *testing.T) {
	_, cfg := rig(t)
	if got, err := cfg.Types(t.Context()); err != nil || !slices.Equal(got, []string{"getty@", "web", "x.mount"}) {
		t.Errorf("types %q, %v", got, err)
	}
	a, _ := cfg.New("web")
	data, err := a.MetaData(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if m, err := resources.ParseMetadata(data); err != nil || m.Name != "web" || m.Long != "The <web>" {
		t.Errorf("metadata %+v, %v", m, err)
	}
}

func TestWatch(t *testing.T) {
	f, cfg := rig(t)
	a, _ := cfg.New("web")
	if !a.Watch(t.Context(), resources.Op{}) {
		t.Error("an inactive unit is not noticed")
	}
	cmd := exec.Command("sleep", "60")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	*f.units["web.service"] = State{Load: "loaded", Active: "active", MainPID: cmd.Process.Pid}
	noticed := make(chan bool, 1)
	go func() { noticed <- a.Watch(t.Context(), resources.Op{}) }()
	cmd.Process.Kill()
	cmd.Wait()
	if !<-noticed {
		t.Error("the end of the main process is not noticed")
	}
}

func TestReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cfg := rig(t)
		run(t, cfg, "web", resources.ActionReload, resources.NotRunning)
		f.set("active")
		run(t, cfg, "web", resources.ActionReload, resources.ErrUnimplemented)
		f.units["web.service"].CanReload = true
		run(t, cfg, "web", resources.ActionReload, resources.OK)
		if want := []string{"reload web.service replace"}; !slices.Equal(f.calls, want) {
			t.Errorf("systemd was asked %q, want %q", f.calls, want)
		}
		f.units["web.service"].ReloadResult = "exit-code"
		run(t, cfg, "web", resources.ActionReload, resources.ErrGeneric)
	})
}

func TestMaskedWhileRunningIsAWarning(t *testing.T) {
	f, cfg := rig(t)
	f.units["web.service"] = &State{Load: "masked", Active: "active"}
	a, _ := cfg.New("web")
	res := a.Execute(t.Context(), resources.Op{Action: resources.ActionMonitor, Interval: time.Second})
	if res.Code != resources.Degraded || !strings.Contains(res.Reason, "masked") {
		t.Errorf("got %+v", res)
	}
}
