package crmshpcs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// The clients, where Debian's packages crmsh and pcs put them.
const (
	crmshPath = "/usr/sbin/crm"
	pcsPath   = "/usr/sbin/pcs"
)

// calm is a long detect-within, so that healthy nodes do not count as lost on a busy machine.
const calm = 3 * time.Second

// replaced are the directories in which our programs replace those of Pacemaker. pcs calls them by these paths.
var replaced = []string{"/usr/sbin", "/usr/lib/pacemaker"}

func TestMain(m *testing.M) { nscluster.Main(m) }

// play is the cluster with the test.
type play struct {
	*testing.T
	c *nscluster.Cluster
	n *netlab.Node // where the client runs
}

// step is one command of a client with the expected result.
type step struct {
	do   string
	says string // a regular expression its output matches
	// After that our own tool is run until its output matches shows.
	ask, shows string
}

// The questions of most steps.
const (
	wherePing  = "crm_resource --locate --resource ping"
	running    = `resource ping is running on: `
	notRunning = `resource ping is NOT running`
)

func TestClients(t *testing.T) {
	p := begin(t, 3)
	p.know()
	p.crmsh()
	p.crmshAlertsAndACLs()
	p.pcs()
	p.pcsAlertsAndACLs()
	p.crmshReport() // last, because from then on crm is our program
}

// begin starts a cluster on which the clients find our tools. It skips the test if a client is missing.
func begin(t *testing.T, nodes int) *play {
	if testing.Short() {
		t.Skip("crmsh and pcs take a second for each command")
	}
	var missing []string
	for _, program := range []string{crmshPath, pcsPath, "/usr/lib/ocf/resource.d/heartbeat/Dummy", "/usr/sbin/fence_dummy", sshdPath} {
		if _, err := os.Stat(program); err != nil {
			missing = append(missing, program)
		}
	}
	if len(missing) > 0 {
		t.Skipf("not installed: %s; apt-get install crmsh pcs resource-agents fence-agents openssh-server", strings.Join(missing, ", "))
	}
	dir, err := os.MkdirTemp("/tmp", "c") // the path must be short, because it has sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	cluster, err := nscluster.Start(t.Context(), nscluster.Options{Dir: dir, Bin: nscluster.Bin(), Nodes: nodes, DetectWithin: calm})
	if cluster != nil {
		t.Cleanup(cluster.Lab.Close)
	}
	if err != nil {
		t.Fatal(err)
	}
	p := &play{t, cluster, cluster.Nodes[0]}
	p.cover(cluster.Nodes...)
	return p
}

// cover replaces Pacemaker's programs with ours in the mount namespaces of the nodes. The name crm stays that of crmsh.
func (p *play) cover(nodes ...*netlab.Node) {
	p.Helper()
	ours := filepath.Join(nscluster.Bin(), "crm")
	covered := 0
	for _, dir := range replaced {
		programs, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			p.Fatal(err)
		}
		for _, f := range programs {
			if !tool.MatchString(f.Name()) {
				continue
			}
			covered++
			for _, n := range nodes {
				p.bind(n, ours, filepath.Join(dir, f.Name()))
			}
		}
	}
	if covered < 20 {
		p.Fatalf("only %d of Pacemaker's programs found in %v: is pacemaker-cli-utils installed?", covered, replaced)
	}
}

// know makes the nodes' names known to each other, because crmsh must be able to ping a node by its name.
func (p *play) know() {
	var hosts strings.Builder
	for _, n := range p.c.Nodes {
		fmt.Fprintf(&hosts, "%s %s\n", n.Addr, n.Name)
	}
	for _, n := range p.c.Nodes {
		file := filepath.Join(n.Dir, "hosts")
		if err := os.WriteFile(file, []byte(hosts.String()), 0o644); err != nil {
			p.Fatal(err)
		}
		p.bind(n, file, "/etc/hosts")
	}
}

// bind replaces a file with another on one node.
func (p *play) bind(n *netlab.Node, file, place string) {
	p.Helper()
	if out, err := n.Run(p.Context(), nil, "mount", "--bind", file, place); err != nil {
		p.Fatalf("bind %s on %s: %v\n%s", place, n.Name, err, out)
	}
}

// tool matches the names of Pacemaker's and Corosync's programs that are links to crm.
var tool = regexp.MustCompile(`^(cibadmin|crm_(attribute|diff|error|failcount|master|mon|node|report|resource|rule|shadow|simulate|standby|ticket|verify)|crmadmin|attrd_updater|stonith_admin|iso8601|pacemakerd|cibsecret|corosync-(quorumtool|cfgtool|cmapctl)|pacemaker-(based|controld|fenced|schedulerd))$`)

// run runs the steps of a client on the first node and checks the cluster after each.
func (p *play) run(client []string, steps []step) {
	p.Helper()
	for _, s := range steps {
		ctx, cancel := context.WithTimeout(p.Context(), 4*time.Minute)
		out, err := p.n.Run(ctx, p.env(), slices.Concat(client, strings.Fields(s.do))...)
		cancel()
		if err != nil {
			p.Fatalf("%s %s: %v\n%s", filepath.Base(client[0]), s.do, err, out)
		}
		if !regexp.MustCompile(s.says).MatchString(out) {
			p.Errorf("%s %s prints\n%s\nwant %s", filepath.Base(client[0]), s.do, out, s.says)
		}
		if s.ask != "" {
			p.await(s)
		}
	}
}

// env is the environment of client and tools.
func (p *play) env() []string {
	return []string{
		"SYSTOLE_CONF=" + filepath.Join(p.n.Dir, "systole.conf"), "HOME=" + p.n.Dir,
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8",
	}
}

// await runs our own tool until it shows the expected result of the step.
func (p *play) await(s step) {
	p.Helper()
	want := regexp.MustCompile(s.shows)
	argv := strings.Fields("/usr/sbin/" + s.ask) // ours, since covered
	var out string
	shown := func() bool {
		ctx, cancel := context.WithTimeout(p.Context(), time.Minute)
		defer cancel()
		out, _ = p.n.Run(ctx, p.env(), argv...)
		return want.MatchString(out)
	}
	if !waittest.Within(2*time.Minute, 50*time.Millisecond, shown) {
		p.Fatalf("after %q: %s shows\n%s\nwant %s", s.do, s.ask, out, s.shows)
	}
}
