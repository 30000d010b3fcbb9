package standby

import (
	"log"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_UPGRADE") != "" {
		if _, err := nscluster.Released(nscluster.LastRelease); err != nil {
			log.Fatal(err)
		}
	}
	nscluster.Main(m)
}

// Apache has its pages on the shared file system, and nginx listens on the virtual IP.
const (
	install = `mkdir -p /run/etc/sites /run/site /run/disk/pages
sed 's/listen /listen 10.77.0.100:/' /run/www/nginx.conf >/run/etc/nginx.conf
cat >/run/etc/apache.conf <<END
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
PidFile /run/apache.pid
DefaultRuntimeDir /run
ErrorLog /run/apache.log
User www-data
Group www-data
Listen 127.0.0.1:8088
<VirtualHost *:8088>
DocumentRoot /run/site/pages
</VirtualHost>
IncludeOptional /run/etc/sites/*
END`
	configuration = `primitive data ocf:systole:Filesystem params device=/run/disk directory=/run/site fstype=none options=bind
primitive web ocf:systole:apache params configfile=/run/etc/apache.conf op monitor interval=10s
primitive proxy ocf:systole:nginx params configfile=/run/etc/nginx.conf op monitor interval=10s
group site data vip web proxy meta same-files="/run/etc /run/site /run/none/*"
location first site 50: a
property accept-unfenced-data=2026-01-01
`
	spoil   = "echo 'RewriteEngine on' >/run/etc/sites/blog"
	healthy = "OK: There are no problems"
)

type pair struct {
	*testing.T
	*nscluster.Cluster
}

func begin(t *testing.T, bin string) pair {
	for _, program := range []string{"/usr/sbin/apache2", "/usr/sbin/nginx"} {
		if _, err := os.Stat(program); err != nil {
			t.Skip(err)
		}
	}
	p := start(t, bin)
	if _, err := p.Node("a").Run(t.Context(), nil, "sh", "-c", "touch /run/owned && chown www-data /run/owned"); err != nil {
		t.Skipf("Apache needs a second user, so the test needs root: %v", err)
	}
	p.sh("a", install)
	p.sh("b", install)
	p.must(p.AwaitOnline(t.Context()))
	p.must(p.Configure(t.Context(), p.AddressText()+"\n"+configuration))
	p.within(time.Minute, "a", "health", healthy)
	return p
}

// start boots a pair without resources.
func start(t *testing.T, bin string) pair {
	p := pair{T: t}
	dir, err := os.MkdirTemp("/tmp", "s") // the path must be short, because it has sockets
	p.must(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	p.Cluster, err = nscluster.Start(t.Context(),
		nscluster.Options{Dir: dir, Bin: bin, Own: true, Nodes: 2, DetectWithin: 5 * time.Second, Web: nscluster.FindWeb(t.Context()), Crowded: true})
	if p.Cluster != nil {
		t.Cleanup(p.Lab.Close)
	}
	p.must(err)
	return p
}

func (p pair) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p pair) sh(node, script string) {
	p.Helper()
	_, err := p.Node(node).Run(p.Context(), nil, "sh", "-ec", script)
	p.must(err)
}

// within repeats a crm command until its output has all the texts.
func (p pair) within(timeout time.Duration, node, command string, texts ...string) string {
	p.Helper()
	began := time.Now()
	var out string
	complete := func() bool {
		var err error
		if out, err = p.Crm(p.Context(), p.Node(node), strings.Fields(command)...); err != nil {
			out = err.Error() // it has the output
		}
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
	}
	if !waittest.Within(timeout, time.Second, complete) {
		p.Fatalf("crm %s on %s: want %q, got\n%s", command, node, texts, out)
	}
	p.Logf("%s# crm %s (%v)\n%s", node, command, time.Since(began).Round(time.Millisecond), out)
	return out
}

func (p pair) says(node, command string, texts ...string) string {
	p.Helper()
	return p.within(0, node, command, texts...)
}

func (p pair) cib() string {
	p.sh("a", "ln -sf "+nscluster.Bin()+"/crm /run/cibadmin")
	out, err := p.Node("a").Run(p.Context(), nscluster.Env(nscluster.Bin(), p.Node("a").Dir), "/run/cibadmin", "--query")
	p.must(err)
	return out
}

