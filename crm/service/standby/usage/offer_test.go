package usage

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/agents/support/footprint"
	"systole/crm/consensus/wake"
	"systole/crm/readiness/pages"
	"systole/resources"
	"systole/resources/servers"
)

// webServer writes files into a new directory, which replaces DIR in them, and returns a running server for its file "main".
func webServer(t *testing.T, kind servers.Server, files map[string]string) (s Server, dir string) {
	dir = t.TempDir()
	for name, text := range files {
		write(t, filepath.Join(dir, name), strings.ReplaceAll(text, "DIR", dir))
	}
	s.Server, s.Runs, s.Agent = kind, true, resources.AgentID{Class: resources.ClassOCF}
	s.Params = map[string]string{"configfile": dir + "/main", "conffile": dir + "/main"}
	return s, dir
}

func write(t *testing.T, path, text string) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func certificateFor(t *testing.T, names ...string) string {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{DNSNames: names, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// settled reads an offer until its stamps are current. They are not for a file that has only just been written.
func settled(t *testing.T, read func(context.Context) (pages.Offer, Stamps, error)) (o pages.Offer, stamps Stamps, err error) {
	wake.Within(t.Context(), 10*time.Second, clockTick, func() bool {
		o, stamps, err = read(t.Context())
		return err != nil || stamps.AreCurrent(t.Context())
	})
	return o, stamps, err
}

func TestRealServersTellTheirSites(t *testing.T) {
	for program, row := range map[string]struct {
		kind       servers.Server
		main, site string
	}{
		"nginx": {servers.Nginx, "pid DIR/pid; error_log DIR/log; events {} " +
			"http { access_log off; server { listen unix:DIR/s; include sites/*; } }",
			"server_name shop.example;"},
		"apache2": {servers.Apache, `LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
			LoadModule macro_module /usr/lib/apache2/modules/mod_macro.so
			User ${APACHE_RUN_USER}
			ErrorLog DIR/log
			<Macro Site $name>
			<VirtualHost *:80>
			ServerName $name
			</VirtualHost>
			</Macro>
			Include DIR/sites/*`, "Use Site shop.example"},
		"haproxy": {servers.HAProxy, "listen web\nmode http\nbind :80\nacl ours hdr(host) -f DIR/sites/shop\nserver a 127.0.0.1:1\n",
			"shop.example\n"},
	} {
		t.Run(program, func(t *testing.T) {
			if footprint.Program(program) == "" || os.Getuid() != 0 {
				t.Skip("it needs root and the server")
			}
			s, dir := webServer(t, row.kind, map[string]string{"main": row.main, "sites/shop": row.site})
			offer, stamps, err := settled(t, s.Offer)
			if err != nil || !s.CanBeAsked() || offer.Sites[0].Name != "shop.example" || !stamps.AreCurrent(t.Context()) {
				t.Fatalf("got %+v, %v", offer, err)
			}
			if write(t, dir+"/sites/shop", "\n"); stamps.AreCurrent(t.Context()) {
				t.Error("the edit of an included file is not noticed")
			}
			write(t, dir+"/main", "secret nonsense\n")
			if _, _, err := s.Offer(t.Context()); err == nil || strings.Contains(err.Error(), "secret") {
				t.Errorf("got %v for a broken file", err)
			}
		})
	}
}

func TestConfigurationOnSharedStorage(t *testing.T) {
	s, dir := webServer(t, servers.Nginx, map[string]string{
		"shared/main":         "http { include sites/*; }",
		"shared/sites/a shop": "server { listen 443 ssl; server_name shop.example;\nssl_certificate DIR/shared/shop.pem; }",
		"shared/shop.pem":     certificateFor(t, "shop.example", "*.shop.example", "Blog.example"),
		"shared/keys":         "ssl_certificate_key /absent/shop.key;",
		"shared/keys.bak":     "ssl_certificate_key /absent/old.key;",
	})
	s.MountPoints, s.Config, s.Params["configfile"] = []string{dir + "/shared"}, []string{dir + "/shared"}, dir+"/shared/main"
	offer, stamps, err := settled(t, s.OfferInFiles)
	expectSites(t, offer.Sites, "shop.example :443s", "blog.example? :443s")
	if err != nil || len(offer.Certificates) != 1 || !stamps.AreCurrent(t.Context()) {
		t.Errorf("got %+v, %v", offer, err)
	}
	if write(t, dir+"/shared/sites/new", ""); stamps.AreCurrent(t.Context()) {
		t.Error("a new site is not noticed")
	}
	if c, _ := s.configuration(t.Context()); !slices.Contains(c.moved, "/absent/shop.key") || slices.Contains(c.moved, "/absent/old.key") {
		t.Errorf("it names %q", c.moved)
	}
	s.Runs = false
	if offer, _, _ := s.OfferInFiles(t.Context()); offer.Sites != nil {
		t.Errorf("a standby has read what lies under its mount point: %+v", offer)
	}
}

func TestAnotherUsersServerIsNotRun(t *testing.T) {
	var s Server
	s.Server, s.unit.Start.Path = servers.Nginx, "/usr/sbin/nginx"
	unprivileged, wrapped := s, s
	unprivileged.unit.IsUnprivileged, wrapped.unit.Start.Path = true, "/usr/bin/podman"
	if !s.CanBeAsked() || unprivileged.CanBeAsked() || wrapped.CanBeAsked() {
		t.Error("want only the server's own program to be run, and only if it starts as root")
	}
}

func TestAChildStampsAlike(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/a b", "")
	got := stampInChild(t.Context(), map[string]stamp{dir + "/a b": {}, dir + "/absent": {inode: 1}})
	if len(got) != 2 || got[dir+"/a b"] != stampOf(dir+"/a b") || got[dir+"/absent"] != (stamp{}) {
		t.Errorf("got %v", got)
	}
}
