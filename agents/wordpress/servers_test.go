package wordpress

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/apache"
	"systole/resources"
)

func TestBehindApache(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make verify-all runs it")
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
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err, l.Close())
		w.params["fpm"], w.params["address"] = "", l.Addr().String()
		conf := filepath.Join(w.dir, name+".conf")
		must(t, os.WriteFile(conf, fmt.Appendf(nil, "Include mods-available/authz_core.load\nInclude mods-available/dir.load\nDirectoryIndex index.php\n"+
			"User www-data\nGroup www-data\nPidFile %[1]s.pid\nErrorLog %[1]s.log\nDocumentRoot %s\nListen %s\n%s\n", conf, w.params["docroot"], l.Addr(), php), 0o644))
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

		// Another copy of the files, with the same URL and database, which this Apache does not serve.
		served := w.params["docroot"]
		w.params["docroot"] = filepath.Join(w.dir, "copy-"+name)
		w.files()
		other, _ := w.agent("b")
		if res := w.do(other, resources.ActionStart, 0, resources.ErrGeneric); !strings.Contains(res.Reason, "another server") {
			t.Errorf("reason %q", res.Reason)
		}
		w.params["docroot"] = served

		w.do(a, resources.ActionStop, 0, resources.OK)
		server(resources.ActionMonitor) // the site refuses pages, and Apache is well
		server(resources.ActionStop)
	}
}

func TestWhoseLoginPage(t *testing.T) {
	uploads, form := t.TempDir(), "http://blog.example/wp-login.php"
	pages := http.NewServeMux()
	pages.HandleFunc("/wp-login.php", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<form name="loginform" id="loginform" action="%s" method="post">`, form)
	})
	web := httptest.NewServer(pages)
	defer web.Close()
	s, err := New(Config{}).read(resources.Op{Params: map[string]string{
		"url": "http://blog.example:8080", "address": web.Listener.Addr().String(), "uploads": uploads, "user": "root", "group": "root",
	}})
	must(t, err, s.renders(t.Context()))
	if s.unserved(t.Context()) == nil {
		t.Error("a site that is served before its start is taken for this one")
	}
	pages.Handle("/wp-content/uploads/", http.StripPrefix("/wp-content/uploads/", http.FileServer(http.Dir(uploads))))
	if err := s.unserved(t.Context()); err != nil {
		t.Errorf("this site's web server, which asks the PHP of another node: %v", err)
	}
	if left, _ := os.ReadDir(uploads); len(left) > 0 {
		t.Errorf("left in the uploads: %v", left)
	}
	form = "http://shop.example/wp-login.php"
	if err := s.renders(t.Context()); err == nil || !strings.Contains(err.Error(), "another site (shop.example)") {
		t.Errorf("the login page of another site: %v", err)
	}
}
