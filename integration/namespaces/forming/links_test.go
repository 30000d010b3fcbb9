package forming

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/crm/api"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// wired is a cluster of three whose networks a test changes with ip(8).
type wired struct {
	*life
	program string
}

func wire(t *testing.T, detectWithin time.Duration) wired {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
	ip, err := exec.LookPath("ip")
	if err != nil {
		t.Skip("needs the program ip (iproute2)")
	}
	dir, err := os.MkdirTemp("/dev/shm", "links") // a slow write to a disk would end a lease too
	if err != nil {
		t.Fatal(err)
	}
	c, err := nscluster.Start(t.Context(), nscluster.Options{Dir: dir, Bin: nscluster.Bin(), DetectWithin: detectWithin, Web: nscluster.Builtin()})
	t.Cleanup(func() {
		if c != nil {
			c.Lab.Close()
		}
		os.RemoveAll(dir)
	})
	if err != nil {
		t.Fatal(err)
	}
	return wired{&life{t, c}, ip}
}

func (w wired) ip(n *netlab.Node, format string, args ...any) {
	w.Helper()
	if out, err := n.Run(w.Context(), nil, append([]string{w.program}, strings.Fields(fmt.Sprintf(format, args...))...)...); err != nil {
		w.Fatalf("ip on %s: %v\n%s", n.Name, err, out)
	}
}

func (w wired) until(what string, holds func() bool) {
	w.Helper()
	if !waittest.Within(waitTimeout, 200*time.Millisecond, holds) {
		w.Fatalf("never: %s\n%s", what, w.crm(w.c.Nodes[0], "cluster", "link", "list"))
	}
}

// awaitLinks waits until so many links are up, and no others are listed.
func (w wired) awaitLinks(count int) {
	w.Helper()
	w.until(fmt.Sprint(count, " links are up"), func() bool {
		out, _ := w.c.Crm(w.Context(), w.c.Nodes[0], "cluster", "link", "list")
		return strings.Count(out, " up\n") == count && strings.Count(out, ":7737") == count
	})
}

func countIn(path, text string) int {
	b, _ := os.ReadFile(path) // a file that is not there yet has none
	return strings.Count(string(b), text)
}

// logsAround returns the lines around the last one with a text, from each daemon's log.
func (w wired) logsAround(text string) (out string) {
	for _, n := range w.c.Nodes {
		b, _ := os.ReadFile(filepath.Join(n.Dir, "systoled.log"))
		at := max(0, strings.LastIndex(string(b), text))
		out += fmt.Sprintf("--- %s\n%s\n", n.Name, b[max(0, at-4000):min(len(b), at+2000)])
	}
	return out
}

// twoLinks gives the cluster an IPv6 network beside its IPv4 one, a web server, and an alert that writes to a file.
func (w wired) twoLinks() (networks [2][]string, output string) {
	a := w.c.Nodes[0]
	networks[1] = []string{"fd00:78::1", "fd00:78::2", "fd00:78::3"}
	for i, n := range w.c.Nodes {
		networks[0] = append(networks[0], n.Addr.String())
		w.ip(n, "addr add %s/64 dev eth0 nodad", networks[1][i])
	}
	w.crm(a, "cluster", "link", "add", "fd00:78::1", "b=fd00:78::2", "c=fd00:78::3")
	w.awaitLinks(12)
	output = filepath.Join(a.Dir, "told")
	w.must(w.c.Configure(w.Context(), w.c.GroupText()+"alert told file to "+output+"\n"))
	return networks, output
}

// A link that is broken in any way is a warning, an event, an alert and a metric, and corosync-cfgtool shows it.
func TestBrokenLinkIsReported(t *testing.T) {
	w := wire(t, calm)
	_, output := w.twoLinks()
	a, b := w.c.Nodes[0], w.c.Nodes[1]
	cfgtool := filepath.Join(a.Dir, "corosync-cfgtool")
	w.must(os.Symlink(filepath.Join(nscluster.Bin(), "crm"), cfgtool))
	client := api.NewClient(w.c.Socket(a))
	defer client.Close()
	metrics := func() string {
		r, err := client.Open(t.Context(), http.MethodGet, api.PathMetrics, nil)
		w.must(err)
		defer r.Close()
		text, err := io.ReadAll(r)
		w.must(err)
		return string(text)
	}
	const link = "The link from a to b at [fd00:78::2]:7737 "
	shown := func(says string, times int, up, connection string) {
		w.until("an alert says: "+says, func() bool { return countIn(output, link+says) == times })
		w.until("an event says: "+says, func() bool { return strings.Count(w.crm(b, "history", "events"), link+says) == times })
		w.until("the status agrees: "+says, func() bool { return strings.Contains(w.crm(a, "cluster", "status"), link) == (up == "0") })
		if got, want := metrics(), `systole_link_up{address="[fd00:78::2]:7737",node="b"} `+up; !strings.Contains(got, want) {
			t.Errorf("%s: the metrics lack %s:\n%s", says, want, got)
		}
		out, err := w.sh(a, cfgtool+" -s")
		want := "LINK ID 0 systole addr = " + a.Addr.String() + " status: nodeid: 1: localhost nodeid: 2: connected nodeid: 3: connected " +
			"LINK ID 1 systole addr = fd00:78::1 status: nodeid: 1: localhost nodeid: 2: " + connection + " nodeid: 3: connected"
		if err != nil || !strings.HasSuffix(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%s: corosync-cfgtool -s: %v\n%s\nwant %s", says, err, out, want)
		}
	}
	for i, fault := range []struct{ ip, says string }{
		{"route %s blackhole fd00:78::2", "is down"},
		{"-6 rule %s to fd00:78::2 ipproto tcp blackhole", "does not carry TCP"},
		{"-6 rule %s to fd00:78::2 ipproto udp blackhole", "does not carry UDP"},
	} {
		w.ip(a, fault.ip, "add")
		shown(fault.says, 1, "0", "disconnected")
		w.ip(a, fault.ip, "del")
		shown("works again", i+1, "1", "connected")
	}
}

