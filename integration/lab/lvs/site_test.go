package lvs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/agents/ipvs/control"
	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/netlab"
	"systole/integration/waittest"
)

const (
	examples = "../../../conf/examples"
	vip      = "10.77.0.100"
	vip6     = "fd77::100"
	// waitTimeout is how long each wait may take on the reference machine.
	waitTimeout = 60 * time.Second
)

// site is the cluster of four machines, and a monitor that records which of them answers for the address.
type site struct {
	*testing.T
	*labcluster.Cluster
	directors, webs []*lab.Node
	behind          *lab.Segment
	wire            *netlab.Wire
	table           *table
}

// newSite defines the machines. They are still off. detectWithin is the value for the reference machine. The second
// network is for the NAT example: it is behind the directors.
func newSite(t *testing.T, detectWithin time.Duration) site {
	l := lab.New(t)
	behind := l.Segment("behind")
	s := site{T: t, Cluster: &labcluster.Cluster{Lab: l, DetectWithin: l.DetectWithin(detectWithin), Prepare: prepare}, behind: behind, table: &table{}}
	add := func(part *[]*lab.Node, names ...string) {
		for _, name := range names {
			n := l.Node(name)
			n.On(behind, netip.MustParsePrefix("10.78.0.0/24"))
			*part = append(*part, n)
			s.Nodes = append(s.Nodes, n)
		}
	}
	add(&s.directors, "director-a", "director-b")
	add(&s.webs, "web-1", "web-2")
	s.wire = l.Wire(netip.MustParseAddr(vip))
	s.wire.Every(l.Long(20 * time.Millisecond))
	s.wire.OnlyARP() // other packets do not count: the web servers rightly send from this address
	return s
}

// prepare sets up each machine before the cluster is formed: pages for nginx, in Debian's configuration.
const prepare = `
set -e
mkdir -p /srv/www && hostname >/srv/www/index.html && cp /lab/web-1/slow /srv/www/slow
cat >/etc/nginx/sites-available/default <<'END'
server {
	listen 80 default_server;
	listen [::]:80 default_server;
	listen 81;
	listen 82;
	listen 83;
	root /srv/www;
	access_log off;
	location / {
		if (-f /run/broken) { return 500; }
		if (-f /run/drips) { set $limit_rate 1; }
	}
	location = /client { return 200 $remote_addr; }
	location = /slow { limit_rate 256k; }
}
END`

// slowFile is the content of /slow. Its download takes 8 s.
var slowFile = func() []byte {
	b := make([]byte, 2<<20)
	rand.NewChaCha8([32]byte{7}).Read(b)
	return b
}()

// form forms the cluster and starts the monitor.
func (s site) form() {
	_, err := s.webs[0].Write("slow", string(slowFile), 0o644)
	s.must(err)
	self, err := os.Executable()
	s.must(err)
	_, err = s.Lab.Put(self)
	s.must(err)
	s.must(s.Form(s.Context()))
	if out, err := exec.Command("ip", "-6", "addr", "add", "fd77::1/64", "dev", netlab.Bridge, "nodad").CombinedOutput(); err != nil {
		s.Fatalf("IPv6 address of the client: %v: %s", err, out)
	}
	for _, n := range s.directors {
		s.watched(n)
	}
	ctx, stop := context.WithCancel(s.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		if err := s.wire.Run(ctx); err != nil {
			s.Error(err)
		}
	})
	watching.Go(func() {
		s.Attend(ctx, func(n *lab.Node, taken bool, err error) {
			s.Logf("%s was fenced and has power again; by the test's hand: %t; %v", n.Name, taken, err)
			if err == nil && slices.Contains(s.directors, n) {
				s.watched(n)
			}
		})
	})
	s.Cleanup(func() { stop(); watching.Wait() })
}

// load loads the configuration of an example, as an administrator would.
func (s site) load(example string) {
	s.Helper()
	text, err := os.ReadFile(filepath.Join(examples, example))
	s.must(err)
	for _, n := range s.Nodes { // .11 has fd77::11; a reboot removes these addresses
		s.sh(n, fmt.Sprintf("ip -6 addr replace fd77::%d/64 dev eth0 nodad", n.Addr.As4()[3]))
	}
	on := s.directors[0]
	file, err := on.Write("site.crm", s.Lab.WithLongerTimeouts(string(text)), 0o600)
	s.must(err)
	s.sh(on, "crm -f "+file)
}

