package apache

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/agents/internal/proc"
	"systole/integration/loopback"
	"systole/resources"
)

// site is a real Apache in a directory of the test, laid out as Debian does it.
type site struct {
	t         *testing.T
	dir, addr string
	params    map[string]string
}

// testTimeout bounds what a busy machine may take for something that is to happen.
const testTimeout = 30 * time.Second

const config = `IncludeOptional mods-available/mpm_prefork.load
Include mods-available/authz_core.load
Include mods-available/status.load
DefaultRuntimeDir ${RUN}
PidFile ${RUN}/pid
ErrorLog ${DIR}/log
DocumentRoot ${DIR}
User nobody
Group nogroup
Include ${DIR}/conf.d
<IfDefine STATUS>
<Location /state>
SetHandler server-status
</Location>
</IfDefine>
`

func newSite(t *testing.T) *site {
	t.Helper()
	if !exists("/usr/sbin/apache2") {
		t.Skip("needs the package apache2")
	}
	t.Parallel()
	return another(t)
}

func another(t *testing.T) *site {
	t.Helper()
	dir, err := os.MkdirTemp("", "apache") // t.TempDir is closed to the workers
	if err := errors.Join(err, os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &site{t, dir, loopback.Reserve(t).String(), map[string]string{"configfile": dir + "/apache.conf", "envfiles": dir + "/envvars"}}
	s.write("apache.conf", config)
	s.write("envvars", "DIR=$APACHE_CONFDIR\nexport RUN=$DIR/run\necho a remark\n")
	s.write("conf.d/ports", "Listen "+s.addr)
	s.write("page", "it works")
	t.Cleanup(func() { s.run(resources.ActionStop, resources.OK, "") })
	return s
}

func (s *site) write(name, text string) {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) run(action resources.Action, want resources.Code, says string) {
	s.t.Helper()
	s.execute(resources.Op{Resource: "web", Action: action, Params: s.params}, want, says)
}

func (s *site) execute(op resources.Op, want resources.Code, says string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if res := (Agent{Dir: s.dir}).Execute(ctx, op); res.Code != want || !strings.Contains(res.Reason, says) || res.Status == resources.StatusTimeout {
		s.t.Errorf("%s with %v = %+v, want %d and %q", op.Action, op.Params, res, want, says)
	}
}

var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func (s *site) get(path string) string {
	resp, err := client.Get("http://" + s.addr + path)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	return string(b)
}

func (s *site) pid() int { return proc.ReadPIDFile(s.dir + "/run/pid") }

func TestLife(t *testing.T) {
	s := newSite(t)
	s.run(resources.ActionValidateAll, resources.OK, "")
	s.run(resources.ActionMonitor, resources.NotRunning, "")
	s.run(resources.ActionStop, resources.OK, "")
	s.run(resources.ActionStart, resources.OK, "")
	pid := s.pid()
	s.run(resources.ActionStart, resources.OK, "")
	s.write("conf.d/more", "Nonsense")
	s.run(resources.ActionReload, resources.ErrGeneric, "Invalid command 'Nonsense'")
	s.write("conf.d/more", "ErrorDocument 404 \"not here\"")
	s.run(resources.ActionReload, resources.OK, "")
	if got := s.get("/missing"); got != "not here" || s.pid() != pid {
		t.Errorf("after the reload: page %q, master %d, was %d", got, s.pid(), pid)
	}
	s.run(resources.ActionMonitor, resources.OK, "")
	s.run(resources.ActionStop, resources.OK, "")
	if left := proc.Session(pid); len(left) > 0 {
		t.Errorf("left: %+v", left)
	}
	s.run(resources.ActionMonitor, resources.NotRunning, "")
	s.run("promote", resources.ErrUnimplemented, "")
}

func TestMonitors(t *testing.T) {
	s := newSite(t)
	s.run(resources.ActionStart, resources.OK, "")
	s.write("tests", "test a\nurl /page\nmatch works\nend\ntest b\nurl /page\nmatch fails\nend")
	for _, c := range []struct {
		params map[string]string
		level  int
		want   resources.Code
		says   string
	}{
		{map[string]string{"testregex": "apache server STATUS"}, 0, resources.OK, ""},
		{map[string]string{"testregex": "nonsense"}, 0, resources.ErrGeneric, "/state: the response does not match"},
		{map[string]string{"statusurl": "http://" + s.addr + "/page", "testregex": "^it works$"}, 0, resources.OK, ""},
		{map[string]string{"statusurl": "/missing"}, 0, resources.ErrGeneric, "404"},
		{map[string]string{"port": "1"}, 0, resources.ErrGeneric, "127.0.0.1:1"},
		{map[string]string{"testurl": "missing"}, 0, resources.OK, ""},
		{map[string]string{"testurl": "missing"}, 10, resources.ErrGeneric, "404"},
		{map[string]string{"testurl": "page", "testregex10": "fails"}, 10, resources.ErrGeneric, "does not match"},
		{map[string]string{"testconffile": s.dir + "/tests", "client": "wget"}, 10, resources.OK, ""},
		{map[string]string{"testconffile": s.dir + "/tests", "testname": "b"}, 10, resources.ErrGeneric, "does not match"},
	} {
		maps.Copy(c.params, s.params)
		s.execute(resources.Op{Action: resources.ActionMonitor, CheckLevel: c.level, Params: c.params}, c.want, c.says)
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range [][2]string{
		{"testregex", "("}, {"testregex10", "a"}, {"testname", "a"}, {"client", "lynx"}, {"port", "70000"}, {"statusurl", "http://"},
		{"httpd", "/usr/sbin/apachectl"}, {"options", "-D FOREGROUND"}, {"options", "'"},
	} {
		res := Agent{}.Execute(t.Context(), resources.Op{Action: resources.ActionValidateAll, Params: map[string]string{c[0]: c[1]}})
		if res.Code != resources.ErrConfigured || !slices.Equal(res.Wrong, c[:1]) {
			t.Errorf("%s=%s: %+v", c[0], c[1], res)
		}
	}
}

func TestStopLetsARequestFinish(t *testing.T) {
	for _, mpm := range []string{"prefork", "worker", "event"} {
		t.Run(mpm, func(t *testing.T) { stopDuringARequest(t, mpm) })
	}
}

func stopDuringARequest(t *testing.T, mpm string) {
	s := newSite(t)
	s.write("apache.conf", strings.Replace(config, "prefork", mpm, 1))
	s.params["graceful"] = "20s"
	const size = 64 << 20 // more than sockets buffer
	if err := os.Truncate(s.dir+"/page", size); err != nil {
		t.Fatal(err)
	}
	s.run(resources.ActionStart, resources.OK, "")
	resp, err := client.Get("http://" + s.addr + "/page")
	if err != nil {
		t.Fatal(err)
	}
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.run(resources.ActionStop, resources.OK, "")
	}()
	for end := time.Now().Add(testTimeout); s.pid() != 0 && time.Now().Before(end); { // the master removes it when it begins to stop
	}
	select {
	case <-stopped:
		t.Error("the stop did not wait for the request")
	case <-time.After(25 * workerPoll):
	}
	if n, err := io.Copy(io.Discard, resp.Body); n != size {
		t.Errorf("got %d bytes of %d: %v", n, size, err)
	}
	resp.Body.Close()
	<-stopped
}

// Left alone, the master sleeps for a second in every graceful stop.
func TestStopOfAnIdleServerIsQuick(t *testing.T) {
	for _, mpm := range []string{"prefork", "worker", "event"} {
		t.Run(mpm, func(t *testing.T) {
			s := newSite(t)
			s.write("apache.conf", strings.Replace(config, "prefork", mpm, 1))
			for range 10 { // a busy machine may spoil an attempt
				s.run(resources.ActionStart, resources.OK, "")
				began := time.Now()
				s.run(resources.ActionStop, resources.OK, "")
				took := time.Since(began)
				t.Log(took)
				if took < time.Second {
					return
				}
			}
			t.Error("every stop took a second or more")
		})
	}
}

func TestKilledMaster(t *testing.T) {
	s := newSite(t)
	s.run(resources.ActionStart, resources.OK, "")
	pid := s.pid()
	if pid == 0 {
		t.Fatal("no pid file")
	}
	noticed := make(chan bool)
	go func() { noticed <- Agent{}.Watch(t.Context(), resources.Op{Params: s.params}) }()
	syscall.Kill(pid, syscall.SIGKILL)
	if !<-noticed {
		t.Error("not noticed")
	}
	s.run(resources.ActionMonitor, resources.ErrGeneric, "workers are still running") // and they answer
	s.run(resources.ActionStart, resources.OK, "")
	if left := proc.Session(pid); len(left) > 0 {
		t.Errorf("left: %+v", left)
	}
}

func TestAnotherServer(t *testing.T) {
	theirs := newSite(t)
	theirs.run(resources.ActionStart, resources.OK, "")
	pid := theirs.pid()
	for _, c := range [][3]string{
		{"conf.d/more", "PidFile " + theirs.dir + "/run/pid", fmt.Sprintf("belongs to apache2 (process %d", pid)},
		{"conf.d/ports", "Listen " + theirs.addr, "Address already in use"},
	} {
		s := another(t)
		s.write(c[0], c[1])
		s.run(resources.ActionMonitor, resources.NotRunning, "")
		s.run(resources.ActionStart, resources.ErrGeneric, c[2])
		s.run(resources.ActionStop, resources.OK, "")
	}
	s := another(t)
	s.params["statusurl"] = "http://" + theirs.addr + "/page"
	s.run(resources.ActionStart, resources.ErrGeneric, "another server")
	s.run(resources.ActionMonitor, resources.ErrGeneric, "another server")
	s.run(resources.ActionStop, resources.OK, "")
	if got := theirs.get("/page"); got != "it works" || theirs.pid() != pid {
		t.Errorf("the other server answers %q, and its pid file has %d, not %d", got, theirs.pid(), pid)
	}
}

// Apache goes into the background before it makes its pid file.
func TestEndedInTheBackground(t *testing.T) {
	s := newSite(t)
	s.write("conf.d/more", "PidFile /proc/pid")
	s.run(resources.ActionStart, resources.ErrGeneric, "could not create /proc/pid")
}

func TestFilesGone(t *testing.T) {
	s := newSite(t)
	s.run(resources.ActionStart, resources.OK, "")
	pid := s.pid()
	for _, name := range []string{"run/pid", "envvars", "apache.conf"} {
		if err := os.Remove(filepath.Join(s.dir, name)); err != nil {
			t.Fatal(err)
		}
		s.run(resources.ActionMonitor, resources.OK, "")
	}
	s.run(resources.ActionStop, resources.OK, "")
	if left := proc.Session(pid); len(left) > 0 {
		t.Errorf("left: %+v", left)
	}
	s.run(resources.ActionMonitor, resources.NotRunning, "")
	s.run(resources.ActionStart, resources.ErrInstalled, "apache.conf")
}

func TestWhichConfiguration(t *testing.T) {
	for want, params := range map[string]map[string]string{
		"/etc/apache2/a.conf":        {"httpd": "/opt/apache2", "configfile": "a.conf"},
		"/srv/b.conf":                {"options": "-f /srv/b.conf"},
		"/srv/c/apache2.conf":        {"httpd": "/opt/apache2", "options": "-d /srv/c"},
		"/etc/httpd/conf/httpd.conf": {"httpd": "/opt/httpd"},
	} {
		if s, _ := read(t.Context(), params); s.configfile != want {
			t.Errorf("%v: %s, want %s", params, s.configfile, want)
		}
	}
}

func TestOnlyTLS(t *testing.T) {
	s := newSite(t)
	borrowed := httptest.NewTLSServer(nil)
	borrowed.Close()
	cert := borrowed.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	s.write("pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}))+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	s.write("conf.d/ports", "Include mods-available/ssl.load\nListen "+s.addr+" https\nSSLEngine on\nSSLCertificateFile ${DIR}/missing")
	s.run(resources.ActionStart, resources.ErrGeneric, "missing' does not exist")
	s.write("conf.d/ports", "Include mods-available/ssl.load\nListen "+s.addr+" https\nSSLEngine on\nSSLCertificateFile ${DIR}/pem")
	s.run(resources.ActionStart, resources.OK, "")
	s.params["testregex"] = "Server Status"
	s.run(resources.ActionMonitor, resources.OK, "")
}

func TestMonitorsStayOutOfTheAccessLog(t *testing.T) {
	s := newSite(t)
	s.write("conf.d/log", `CustomLog ${DIR}/access "%r"`)
	s.run(resources.ActionStart, resources.OK, "")
	for range 5 {
		s.execute(resources.Op{Resource: "web", Action: resources.ActionMonitor, Interval: time.Second, Params: s.params}, resources.OK, "")
	}
	s.get("/page")
	s.run(resources.ActionStop, resources.OK, "")
	log, err := os.ReadFile(s.dir + "/access")
	if strings.Count(string(log), "\n") != 2+strings.Count(string(log), "HTTP/1.0") || !strings.Contains(string(log), "GET /page") {
		t.Errorf("want the start, the visitor, and what Apache asks itself in HTTP/1.0; got %q, %v", log, err)
	}
}