func TestEitherLinkIsCutTwentyTimes(t *testing.T) {
	w := wire(t, 0)
	networks, output := w.twoLinks()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go w.c.Wire.Run(ctx)
	go w.c.Client.Run(ctx)
	w.until("the page is served", func() bool { _, ok := w.c.Client.Last(); return ok && w.c.Owner() != nil })
	time.Sleep(time.Second)
	disturbances := func() (n int) {
		for _, node := range w.c.Nodes {
			n += countIn(filepath.Join(node.Dir, "systoled.log"), "lease ended")
		}
		return n
	}
	began, owner, before, failed := time.Now(), w.c.Owner(), disturbances(), w.c.Client.Failed()
	route := func(verb string, network []string) {
		for i, n := range w.c.Nodes {
			for j := range w.c.Nodes {
				if i != j {
					w.ip(n, "route %s blackhole %s", verb, network[j])
				}
			}
		}
	}
	for round := 1; round <= 20; round++ {
		for _, network := range networks {
			link := "from a to b at " + net.JoinHostPort(network[1], "7737") + " "
			route("add", network)
			w.until("an alert says that the link is down", func() bool { return countIn(output, link+"is down") == round })
			w.crm(w.c.Nodes[1], "configure", "property", fmt.Sprint("batch-limit=", 100+round))
			route("del", network)
			w.until("an alert says that the link is back", func() bool { return countIn(output, link+"works again") == round })
			w.awaitLinks(12)
			if ended := disturbances() - before; ended > 0 {
				t.Fatalf("round %d, %s: %d leases have ended\n%s", round, link, ended, w.logsAround("lease ended"))
			}
		}
	}
	asked, _ := w.c.Client.Counts()
	starts, _, _ := w.c.StartsSince(began)
	if failed = w.c.Client.Failed() - failed; failed > 0 || starts > 0 || w.c.Owner() != owner {
		t.Errorf("%d of %d requests failed, %d resources were started, the address has moved: %t", failed, asked, starts, w.c.Owner() != owner)
	}
}

func TestRenumbering(t *testing.T) {
	w := wire(t, calm)
	a, c := w.c.Nodes[0], w.c.Nodes[2]
	move := func(n *netlab.Node, addr string, args ...string) {
		if err := w.c.SignalDaemon(n, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		w.ip(n, "-4 addr flush dev eth0")
		w.ip(n, "addr add %s/24 dev eth0", addr)
		w.crm(n, append([]string{"cluster", "address"}, args...)...)
		if err := w.c.StartDaemon(n); err != nil {
			t.Fatal(err)
		}
	}
	whole := func() {
		w.awaitLinks(6)
		w.await(c, "all are online", func(s status) bool { return s.Quorum && s.online() == "a b c" })
	}
	w.awaitLinks(6)
	w.refused(107, "no working link", a, "cluster", "link", "remove", "c="+c.Addr.String())
	w.refused(107, "stop it first", c, "cluster", "address", "10.77.0.233")
	t.Log("one machine")
	move(c, "10.77.0.233", "10.77.0.233")
	whole()
	t.Log("the whole network")
	for i, n := range w.c.Nodes {
		move(n, fmt.Sprint("10.79.0.", i+1), "a=10.79.0.1", "b=10.79.0.2", "c=10.79.0.3")
	}
	whole()
	t.Log("while the cluster runs")
	for i, n := range w.c.Nodes {
		w.ip(n, "addr add 10.80.0.%d/24 dev eth0", i+1)
	}
	w.crm(a, "cluster", "link", "add", "a=10.80.0.1", "b=10.80.0.2", "c=10.80.0.3")
	w.awaitLinks(12)
	w.crm(a, "cluster", "link", "remove", "a=10.79.0.1", "b=10.79.0.2", "c=10.79.0.3")
	for i, n := range w.c.Nodes {
		w.ip(n, "addr del 10.79.0.%d/24 dev eth0", i+1)
	}
	whole()
}