// clear deletes the configuration and checks that nothing was left behind.
func (s site) clear() {
	s.Helper()
	on := s.directors[0]
	s.sh(on, "crm -w configure property stop-all-resources=true && crm -F configure erase")
	s.table.fencing = false
	for _, n := range s.Nodes {
		left := s.sh(n, "ipvsadm -Sn; ipvsadm -L --daemon; ip -o addr show | grep -E '10.77.0.100|fd77::100|10.7[78].0.254' || true; ip rule | grep -v -E 'lookup (local|main|default)' || true")
		if left = strings.TrimSpace(left); left != "" {
			s.Errorf("left behind on %s:\n%s", n.Name, left)
		}
	}
}

// back switches a machine on and brings it back into the cluster.
func (s site) back(n *lab.Node) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), s.Lab.Long(waitTimeout))
	defer cancel()
	ask := s.Nodes[0]
	if ask == n {
		ask = s.Nodes[1]
	}
	if s.table.fencing { // then Attend brings it back
		s.Give(n)
		s.eventually(n.Name+" has power again", n.Running)
		s.must(s.AwaitMembers(ctx, ask, len(s.Nodes)))
		return
	}
	s.must(s.Return(ctx, n, ask))
	if slices.Contains(s.directors, n) {
		s.watched(n)
	}
}

// services replaces the director's configuration, and waits until the active director has loaded it.
func (s site) services(text string) {
	s.Helper()
	on := s.Nodes[len(s.Nodes)-1]
	_, err := s.run(on, "crm", "-w", "resource", "param", "lvs", "set", "services", s.Lab.WithLongerTimeouts(text))
	s.must(err)
}

// active returns the director that answers for the address.
func (s site) active() *lab.Node {
	s.Helper()
	var owner *lab.Node
	s.eventually("a director answers for the address", func() bool {
		name, at := s.wire.Owner()
		for _, n := range s.directors {
			if n.Name == name && time.Since(at) < s.Lab.Long(500*time.Millisecond) {
				owner = n
			}
		}
		return owner != nil
	})
	return owner
}

// promoted returns the director whose own status is active.
func (s site) promoted() (active *lab.Node) {
	s.Helper()
	s.eventually("a director is active", func() bool {
		for _, n := range s.directors {
			if st, err := s.status(n); err == nil && n.Running() && st.Role == control.Active {
				active = n
			}
		}
		return active != nil
	})
	return active
}

// ready waits until one director is active with all its servers, and the other is the standby.
func (s site) ready() {
	s.Helper()
	s.eventually("an active director and a standby", func() bool {
		roles := map[control.Role]int{}
		for _, n := range s.directors {
			st, err := s.status(n)
			if err != nil || st.Problem != "" || !st.Ready {
				return false
			}
			roles[st.Role]++
		}
		return roles[control.Active] == 1 && roles[control.Standby] == 1
	})
}

func (s site) must(err error) {
	s.Helper()
	if err != nil {
		s.Lab.GiveUp(s.T, "%v", err)
	}
}

func (s site) run(n *lab.Node, argv ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.Context(), s.Lab.Long(waitTimeout))
	defer cancel()
	return n.Run(ctx, argv...)
}

// sh runs a shell script that must succeed.
func (s site) sh(n *lab.Node, script string) string {
	s.Helper()
	out, err := s.run(n, "/bin/sh", "-c", script)
	s.must(err)
	return out
}

func (s site) eventually(what string, holds func() bool) {
	s.Helper()
	within := s.Lab.Long(waitTimeout)
	if !waittest.Within(within, 200*time.Millisecond, holds) {
		s.Lab.GiveUp(s.T, "not within %v: %s", within, what)
	}
}

// logState logs the state of the cluster, to explain a failure.
func (s site) logState() {
	for _, n := range s.Nodes {
		ctx, cancel := context.WithTimeout(context.Background(), s.Lab.Long(10*time.Second))
		out, err := n.Shell(ctx, "crm status; crm lvs status; ipvsadm -Ln --stats; ipvsadm -L --daemon; ip -o -4 addr")
		cancel()
		s.Logf("%s: %v\n%s%s", n.Name, err, out, n.Log("watch.log"))
	}
}

// withoutFailures tests a change during which no request may fail. play makes the change and returns the failed requests.
func (s site) withoutFailures(what string, play func() []request) {
	s.Helper()
	began, before := time.Now(), s.losses()
	bad := play()
	for _, r := range bad {
		s.Logf("asked at %s, failed after %v: %v", r.began.UTC().Format("15:04:05.000"), r.ended.Sub(r.began).Round(time.Millisecond), r.err)
	}
	if len(bad) > 0 {
		s.Lab.Missed(began, "%s: %d requests failed, and the nodes logged %d losses of contact", what, len(bad), s.losses()-before)
	}
}

// table holds the measured times.
type table struct {
	mu      sync.Mutex
	rows    []string
	fencing bool // the cluster has a fence device
}

func (t *table) add(what, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rows = append(t.rows, fmt.Sprintf("%-58s %s", what, fmt.Sprintf(format, args...)))
}
