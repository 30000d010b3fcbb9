package apache

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/retry"
	"systole/integration/loopback"
	"systole/resources"
)

func (s *site) monitor(want resources.Code, says string) {
	s.t.Helper()
	s.execute(resources.Op{Resource: "web", Action: resources.ActionMonitor, Interval: time.Second, Params: s.params}, want, says)
}

// shell runs a command in the site's directory.
func (s *site) shell(command string) {
	s.t.Helper()
	cmd := exec.Command("sh", "-ec", command)
	cmd.Dir = s.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

func (s *site) certify(name string) {
	s.shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=" + name + " -out " + name + ".crt -keyout " + name + ".key")
}

func listener(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func freeAddress(t *testing.T) string {
	return loopback.Reserve(t).String()
}

func TestCertificateArrives(t *testing.T) {
	s := newSite(t)
	secure := freeAddress(t)
	s.write("conf.d/0-tls", "Include mods-available/ssl.load\n<IfFile ${DIR}/a.crt>\nListen "+secure+" https\n<VirtualHost "+secure+">\nSSLEngine on\n"+
		"SSLCertificateFile ${DIR}/a.crt\nSSLCertificateKeyFile ${DIR}/a.key\n</VirtualHost>\n</IfFile>")
	s.run(resources.ActionStart, resources.OK, "")
	s.certify("a")
	s.monitor(resources.OK, "")
	s.run(resources.ActionReload, resources.OK, "")
	serves := func(name string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout) // an old worker may take one more connection
		defer cancel()
		failure := retry.Until(ctx, 10*time.Millisecond, func(context.Context) error {
			conn, err := tls.Dial("tcp", secure, &tls.Config{InsecureSkipVerify: true})
			if err != nil {
				return err
			}
			defer conn.Close()
			if conn.ConnectionState().PeerCertificates[0].Subject.CommonName != name {
				return os.ErrNotExist
			}
			return nil
		})
		if failure != nil {
			t.Fatalf("the server does not use the certificate %s: %v", name, failure)
		}
	}
	s.monitor(resources.OK, "")
	s.certify("renewed")
	s.shell("mv renewed.crt a.crt")
	s.monitor(resources.Degraded, "does not match")
	serves("a")
	s.shell("mv renewed.key a.key")
	s.monitor(resources.OK, "")
	serves("renewed")
	s.shell("rm a.key")
	s.monitor(resources.Degraded, "a.key")
}

// Apache's own test finds only the first of these, and the server exits if it is reloaded with one of the others.
func TestBrokenOnDisk(t *testing.T) {
	s := newSite(t)
	s.certify("a")
	s.certify("b")
	s.run(resources.ActionStart, resources.OK, "")
	const secure = "Include mods-available/ssl.load\nSSLEngine on\n"
	for _, c := range [][2]string{
		{"Nonsense", "Invalid command 'Nonsense'"},
		{"Listen " + listener(t).Addr().String(), "in use by"},
		{secure, "no SSLCertificateFile"},
		{secure + "SSLCertificateFile ${DIR}/page", "does not contain a certificate"},
		{secure + "SSLCertificateFile ${DIR}/a.crt\nSSLCertificateKeyFile ${DIR}/page", "does not contain a private key"},
		{secure + "SSLCertificateFile ${DIR}/a.crt\nSSLCertificateKeyFile ${DIR}/b.key", "does not match"},
	} {
		s.write("conf.d/new", c[0])
		s.monitor(resources.Degraded, c[1])
		s.run(resources.ActionReload, resources.ErrGeneric, c[1])
		if got := s.get("/page"); got != "it works" {
			t.Fatalf("with %q: %s", c[0], got)
		}
	}
	s.shell("rm conf.d/new")
	s.write("conf.d/ports", "Listen "+freeAddress(t))
	s.monitor(resources.OK, "")
	s.shell("rm apache.conf")
	s.monitor(resources.Degraded, "the next start would fail")
}

func TestProxyProtocol(t *testing.T) {
	s := newSite(t)
	s.write("conf.d/proxy", "Include mods-available/remoteip.load\nRemoteIPProxyProtocol On")
	s.run(resources.ActionStart, resources.OK, "")
	s.params["testregex"] = "Server Status"
	s.monitor(resources.OK, "")
	if log, _ := os.ReadFile(s.dir + "/log"); strings.Contains(string(log), "remoteip:error") {
		t.Errorf("the checks fill the log:\n%s", log)
	}
	s.shell("mv conf.d/proxy .")
	s.monitor(resources.OK, "")
	s.run(resources.ActionReload, resources.OK, "")
	s.shell("mv proxy conf.d")
	s.monitor(resources.OK, "")
}

func TestStatusPageRedirectsToHTTPS(t *testing.T) {
	s := newSite(t)
	s.params["testregex"] = "Server Status"
	s.write("conf.d/redirect", "Include mods-available/alias.load\nRedirect permanent / https://localhost/")
	s.run(resources.ActionStart, resources.OK, "")
	s.monitor(resources.Degraded, "redirects to HTTPS")
}

func TestLogrotate(t *testing.T) {
	if !exists("/usr/sbin/logrotate") {
		t.Skip("needs the package logrotate")
	}
	s := newSite(t)
	s.write("conf.d/log", "CustomLog ${DIR}/access.log %U")
	s.write("rotation", s.dir+"/access.log {\nrotate 14\ncompress\ndelaycompress\nnotifempty\ncreate\n}\n")
	s.run(resources.ActionStart, resources.OK, "")
	logs := func(path, file string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		failure := retry.Until(ctx, 10*time.Millisecond, func(context.Context) error {
			s.get(path)
			if text, _ := os.ReadFile(s.dir + file); !strings.Contains(string(text), path) {
				return os.ErrNotExist
			}
			return nil
		})
		if failure != nil {
			t.Fatalf("%s is not in %s", path, file)
		}
	}
	const rotate = "/usr/sbin/logrotate -f -s state rotation"
	for _, day := range []string{"/monday", "/tuesday", "/wednesday"} {
		s.monitor(resources.OK, "")
		logs(day, "/access.log")
		s.shell(rotate)
	}
	s.write("conf.d/new", "Nonsense")
	s.monitor(resources.Degraded, "Nonsense")
	logs("/thursday", "/access.log.1")
	s.shell("rm conf.d/new")
	s.monitor(resources.OK, "")
	logs("/friday", "/access.log")
}

func TestUpgraded(t *testing.T) {
	s := newSite(t)
	s.shell("cp /usr/sbin/apache2 /usr/lib/apache2/modules/mod_alias.so .")
	s.params["httpd"] = s.dir + "/apache2"
	s.write("conf.d/module", "LoadModule alias_module ${DIR}/mod_alias.so")
	for _, file := range []string{"mod_alias.so", "apache2"} {
		s.run(resources.ActionStart, resources.OK, "")
		s.monitor(resources.OK, "")
		s.shell("cp " + file + " new; mv new " + file)
		s.monitor(resources.Degraded, file+", which has been replaced; to restart it, run \"crm resource restart web\"")
		s.run(resources.ActionStop, resources.OK, "")
	}
}
