package changeover

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_LONG") == "" && !netlab.Inside() {
		os.Exit(m.Run()) // all skip, and nothing is built
	}
	nscluster.Main(m)
}

const (
	page = "../../../docs/migrating.md"
	vip  = "10.77.0.100"
	// password is longer than the 8 bytes that count.
	password = "s3cr3t-and-more"
	// soon is how long to wait for something on a busy machine.
	soon = time.Minute
	// calm is a long detect-within, so that healthy nodes do not count as lost on a busy machine.
	calm = 3 * time.Second
	// quiet is longer than a backup waits for a master that advertises every second.
	quiet = 5 * time.Second
	// longestMove is far less than that wait, so no move has been left to it.
	longestMove = 2 * time.Second
)

// systemctl does for keepalived what systemd would.
const systemctl = `#!/bin/sh
case "$*" in
"enable --now keepalived")
	setsid keepalived --dont-fork --log-console --no-syslog --use-file "$NODE/keepalived.conf" >>"$NODE/keepalived.log" 2>&1 &
	echo $! >/run/started ;;
"disable --now keepalived")
	kill "$(cat /run/started)" || exit
	while kill -0 "$(cat /run/started)" 2>/dev/null; do sleep 0.01; done ;;
*)	exit 1 ;;
esac
`

// site is two machines that run keepalived, and are a cluster without resources.
type site struct {
	*testing.T
	*nscluster.Cluster
	ctx     context.Context
	a, b    *netlab.Node
	kernels map[string]*netlink.Handle
	client  client
	moves   int // on the wire, when that was last checked
}

// newSite returns when keepalived on a serves. conf gives the file of a machine with this priority and peer.
func newSite(t *testing.T, conf func(n, peer *netlab.Node, priority int) string) *site {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	for _, program := range []string{"keepalived", "nginx"} {
		if _, err := exec.LookPath(program); err != nil || os.Getuid() != 0 {
			t.Skipf("needs root and %s", program)
		}
	}
	dir, err := os.MkdirTemp("", "vrrp") // the path must be short, because it has sockets
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	must(t, os.WriteFile(filepath.Join(dir, "systemctl"), []byte(systemctl), 0o755))
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	web := nscluster.FindWeb(ctx)
	c, err := nscluster.Start(ctx, nscluster.Options{Dir: dir, Bin: nscluster.Bin(), Nodes: 2, DetectWithin: calm, Crowded: true, Web: web, Booted: web.Serve})
	if c != nil {
		t.Cleanup(c.Lab.Close)
	}
	var watching sync.WaitGroup
	t.Cleanup(func() { cancel(); watching.Wait() })
	must(t, err)
	s := &site{T: t, Cluster: c, ctx: ctx, a: c.Nodes[0], b: c.Nodes[1], kernels: map[string]*netlink.Handle{}}
	t.Cleanup(s.showLogs)
	must(t, c.AwaitOnline(ctx))
	for i, n := range c.Nodes {
		s.kernels[n.Name] = kernel(t, n)
		s.sh(n, fmt.Sprintf("ip address add %s/64 dev eth0 nodad", global(n)))
		must(t, os.WriteFile(filepath.Join(n.Dir, "keepalived.conf"), []byte(conf(n, nscluster.Other(c.Nodes, n), 110-10*i)), 0o644))
	}
	watching.Go(func() {
		if err := c.Wire.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	s.sh(s.a, "systemctl enable --now keepalived")
	s.await("a", vip)
	s.sh(s.b, "systemctl enable --now keepalived")
	watching.Go(func() { s.client.run(ctx) })
	s.served("a")
	s.moves = len(c.Wire.Speakers())
	return s
}

func global(n *netlab.Node) string { return fmt.Sprintf("2001:db8::%d", n.Addr.As4()[3]) }

// kernel is the way to a node's addresses.
func kernel(t *testing.T, n *netlab.Node) *netlink.Handle {
	lines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range lines {
		if line, _ := os.ReadFile(file); string(line) == "node-"+n.Name+"\x00" {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			ns, err := netns.GetFromPid(pid)
			must(t, err)
			defer ns.Close()
			h, err := netlink.NewHandleAt(ns)
			must(t, err)
			t.Cleanup(h.Close)
			return h
		}
	}
	t.Fatalf("no first process of %s", n.Name)
	return nil
}

// showLogs shows the logs after a failure.
func (s *site) showLogs() {
	for _, n := range s.Nodes {
		for _, name := range []string{"keepalived.log", "systoled.log"} {
			if text, _ := os.ReadFile(filepath.Join(n.Dir, name)); s.Failed() {
				s.Logf("%s of %s:\n%s", name, n.Name, text[max(0, len(text)-40_000):])
			}
		}
	}
}

// sh runs a command line on a node, in the directory that has a/keepalived.conf and b/keepalived.conf.
func (s *site) sh(n *netlab.Node, line string) string {
	s.Helper()
	env := append(nscluster.Env(nscluster.Bin(), n.Dir), "NODE="+n.Dir)
	out, err := n.Run(s.ctx, env, "/bin/sh", "-c", "cd "+s.Lab.Dir+"; PATH=$PWD:$PATH; "+line)
	must(s.T, err)
	return out
}

// steps are the commands of one block below a heading of the page.
func (s *site) steps(heading string, block int) []string {
	s.Helper()
	text, err := os.ReadFile(page)
	must(s.T, err)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n\n")
	section, _, _ = strings.Cut(section, "\n#")
	blocks := slices.DeleteFunc(strings.Split(section, "\n\n"), func(p string) bool { return !strings.HasPrefix(p, "    ") })
	if block >= len(blocks) {
		s.Fatalf("%s has %d blocks of commands below %q", page, len(blocks), heading)
	}
	return strings.Split(strings.TrimSpace(strings.NewReplacer("lb-a", "a", "lb-b", "b").Replace(blocks[block])), "\n")
}

// follow runs a block on a node. The page's example of a node becomes this one.
func (s *site) follow(n *netlab.Node, heading string, block int) {
	s.Helper()
	for _, line := range s.steps(heading, block) {
		s.sh(n, strings.NewReplacer("attribute a ", "attribute "+n.Name+" ", "attribute b ", "attribute "+n.Name+" ").Replace(line))
	}
}

// enterPassword answers the page's question for a password.
func (s *site) enterPassword(instance, password string) {
	s.Helper()
	s.sh(s.a, "echo "+password+" | "+strings.Replace(s.steps("Change over", 1)[0], "VI_1", instance, 1))
}

// has lists a node's addresses.
func (s *site) has(node string) (ips []string) {
	all, _ := s.kernels[node].AddrList(nil, netlink.FAMILY_ALL)
	for _, a := range all {
		ip, _ := netip.AddrFromSlice(a.IP)
		ips = append(ips, ip.Unmap().String())
	}
	return ips
}

// await waits until one node has the addresses, and the other has none.
func (s *site) await(node string, addresses ...string) {
	s.Helper()
	s.eventually(func() error {
		for name := range s.kernels {
			has := s.has(name)
			for _, ip := range addresses {
				if slices.Contains(has, ip) != (name == node) {
					return fmt.Errorf("%s should be on %q, but %s has %v", ip, node, name, has)
				}
			}
		}
		return nil
	})
}

// neverTwice watches, until end is called, that no address is on both nodes. Unlike the wire, it also sees IPv6.
func (s *site) neverTwice(addresses ...string) (end func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	a, b := kernel(s.T, s.a), kernel(s.T, s.b)
	observer := &site{kernels: map[string]*netlink.Handle{"a": a, "b": b}}
	var watching sync.WaitGroup
	watching.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			before, other, after := observer.has("a"), observer.has("b"), observer.has("a")
			for _, ip := range addresses {
				if slices.Contains(before, ip) && slices.Contains(other, ip) && slices.Contains(after, ip) {
					s.Errorf("SAFETY: both nodes have %s at %s", ip, time.Now().Format(time.StampMilli))
					return
				}
			}
		}
	})
	end = func() { cancel(); watching.Wait() }
	s.Cleanup(end)
	return end
}

