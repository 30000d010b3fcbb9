package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) { nscluster.Main(m) }

// script is an agent whose service writes to a file ten times a second.
const script = `#!/bin/sh
here=%s/$(hostname)
case $1 in
start) (while :; do date >>$here; sleep 0.1; done) </dev/null >/dev/null 2>&1 & echo $! >$here.pid ;;
status|monitor) kill -0 "$(cat $here.pid)" 2>/dev/null || exit %d ;;
stop) "$0" status || exit 0; %s ;;
esac
`

// unfenced is a cluster without fencing in which such a service runs.
type unfenced struct {
	*nscluster.Cluster
	t    *testing.T
	ctx  context.Context
	life string // directory of the files that the service writes to
}

// startUnfenced starts the cluster. Its nodes have the script as a program in a directory.
func startUnfenced(t *testing.T, dir, program, stop string, notRunning int) *unfenced {
	if testing.Short() {
		t.Skip("a cluster takes seconds")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	top, err := os.MkdirTemp("/tmp", "t") // the path must be short, because it has sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(top) })
	c, err := nscluster.Start(ctx, nscluster.Options{Dir: top, Bin: nscluster.Bin(), DetectWithin: 2 * time.Second})
	if c != nil {
		t.Cleanup(c.Lab.Close)
	}
	if err != nil {
		t.Fatal(err)
	}
	u := &unfenced{c, t, ctx, filepath.Join(top, "life")}
	file := filepath.Join(top, "agents", program)
	for _, dir := range []string{filepath.Dir(file), u.life} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(file, fmt.Appendf(nil, script, u.life, notRunning, stop), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		u.run(n, "/bin/mount", "--bind", filepath.Join(top, "agents"), dir)
	}
	return u
}

func (u *unfenced) run(n *netlab.Node, argv ...string) string {
	u.t.Helper()
	out, err := n.Run(u.ctx, nil, argv...)
	if err != nil {
		u.t.Fatal(err, out)
	}
	return out
}

// beat is when the service wrote last on a node.
func (u *unfenced) beat(n *netlab.Node) time.Time {
	info, err := os.Stat(filepath.Join(u.life, n.Name))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

func (u *unfenced) await(what string, is func() bool) {
	u.t.Helper()
	if !waittest.Until(u.ctx, 10*time.Millisecond, is) {
		u.t.Fatal("this did not happen: ", what)
	}
}

// leaves waits until the service runs on another node than c, and checks that it ran on c no longer.
func (u *unfenced) leaves(c *netlab.Node) {
	u.t.Helper()
	var began time.Time
	u.await("the service elsewhere", func() bool {
		began = u.beat(u.Node("a"))
		if b := u.beat(u.Node("b")); began.IsZero() || !b.IsZero() && b.Before(began) {
			began = b
		}
		return !began.IsZero()
	})
	time.Sleep(time.Second) // a service that still runs goes on writing
	if last := u.beat(c); !last.Before(began) {
		u.t.Errorf("SAFETY: c ran it until %v, another node since %v", last, began)
	}
}

// stubborn starts a cluster in which the stop of a service on c hangs.
func stubborn(t *testing.T) (*unfenced, *netlab.Node) {
	u := startUnfenced(t, "/etc/init.d", "stubborn", "touch $here.stops; sleep 600", 3)
	if err := u.Configure(u.ctx, "primitive s lsb:stubborn op stop timeout=4s\nlocation on-c s 10: c\nproperty stonith-enabled=false\n"); err != nil {
		t.Fatal(err)
	}
	c := u.Node("c")
	u.await("the service on c", func() bool { return !u.beat(c).IsZero() })
	return u, c
}

// There is no fencing, and the stop of a service hangs on a node that is cut off. The service may start elsewhere
// only after that node has ended it by force.
func TestStopThatHangsOnANodeCutOff(t *testing.T) {
	u, c := stubborn(t)
	if err := c.Cut(netlab.Both); err != nil {
		t.Fatal(err)
	}
	u.leaves(c)
}

// The same where the daemon is dead, and started again while its deputy stops the service: the daemon goes on with that.
func TestDaemonIsBackDuringTheStop(t *testing.T) {
	u, c := stubborn(t)
	if err := u.SignalDaemon(c, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	u.await("the deputy's stop", func() bool {
		_, err := os.Stat(filepath.Join(u.life, "c.stops"))
		return err == nil
	})
	if err := u.StartDaemon(c); err != nil {
		t.Fatal(err)
	}
	u.leaves(c)
	if names := u.run(c, "/bin/sh", "-c", "cat /proc/[0-9]*/comm"); strings.Count(names, "systole-deputy") != 1 {
		t.Errorf("c has not one deputy, but runs\n%s", names)
	}
}

// There is no fencing, and a daemon is killed that nobody starts again. Its deputy ends the service by force, and then unmounts
// what the service needs, before both start elsewhere.
func TestDaemonThatStaysDead(t *testing.T) {
	const agents, mounted = "/usr/lib/ocf/resource.d", "/run/www/html"
	if _, err := os.Stat(agents); err != nil {
		t.Skip("not installed: apt-get install resource-agents")
	}
	u := startUnfenced(t, agents, "test/stubborn", "sleep 600", 7)
	if err := u.Configure(u.ctx, `primitive fs ocf:systole:Filesystem params device=tmpfs directory=`+mounted+` fstype=tmpfs op stop timeout=4s
primitive s ocf:test:stubborn op stop timeout=4s
group g fs s
location on-c g 10: c
property stonith-enabled=false
`); err != nil {
		t.Fatal(err)
	}
	c := u.Node("c")
	u.await("the service on c", func() bool { return !u.beat(c).IsZero() })
	if err := u.SignalDaemon(c, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	u.leaves(c)
	if mounts := u.run(c, "/bin/cat", "/proc/self/mounts"); strings.Contains(mounts, mounted) {
		t.Errorf("SAFETY: c still has the file system:\n%s", mounts)
	}
}

// The daemon has died with its disk. The deputy needs nothing of what was stored there.
func TestDeputyWithoutClusterDirectory(t *testing.T) {
	u, c := stubborn(t)
	dir := filepath.Join(c.Dir, "cluster")
	if err := os.Rename(dir, dir+".lost"); err != nil {
		t.Fatal(err)
	}
	if err := u.SignalDaemon(c, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	u.leaves(c)
}
