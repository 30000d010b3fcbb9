package wordpress

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/apache"
	"systole/integration/loopback"
	"systole/resources"
)

func TestBehindApache(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	modules, _ := filepath.Glob("/usr/lib/apache2/modules/libphp*.so")
	if len(modules) == 0 {
		t.Skip("needs the packages apache2 and libapache2-mod-php")
	}
	w := newWorld(t)
	must(t, os.Chmod(w.fpmSocket, 0o666))
	a, _ := w.agent("a")
	for name, php := range map[string]string{
		"mod_php": "Include mods-available/mpm_prefork.load\nLoadModule php_module " + modules[0] + "\n<Files *.php>\nSetHandler application/x-httpd-php\n</Files>",
		"php-fpm": "Include mods-available/mpm_event.load\nInclude mods-available/proxy.load\nInclude mods-available/proxy_fcgi.load\n" +
			"<Files *.php>\nSetHandler proxy:unix:" + w.fpmSocket + "|fcgi://localhost\n</Files>",
	} {
		t.Log(name)
		addr := loopback.Reserve(t)
		w.params["fpm"], w.params["address"] = "", addr.String()
		conf := filepath.Join(w.dir, name+".conf")
		must(t, os.WriteFile(conf, fmt.Appendf(nil, "Include mods-available/authz_core.load\nInclude mods-available/dir.load\nDirectoryIndex index.php\n"+
			"User www-data\nGroup www-data\nPidFile %[1]s.pid\nErrorLog %[1]s.log\nDocumentRoot %s\nListen %s\n%s\n", conf, w.params["docroot"], addr, php), 0o644))
		server := func(action resources.Action) {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			if res := (apache.Agent{}).Execute(ctx, resources.Op{Action: action, Params: map[string]string{"configfile": conf}}); res.Code != resources.OK {
				t.Fatalf("%s of Apache with %s: %+v", action, name, res)
			}
		}
		t.Cleanup(func() { server(resources.ActionStop) })
		server(resources.ActionStart)
		w.do(a, resources.ActionStart, 0, resources.OK)
		server(resources.ActionReload)
		w.do(a, resources.ActionMonitor, 10, resources.OK)

		w.do(a, resources.ActionStop, 0, resources.OK)
		server(resources.ActionMonitor) // the site refuses pages, and Apache is well
		server(resources.ActionStop)
	}
}

func TestLockedTable(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	w := newWorld(t)
	a, _ := w.agent("a")
	w.do(a, resources.ActionStart, 0, resources.OK)
	w.do(a, resources.ActionStop, 0, resources.OK)
	w.sql("LOCK TABLES wordpress.wp_options WRITE")
	began := time.Now()
	w.do(a, resources.ActionStart, 0, resources.OK)
	if took := time.Since(began); took > 2*queryTimeout {
		t.Errorf("the start has waited %v for the lock", took)
	}
	if res := w.do(a, resources.ActionMonitor, 10, resources.Degraded); res.Busy == "" || !strings.Contains(res.Reason, "locked") {
		t.Errorf("monitor: %+v", res)
	}
}

func TestPages(t *testing.T) {
	const wordpress, form = `<link href="/wp-content/a.css">`, `<form name="loginform" id="loginform" action="http://%s/wp-login.php" method="post">`
	for name, c := range map[string]struct {
		front       string
		loginStatus int
		login, want string
	}{
		"ordinary":        {wordpress, 200, fmt.Sprintf(form, "blog.example"), ""},
		"login moved":     {wordpress, 404, "", ""},
		"login protected": {wordpress, 401, "", ""},
		"login broken":    {wordpress, 500, "There has been a critical error", "critical error"},
		"another site":    {wordpress, 200, fmt.Sprintf(form, "shop.example"), "another site (shop.example)"},
		"default host":    {"It works!", 404, "", "add that name"},
	} {
		pages := http.NewServeMux()
		pages.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, c.front) })
		pages.HandleFunc("/wp-login.php", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, c.login, c.loginStatus) })
		web := httptest.NewServer(pages)
		t.Cleanup(web.Close)
		s, err := New(Config{}).read(resources.Op{Params: map[string]string{"url": "http://blog.example:8080", "address": web.Listener.Addr().String()}})
		must(t, err)
		err = s.checkPages(t.Context())
		if isFailure(err) || (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want a warning with %q", name, err, c.want)
		}
	}
}

func TestAFatalErrorInMidPage(t *testing.T) {
	w := newWorld(t)
	a, _ := w.agent("a")
	w.do(a, resources.ActionStart, 0, resources.OK)
	w.do(a, resources.ActionMonitor, 0, resources.OK)
	plugins := w.params["docroot"] + "/wp-content/mu-plugins"
	must(t, os.Mkdir(plugins, 0o755), os.WriteFile(plugins+"/z.php", []byte(`<?php add_action("wp_head", fn() => nope(), 99);`), 0o644))
	w.warns(a, "breaks off")
}