// says waits until a node's attribute has a value.
func (s *site) says(n *netlab.Node, attribute, value string) {
	s.Helper()
	s.eventually(func() error {
		out, err := s.Crm(s.ctx, n, "node", "status-attr", n.Name, "show", attribute)
		if err == nil && !strings.Contains(out, "value="+value) {
			err = fmt.Errorf("%s should be %s: %s", attribute, value, out)
		}
		return err
	})
}

func (s *site) served(node string) {
	s.Helper()
	now := time.Now()
	s.eventually(func() error {
		if !s.client.gets(node, now) {
			return fmt.Errorf("the client gets no page from %s", node)
		}
		return nil
	})
}

// stays requires that something moves no address and costs no request.
func (s *site) stays(what string, do func()) {
	s.Helper()
	do()
	if moves, failed, _ := s.settle(what); len(moves) > 0 || failed > 0 {
		s.Errorf("%s: %d requests failed, moves: %v", what, failed, moves)
	}
}

// movesTo requires that something moves the address once, and that all failed requests fall within a time.
func (s *site) movesTo(node string, within time.Duration, what string, do func()) {
	s.Helper()
	do()
	s.served(node)
	moves, failed, span := s.settle(what)
	s.Logf("%s: %d requests failed within %v", what, failed, span.Round(time.Millisecond))
	if len(moves) != 1 || span > within {
		s.Errorf("%s: want one move and at most %v; moves: %v", what, within, moves)
	}
}

// settle waits until a backup would have taken over, and returns what has happened since its last call. It requires one owner.
func (s *site) settle(what string) (moves []netlab.Utterance, failed int, span time.Duration) {
	s.Helper()
	time.Sleep(quiet)
	if twice := s.Wire.Violations(); len(twice) > 0 {
		s.Fatalf("SAFETY: %s: two owners: %v", what, twice)
	}
	moves = s.Wire.Speakers()[s.moves:]
	s.moves += len(moves)
	failed, span = s.client.failed()
	return moves, failed, span
}

// well requires a status without failures.
func (s *site) well() {
	s.Helper()
	if out := s.sh(s.b, "crm status"); strings.Contains(strings.ToLower(out), "failed") {
		s.Errorf("the status has a failure:\n%s", out)
	}
}

func (s *site) file(n *netlab.Node, name string) string {
	text, _ := os.ReadFile(filepath.Join(n.Dir, name))
	return string(text)
}

func (s *site) eventually(check func() error) {
	s.Helper()
	if err := waittest.Succeeds(soon, 50*time.Millisecond, check); err != nil {
		status, _ := s.Crm(s.ctx, s.b, "status")
		s.Fatalf("%v\n%s", err, status)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
