package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"systole/crm/api"
	"systole/integration/atrest"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// site is the cluster under test, with the faults that it has now.
type site struct {
	*nscluster.Cluster
	bin    string
	out    io.Writer
	random *rand.Rand
	began  time.Time
	counts map[string]int // of the faults by name, and of the checks

	recipient atrest.Recipient
	alerts    atomic.Int64   // how many it has accepted
	observed  atrest.Running // by the last call of observe
	frozen    map[*netlab.Node]bool
	webBroken bool // the web server cannot start on any node
}

// Some keys of site.counts.
const (
	commandCutOff = "command cut off"
	recipientDown = "recipient down"
	webBroken     = "web server broken"
	checks        = "checks at rest"
)

func (s *site) paired() bool { return len(s.Nodes) == 2 }

// configuration has the two shapes that "crm template vip" writes: for a pair an address in front of a clone, and otherwise a group.
func (s *site) configuration() string {
	alert := fmt.Sprintf("alert chat webhook select problems to http://%v/\n", webhook)
	if !s.paired() {
		return s.GroupText() + "rsc_defaults " + atrest.SingleMeta + "\n" + alert
	}
	return s.AddressText() + s.ServerText() + fmt.Sprintf(` meta %[3]s
clone %[4]s %[2]s meta interleave=true
colocation address-with-server inf: %[1]s %[4]s
order server-before-address Mandatory: %[4]s %[1]s
property two-node-takeover=addresses two-node-tiebreaker=%[5]v
rsc_defaults %[6]s
`, nscluster.Address, nscluster.Server, atrest.CloneMeta, nscluster.Group, netlab.ClientPrefix.Addr(), atrest.SingleMeta) + alert
}

func (s *site) services() []atrest.Service {
	all := []atrest.Service{{Resources: []string{nscluster.Address, nscluster.Server}}}
	if s.paired() {
		all = append(all, atrest.Service{Resources: []string{nscluster.Server}, Cloned: true})
	}
	return all
}

// fault is one kind of fault. undo ends it after a random time.
type fault struct {
	name     string
	strike   func(*netlab.Node) error
	undo     func(*netlab.Node) error
	min, max time.Duration // how long until undo
}

// outages are the faults that last until they are undone.
func (s *site) outages() []fault {
	cut := func(d netlab.Direction) func(*netlab.Node) error {
		return func(n *netlab.Node) error { return n.Cut(d) }
	}
	repair := (*netlab.Node).Reconnect
	return []fault{
		{"power cut", func(n *netlab.Node) error { n.PowerCut(); return nil }, s.Boot, 500 * time.Millisecond, 3 * time.Second},
		{"cable cut", cut(netlab.Both), repair, 200 * time.Millisecond, 3 * time.Second},
		{"one-way cut, sending", cut(netlab.Sending), repair, 200 * time.Millisecond, 3 * time.Second},
		{"one-way cut, receiving", cut(netlab.Receiving), repair, 200 * time.Millisecond, 3 * time.Second},
		{"node frozen", func(n *netlab.Node) error { s.frozen[n] = true; return n.Freeze() },
			func(n *netlab.Node) error { delete(s.frozen, n); return n.Thaw() }, 50 * time.Millisecond, 3 * time.Second},
		{"daemon killed", func(n *netlab.Node) error { return s.SignalDaemon(n, syscall.SIGKILL) },
			s.StartDaemon, 10 * time.Millisecond, 2 * time.Second},
	}
}

// faults returns all kinds.
func (s *site) faults(ctx context.Context) []fault {
	nothing := func(*netlab.Node) error { return nil }
	return append(s.outages(), []fault{
		{"daemon reloaded", func(n *netlab.Node) error { return s.reload(ctx, n) }, nothing, 100 * time.Millisecond, 2 * time.Second},
		{"web server killed", func(n *netlab.Node) error {
			s.KillWeb(n) // no error: the web server may not run there
			return nil
		}, nothing, 100 * time.Millisecond, 500 * time.Millisecond},
		{commandCutOff, func(n *netlab.Node) error { return s.cutCommandOff(ctx, n) }, nothing, 0, 500 * time.Millisecond},
	}...)
}

// reload leaves out a daemon that does not answer yet, because the signal would kill it.
func (s *site) reload(ctx context.Context, n *netlab.Node) error {
	client := api.NewClient(s.Socket(n))
	defer client.Close()
	if _, err := client.CIB(ctx, true); err != nil {
		return context.Cause(ctx)
	}
	return s.SignalDaemon(n, syscall.SIGHUP)
}

// cutCommandOff runs one of the administrator's commands, and sends it a signal at a random point. Because machines differ
// in speed, a restart is timed from its first line, which it prints when the stop has begun.
func (s *site) cutCommandOff(ctx context.Context, n *netlab.Node) error {
	verb := []string{"restart", "restart", "cleanup", "refresh"}[s.random.IntN(4)]
	signal := []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGKILL}[s.random.IntN(3)]
	after := 2 * time.Millisecond << s.random.IntN(8)
	after += time.Duration(s.random.Int64N(int64(after)))
	log := fmt.Sprintf("command-%d.log", s.counts[commandCutOff])
	pid, err := n.Spawn(nscluster.Env(s.bin, n.Dir), log, filepath.Join(s.bin, "crm"), "resource", verb, nscluster.Group)
	if err != nil {
		return err
	}
	printed := func() []byte { text, _ := os.ReadFile(filepath.Join(n.Dir, log)); return text }
	if verb == "restart" {
		waittest.Within(5*time.Second, time.Millisecond, func() bool { return len(printed()) > 0 })
	}
	time.Sleep(after)
	if err := n.Signal(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	fmt.Fprintf(s.out, "        crm resource %s: %v after %v, and %.80q\n", verb, signal, after.Round(time.Millisecond), printed())
	ending, cancel := context.WithTimeout(ctx, healWithin)
	defer cancel()
	return n.AwaitExit(ending, "crm")
}

// breakWeb makes the web server fail on all nodes, or repairs it. That keeps a problem open for the recipient to be told of.
func (s *site) breakWeb(broken bool) (err error) {
	s.webBroken = broken
	for _, n := range s.Nodes {
		if err = errors.Join(err, s.HideWebFiles(n, broken)); broken {
			s.KillWeb(n) // no error: the web server may not run there
		}
	}
	return err
}

// booted keeps the web server broken, although each boot installs it again.
func (s *site) booted(n *netlab.Node) error {
	if !s.webBroken {
		return nil
	}
	return s.HideWebFiles(n, true)
}
