package systemd

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

func (f *fake) after(d time.Duration, st State) {
	time.AfterFunc(d, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		*f.units["web.service"] = st
	})
}

func recurring(t *testing.T, cfg Config, params map[string]string) resources.Result {
	a, _ := cfg.New("web")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second)
	defer cancel()
	return a.Execute(ctx, resources.Op{Action: resources.ActionMonitor, Interval: time.Second, Params: params})
}

func TestRestartIsNoFailure(t *testing.T) {
	for name, c := range map[string]struct {
		active string
		job    uint32
		back   time.Duration
		want   resources.Code
	}{
		"queued job":       {"inactive", 7, time.Minute, resources.OK},
		"after a bad stop": {"failed", 7, time.Minute, resources.OK},
		"job hangs":        {"inactive", 7, time.Hour, resources.ErrGeneric},
		"stop and start":   {"inactive", 0, time.Second / 2, resources.OK},
		"stop":             {"inactive", 0, 2 * time.Second, resources.NotRunning},
		"crash":            {"failed", 0, time.Millisecond, resources.NotRunning},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, cfg := rig(t)
			*f.units["web.service"] = State{Load: "loaded", Active: c.active, Job: c.job}
			f.after(c.back, State{Load: "loaded", Active: "active"})
			if res := recurring(t, cfg, nil); res.Code != c.want {
				t.Errorf("%s: %+v, want code %d", name, res, c.want)
			}
		})
	}
}

func TestStopCancelsNoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cfg := rig(t)
		f.units["web.service"].Job = 7
		f.after(5*time.Second, State{Load: "loaded", Active: "active"})
		began := time.Now()
		run(t, cfg, "web", resources.ActionStop, resources.OK)
		if took := time.Since(began); took < 5*time.Second {
			t.Errorf("the stop ended after %v, before the other job", took)
		}
	})
}

func TestStopThatARestartReplacesIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cfg := rig(t)
		f.set("active")
		f.slow = 5 * time.Second
		f.after(time.Second, State{Load: "loaded", Active: "active"})
		run(t, cfg, "web", resources.ActionStop, resources.OK)
	})
}

func TestServerCheck(t *testing.T) {
	pages := http.NewServeMux()
	pages.HandleFunc("/health", func(http.ResponseWriter, *http.Request) {})
	server := httptest.NewServer(pages)
	t.Cleanup(server.Close)
	frozen, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { frozen.Close() })
	client, err := net.Dial("tcp", frozen.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	working, closed := server.Listener.Addr(), client.LocalAddr()
	for name, c := range map[string]struct {
		check   string
		address net.Addr
		want    resources.Code
	}{
		"alive":        {"alive", working, resources.OK},
		"page":         {"/health", working, resources.OK},
		"frozen":       {"alive", frozen.Addr(), resources.ErrGeneric},
		"missing page": {"/none", working, resources.ErrGeneric},
		"closed port":  {"tcp", closed, resources.ErrGeneric},
		"other port":   {"alive", closed, resources.Degraded},
		"typo":         {"tpc", working, resources.Degraded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, cfg := rig(t)
			f.set("active")
			params := map[string]string{"check": c.check, "check_address": c.address.String(), "check_timeout": "60s"}
			if c.want == resources.ErrGeneric {
				params["check_timeout"] = "1s"
			}
			if res := recurring(t, cfg, params); res.Code != c.want {
				t.Errorf("%+v, want code %d", res, c.want)
			}
		})
	}
}

func FuzzParseCheck(f *testing.F) {
	f.Add("/health", "[::1]:443", "5s")
	f.Fuzz(func(t *testing.T, kind, address, timeout string) {
		c, err := parseCheck(map[string]string{"check": kind, "check_address": address, "check_timeout": timeout})
		if err == nil && (!c.address.IsValid() || c.within < retryInterval) {
			t.Errorf("accepted as %+v", c)
		}
	})
}
