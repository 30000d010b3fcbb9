package website

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"systole/resources"
)

func TestABrokenPageIsOnlyAWarning(t *testing.T) {
	var status atomic.Int32
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }))
	defer web.Close()
	agent := Agent{RunDir: t.TempDir()}
	params := map[string]string{"url": "http://example.com", "address": web.Listener.Addr().String(), "directory": t.TempDir()}
	for _, step := range []struct {
		action resources.Action
		status int32
		want   resources.Code
	}{
		{resources.ActionStop, 200, resources.OK},
		{resources.ActionStart, 500, resources.OK},
		{resources.ActionMonitor, 500, resources.Degraded},
		{resources.ActionMonitor, 401, resources.OK},
		{resources.ActionMonitor, 200, resources.OK},
		{resources.ActionStop, 200, resources.OK},
		{resources.ActionMonitor, 200, resources.NotRunning},
	} {
		status.Store(step.status)
		if got := agent.Execute(t.Context(), resources.Op{Resource: "app", Action: step.action, Interval: time.Second, Params: params}); got.Code != step.want {
			t.Errorf("%+v: got %+v", step, got)
		}
	}
}

func TestAnExposedSiteIsDegraded(t *testing.T) {
	const form = `<form id="setup" method="post">`
	for want, c := range map[string]struct{ file, text, redirect string }{
		"installer is open":             {file: "/wp-admin/install.php", text: form},
		"take over":                     {file: "/wp/wp-admin/install.php", text: form, redirect: "/wp/wp-admin/install.php"},
		"leads to the site's installer": {file: "/index.php", redirect: "/core/install.php"},
		"webroot=public":                {file: "/public/index.php"},
		"<nil>":                         {file: "/wp-admin/install.php", text: "Already Installed"},
	} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == c.file:
				fmt.Fprint(w, c.text)
			case r.URL.Path == "/" && c.redirect != "":
				http.Redirect(w, r, c.redirect, http.StatusFound)
			default:
				w.WriteHeader(http.StatusForbidden)
			}
		}))
		t.Cleanup(web.Close)
		dir := t.TempDir()
		s, err := read(map[string]string{"url": "http://example.com", "address": web.Listener.Addr().String(), "directory": dir})
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(dir+c.file), 0o755), os.WriteFile(dir+c.file, nil, 0o644)); err != nil {
			t.Fatal(err)
		}
		if err := s.checkFront(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: got %v, want %q", c, err, want)
		}
	}
}

func TestAnOutageCountsOnceItLasts(t *testing.T) {
	type answer struct {
		status int
		body   string
	}
	var next atomic.Pointer[answer]
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(next.Load().status)
		fmt.Fprint(w, next.Load().body)
	}))
	defer web.Close()
	agent, dir := Agent{RunDir: t.TempDir(), Dir: t.TempDir()}, t.TempDir()
	op := resources.Op{Resource: "app", Action: resources.ActionStart,
		Params: map[string]string{"url": "http://example.com", "address": web.Listener.Addr().String(), "directory": dir}}
	agent.Execute(t.Context(), op)
	op.Action, op.Interval = resources.ActionMonitor, time.Second
	for _, step := range []struct {
		answer
		updateBegan time.Duration // ago
		code        resources.Code
		impact      resources.Impact
	}{
		{answer{500, ""}, time.Hour, resources.Degraded, ""},
		{answer{500, ""}, time.Hour, resources.Degraded, resources.ImpactOutage},
		{answer{200, "\n"}, time.Hour, resources.Degraded, resources.ImpactOutage},
		{answer{200, `<h1>Blog</h1><div class="wp-die-message"><p>There has been a critical error`}, time.Hour, resources.Degraded, resources.ImpactOutage},
		{answer{503, ""}, time.Minute, resources.OK, ""},
		{answer{503, ""}, 6 * time.Minute, resources.Degraded, resources.ImpactOutage},
		{answer{200, "How to fix: There has been a critical error"}, time.Hour, resources.OK, ""},
		{answer{500, ""}, time.Hour, resources.Degraded, ""},
	} {
		next.Store(&step.answer)
		closed := fmt.Appendf(nil, "<?php $upgrading = %d; ?>", time.Now().Add(-step.updateBegan).Unix())
		if err := errors.Join(os.WriteFile(dir+"/wp-load.php", nil, 0o644), os.WriteFile(dir+"/.maintenance", closed, 0o644)); err != nil {
			t.Fatal(err)
		}
		if got := agent.Execute(t.Context(), op); got.Code != step.code || got.Impact != step.impact {
			t.Errorf("%+v: got %+v", step, got)
		}
	}
}
