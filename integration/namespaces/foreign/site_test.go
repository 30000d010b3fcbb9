package foreign

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/crm/cli/tools"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

const (
	calm        = 20 * time.Second // detect-within: healthy nodes must not count as lost while three servers start
	waitTimeout = 6 * time.Minute  // for one command or condition; most take seconds
	disks       = "/mnt"           // only the lab sees what is mounted there
	agents      = "/usr/lib/ocf/resource.d/"
)

var wanted = os.Getenv("SYSTOLE_FOREIGN") != ""

func TestMain(m *testing.M) {
	if !wanted {
		os.Exit(m.Run())
	}
	nscluster.Required = !netlab.Inside()
	nscluster.Main(m)
}

// site is the cluster with the test.
type site struct {
	*testing.T
	*nscluster.Cluster
	// onBoot is a script that a node runs when it returns, before its daemon starts.
	onBoot string
}

// begin starts three nodes without resources. programs are the files that the test needs.
func begin(t *testing.T, programs ...string) *site {
	if !wanted {
		t.Skip("real servers take minutes and need root: make verify AREA=foreign")
	}
	for _, p := range programs {
		if _, err := os.Stat(p); err != nil {
			t.Fatalf("%v; the step foreign of .ci/step names the packages", err)
		}
	}
	if err := syscall.Mount("disks", disks, "tmpfs", 0, "mode=755"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Unmount(disks, syscall.MNT_DETACH) })
	err := errors.Join(nscluster.CopySystem(disks+"/a"), nscluster.CopySystem(disks+"/b"), nscluster.CopySystem(disks+"/c"))
	if err != nil {
		t.Fatal(err)
	}
	s := &site{T: t}
	s.Cluster, err = nscluster.Start(t.Context(), nscluster.Options{Dir: disks, Bin: nscluster.Bin(), Own: true, DetectWithin: calm, Crowded: true, Booted: s.booted})
	if s.Cluster != nil {
		t.Cleanup(s.Lab.Close)
		t.Cleanup(s.postMortem)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range s.Nodes {
		s.write(n, "/etc/hosts", "127.0.0.1 localhost\n10.77.0.11 a\n10.77.0.12 b\n10.77.0.13 c\n")
		// Agents look for the tools beside the daemon, and pcs where Pacemaker has them.
		s.sh(n, fmt.Sprintf(`cd %s/bin
			mkdir -p /usr/lib/pacemaker
			for name in %s; do ln -sf crm $name; done
			ln -sf "$PWD"/* /usr/sbin
			ln -sf "$PWD"/pacemaker-* /usr/lib/pacemaker`, n.Dir, strings.Join(slices.Collect(maps.Keys(tools.Programs)), " ")))
	}
	return s
}

// booted mounts a node's file systems.
func (s *site) booted(n *netlab.Node) error {
	_, err := s.try(n, nscluster.MountSystem(n)+s.onBoot)
	return err
}

// try runs a shell script on a node.
func (s *site) try(n *netlab.Node, script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	env := append(nscluster.Env("/usr/sbin", n.Dir), "HOME=/tmp", "TMPDIR=/tmp", "LC_ALL=C.UTF-8")
	return n.Run(ctx, env, "/bin/sh", "-ec", "cd /\n"+script)
}

// sh runs a script that must succeed.
func (s *site) sh(n *netlab.Node, script string) string {
	s.Helper()
	out, err := s.try(n, script)
	if err != nil {
		s.Fatal(err)
	}
	return out
}

// write makes a file on a node.
func (s *site) write(n *netlab.Node, file, text string) {
	s.Helper()
	s.sh(n, fmt.Sprintf("cat >%s <<'END'\n%s\nEND", file, text))
}

// up returns the nodes that have power.
func (s *site) up() (nodes []*netlab.Node) {
	for _, n := range s.Nodes {
		if n.Running() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// fenced is a fence device that only confirms: the tests cut the power themselves.
const fenced = `
primitive power stonith:fence_dummy params pcmk_host_list="a b c" status_file=/run/power
rsc_defaults resource-stickiness=100
op_defaults timeout=180s
`

// configure loads a configuration.
func (s *site) configure(text string) {
	s.Helper()
	s.write(s.up()[0], "/tmp/site.crm", text)
	s.sh(s.up()[0], "crm configure load update /tmp/site.crm")
}

// until waits until look has no complaint.
func (s *site) until(what string, check func() error) {
	s.Helper()
	start := time.Now()
	if err := waittest.Succeeds(waitTimeout, time.Second, check); err != nil {
		s.Fatalf("%s: not within %v: %v", what, waitTimeout, err)
	}
	s.Logf("%s: after %v", what, time.Since(start).Round(time.Second))
}

// await waits until a script succeeds with an output that matches a regular expression.
func (s *site) await(n *netlab.Node, script, want string) {
	s.Helper()
	s.until(fmt.Sprintf("%s shows %q", n.Name, want), func() error {
		out, err := s.try(n, script)
		if err == nil && !regexp.MustCompile(want).MatchString(out) {
			return fmt.Errorf("%s prints %q", script, out)
		}
		return err
	})
}

// settle waits until the cluster has nothing more to do.
func (s *site) settle() {
	s.Helper()
	s.sh(s.up()[0], "crm_resource --wait")
}

// restore switches a node on again.
func (s *site) restore(n *netlab.Node) {
	s.Helper()
	if err := s.Boot(n); err != nil {
		s.Fatal(err)
	}
}

// flawless fails if an operation has failed, even if the cluster has recovered from it. A node's record ends with its power.
func (s *site) flawless() {
	s.Helper()
	s.settle()
	if out := s.sh(s.up()[0], "cibadmin --query --scope status"); strings.Contains(out, "fail-count-") {
		s.Fatal("an operation has failed")
	}
}

// postMortem shows the state and the logs after a failure.
func (s *site) postMortem() {
	if !s.Failed() {
		return
	}
	for _, n := range s.up() {
		out, _ := s.try(n, "crm_mon -1rfA || true; tail -n 60 "+n.Dir+"/systoled.log; tail -n 30 /var/log/server.log")
		s.Logf("node %s:\n%s", n.Name, out)
	}
}