func TestSpoilAndRepair(t *testing.T) {
	p := begin(t, nscluster.Bin())
	p.says("a", "health --check", healthy, "proxy on b: it may need vip first")
	before := p.cib()

	// Apache warns of the missing document root before it names the fault.
	p.sh("b", spoil+"; sed -i s/listen/lisen/ /run/etc/nginx.conf")
	p.says("a", "health --check", "WARNING: b is not ready", "Invalid command 'RewriteEngine'", `"lisen"`, "/run/etc/sites/blog (only on b)")
	p.within(time.Minute, "a", "status", "b is not ready to take over site (web)", "The files of site differ between a and b")
	p.says("a", "cluster diff", "nginx.conf: contents differ, newer on b", "lisen 10.77.0.100")
	p.says("a", "cluster copy", "remove /run/etc/sites/blog", "add --yes")
	p.says("b", "cluster copy --yes --from a --to b", "The old versions are in")
	p.within(time.Minute, "a", "health", healthy)

	p.sh("a", "echo 'ErrorLog /run/site/pages/log' >/run/etc/sites/blog")
	p.says("a", "cluster copy --yes", "Copied from a to b")
	p.says("b", "health --check", healthy, "web on b: it may need data first")
	if after := p.cib(); after != before {
		t.Errorf("the checks have changed the CIB from\n%s\nto\n%s", before, after)
	}

	p.says("a", "node standby a")
	p.within(time.Minute, "a", "health --check", "would not fail over: a is in standby\n", "proxy on a: it may need vip first")
	p.says("a", "resource meta web set same-files etc/apache2")
	p.says("a", "verify", "not an absolute path")
	p.says("a", "health --check", "The files of site (web) cannot be compared")
}

// The validate-all of this agent rejects its own default status URL.
func TestAgentThatAlwaysComplains(t *testing.T) {
	if _, err := os.Stat("/usr/lib/ocf/resource.d/heartbeat/nginx"); err != nil {
		t.Skip(err)
	}
	p := begin(t, nscluster.Bin())
	for _, node := range []string{"a", "b"} {
		p.sh(node, "sed 's/listen 80/listen 8089/; s/nginx.pid/other.pid/' /run/www/nginx.conf >/run/etc/other.conf")
	}
	p.must(p.Configure(t.Context(), "primitive other ocf:heartbeat:nginx params configfile=/run/etc/other.conf\n"))
	p.within(time.Minute, "a", "health --check", healthy, "its agent also complains")
}

func TestFoundUnasked(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	p := begin(t, nscluster.Bin())
	p.sh("b", spoil)
	p.within(5*time.Minute, "a", "health", "b is not ready to take over site (web)")
	p.within(time.Minute, "a", "history events", "b is not ready") // a daemon hands on only what it has announced
	p.must(p.Reload(t.Context(), p.Node("b")))
	time.Sleep(40 * time.Second) // past the first round of the new daemon
	if events := p.says("a", "history events"); strings.Count(events, "b is not ready") != 1 {
		t.Error("the problem was not announced exactly once")
	}
}

func TestValidationThatHangs(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	p := begin(t, nscluster.Bin())
	const include = "; echo 'include /run/extra.conf;' >>/run/etc/nginx.conf"
	p.sh("a", "touch /run/extra.conf"+include)
	p.sh("b", "mkfifo /run/extra.conf"+include)
	p.within(time.Minute, "a", "health --check", "UNKNOWN: The standby checks did not finish", "not checked (", "proxy on b: the validation did not finish")
	p.says("a", "cluster drill --yes", "the drill was not started", "proxy")
	p.within(5*time.Minute, "a", "health", "WARNING: b is not ready to take over site (proxy)")
	p.sh("b", "rm /run/extra.conf; touch /run/extra.conf")
	p.within(2*time.Minute, "a", "health --check", healthy)
}

// halfUpgraded returns a pair whose serving node a has the last release.
func halfUpgraded(t *testing.T) pair {
	if os.Getenv("SYSTOLE_UPGRADE") == "" {
		t.Skip("it builds an earlier release: make upgrade runs it")
	}
	old, err := nscluster.Released(nscluster.LastRelease)
	if err != nil {
		t.Fatal(err)
	}
	p := begin(t, old)
	p.must(p.Upgrade(t.Context(), p.Node("b"), nscluster.Bin()))
	return p
}

// Each release asks the other to check, compare and copy.
func TestChecksAcrossReleases(t *testing.T) {
	p := halfUpgraded(t)
	for _, node := range []string{"a", "b"} {
		p.within(time.Minute, node, "health --check", healthy)
		p.sh("b", spoil)
		p.says(node, "health --check", "b is not ready to take over site (web)", "/run/etc/sites/blog (only on b)")
		p.says(node, "cluster copy --yes --from a --to b", "Copied from a to b")
	}
}
