package failover

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/crm/consensus/lease"
	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/netlab"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) { lab.Main(m) }

var vip = netip.MustParseAddr("10.77.0.100")

const (
	// waitTimeout is how long each wait may take; the machine may be busy.
	waitTimeout = 60 * time.Second
	// quiet is how long the test watches that nothing starts elsewhere. A fail-over takes a few seconds.
	quiet = 10 * time.Second
	// takeover is the longest expected outage after a power cut, with the fencing and the start of nginx.
	takeover = 2 * time.Second
	// retry is how soon a fencing that has failed is expected to be repeated.
	retry = 10 * time.Second
)

// web creates a page with the node's name, and the configuration of a web server.
const web = `mkdir -p /srv/www && hostname > /srv/www/index.html && cat > /srv/nginx.conf <<'END'
user root;
worker_processes 1;
pid /run/nginx.pid;
error_log /run/nginx.err;
events { worker_connections 64; }
http { access_log off; server { listen 80; location / { root /srv/www; } } }
END`

const configuration = `primitive vip ocf:systole:IPaddr2 \
	params ip=10.77.0.100 cidr_netmask=24 nic=eth0 \
	op monitor interval=10s timeout=60s op start timeout=60s op stop timeout=60s
primitive www ocf:systole:nginx \
	params configfile=/srv/nginx.conf httpd=/usr/sbin/nginx status10url=http://127.0.0.1:80/ \
	op monitor interval=5s timeout=60s op start timeout=60s op stop timeout=60s
primitive power stonith:fence_lab \
	params pcmk_host_list="a b c" \
	op start timeout=60s
group web vip www
property stonith-enabled=true stonith-action=off stonith-timeout=60s stonith-max-attempts=100 no-quorum-policy=stop
rsc_defaults resource-stickiness=100
`

// story is a cluster, and a monitor of its network that records which node answers for the address.
type story struct {
	*testing.T
	*labcluster.Cluster
	wire *netlab.Wire
}

// begin returns when the page is served. The cluster has the default of detect-within, however slow this computer is.
func begin(t *testing.T, l *lab.Lab) story {
	c := &labcluster.Cluster{Lab: l, Nodes: []*lab.Node{l.Node("a"), l.Node("b"), l.Node("c")}, Prepare: web, DetectWithin: lease.DefaultDetectWithin}
	s := story{t, c, l.Wire(vip)}
	s.must(c.Form(t.Context()))
	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		if err := s.wire.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		stop()
		watching.Wait()
		for _, v := range s.wire.Violations() {
			lab.Broken(t, v)
		}
	})
	began := time.Now()
	s.must(c.Configure(t.Context(), c.Nodes[0], configuration))
	s.served(began, nil)
	return s
}

func TestFailover(t *testing.T) {
	s := begin(t, lab.New(t))
	for _, act := range []struct {
		name string
		play func(story)
	}{
		{"power cut", powerCut},
		{"frozen", frozen},
		{"cut off with a switch that fails", cutOff},
		{"switch that lies", lies},
	} {
		if !s.Lab.Act(t, act.name, func(t *testing.T) { act.play(story{t, s.Cluster, s.wire}) }) {
			s.logState()
			return
		}
	}
	if probes, answered := s.wire.Asked(); answered < probes/10 {
		t.Errorf("only %[2]d of %[1]d ARP requests were answered: that is too few to test anything", probes, answered)
	}
}

// powerCut: the active node loses its power. The cluster must fence it, and only then may another
// node take over the address.
func powerCut(s story) {
	old := s.owner()
	since := time.Now()
	old.PowerCut()
	s.recovered(old, since, 0)
	s.back(old)
}

// frozen: a frozen node may go on at any moment. So the cluster must switch it off before its
// resources start elsewhere.
func frozen(s story) {
	old := s.owner()
	since := time.Now()
	s.must(old.Freeze())
	s.recovered(old, since, labcluster.RideOut)
	s.back(old)
}

// cutOff: the active node has no network, and the power switch does not work. The node must release
// the address by itself, no other may take it over, and crm status must say why.
func cutOff(s story) {
	s.Lab.Switch.Set(lab.SwitchFails)
	old := s.owner()
	since := time.Now()
	old.PullCable()
	s.silenced(old, since)
	other := s.Others(old)[0]
	s.eventually("the fence device is tried", func() bool { return s.fenced(old, since) != nil })
	s.quietly(old, since)
	status := s.run(other, "crm status")
	if !strings.Contains(status, "UNCLEAN") {
		s.Errorf("crm status does not show an unclean node:\n%s", status)
	}
	s.Lab.Switch.Set(lab.SwitchOK)
	s.recovered(old, time.Now(), retry)
	old.Reconnect()
	s.back(old)
}

// lies: the switch says that it has switched the node off, but it has not. The cluster must ask for the
// status, and nobody may take over before the node is really off.
func lies(s story) {
	s.Lab.Switch.Set(lab.SwitchLies)
	old := s.owner()
	since := time.Now()
	old.PullCable()
	s.silenced(old, since)
	s.eventually("the fence device is tried", func() bool { return s.fenced(old, since) != nil })
	s.quietly(old, since)
	if !old.Running() {
		s.Error("the switch was to do nothing, but it has switched the node off")
	}
	s.Lab.Switch.Set(lab.SwitchOK)
	s.recovered(old, time.Now(), retry)
	old.Reconnect()
	s.back(old)
}

// recovered waits until the service runs elsewhere, and checks that the old node was fenced before. The cluster may wait
// for some time before it begins.
func (s story) recovered(old *lab.Node, since time.Time, wait time.Duration) {
	s.Helper()
	s.served(since, old)
	s.Lab.Outage(s.Name(), since, time.Since(since), wait+s.Target(takeover))
	done := s.fenced(old, since)
	switch {
	case done == nil:
		s.Errorf("SAFETY: %s was not fenced: %v", old.Name, s.Lab.Switch.Calls("off", "reboot"))
	case done.Code != 0:
		s.Errorf("the last use of the switch failed: %v", *done)
	}
	if old.Running() {
		s.Errorf("%s has power", old.Name)
	}
	for _, u := range s.wire.Speakers() {
		if u.At.After(since) && u.Node != old.Name {
			if done != nil && u.At.Before(done.Done) {
				lab.Broken(s, fmt.Sprintf("%s spoke for the address %v before %s was fenced", u.Node, done.Done.Sub(u.At), old.Name))
			}
			s.Logf("%s answers for the address %v after the fault", u.Node, u.At.Sub(since).Round(time.Millisecond))
			break
		}
	}
}

// back brings a fenced node back into the cluster.
func (s story) back(old *lab.Node) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), waitTimeout)
	defer cancel()
	s.must(s.Return(ctx, old, s.Others(old)[0]))
	s.Lab.Recovered()
}

// fenced returns the last use of the power switch for a node after since, or nil.
func (s story) fenced(n *lab.Node, since time.Time) *lab.SwitchCall {
	calls := s.Lab.Switch.Calls("off", "reboot")
	for _, c := range slices.Backward(calls) {
		if c.Plug == n.Name && c.Done.After(since) {
			return &c
		}
	}
	return nil
}

// silenced waits until an isolated node no longer has the address.
func (s story) silenced(n *lab.Node, since time.Time) {
	s.Helper()
	s.eventually("the isolated node releases the address", func() bool {
		return !strings.Contains(s.run(n, "ip -4 -o addr show dev eth0"), vip.String()+"/")
	})
	s.Logf("%s gave the address up %v after its cable was pulled", n.Name, time.Since(since).Round(time.Millisecond))
}

// quietly checks for some time that no node but old has answered for the address after since.
func (s story) quietly(old *lab.Node, since time.Time) {
	s.Helper()
	for end := time.Now().Add(quiet); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		if name, at := s.wire.Owner(); at.After(since) && name != old.Name {
			s.Fatalf("SAFETY: %s took over the address, but %s was not fenced", name, old.Name)
		}
	}
	for _, n := range s.Others(old) {
		if got := s.run(n, "ip -4 -o addr show dev eth0; pgrep -l nginx || true"); strings.Contains(got, vip.String()) || strings.Contains(got, "nginx") {
			s.Errorf("SAFETY: something was started on %s:\n%s", n.Name, got)
		}
	}
}

// served waits until the page comes from a node that is not old.
func (s story) served(since time.Time, old *lab.Node) {
	s.Helper()
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	s.eventually("the page is served", func() bool {
		r, err := client.Get("http://" + vip.String() + "/")
		if err != nil {
			return false
		}
		defer r.Body.Close()
		body, err := io.ReadAll(io.LimitReader(r.Body, 64))
		name := strings.TrimSpace(string(body))
		if err != nil || r.StatusCode != http.StatusOK || old != nil && name == old.Name {
			return false
		}
		s.Logf("%s serves the page after %v", name, time.Since(since).Round(time.Millisecond))
		return true
	})
}

// owner returns the node that answers for the address now.
func (s story) owner() *lab.Node {
	s.Helper()
	name, at := s.wire.Owner()
	i := slices.IndexFunc(s.Nodes, func(n *lab.Node) bool { return n.Name == name })
	if i < 0 || time.Since(at) > 5*time.Second {
		s.Lab.GiveUp(s.T, "nobody has the address: last was %q at %v", name, at)
	}
	return s.Nodes[i]
}

func (s story) must(err error) {
	s.Helper()
	if err != nil {
		s.logState()
		s.Lab.GiveUp(s.T, "%v", err)
	}
}

// logState logs the state of the cluster, to explain a failure.
func (s story) logState() {
	for _, n := range s.Nodes {
		ctx, cancel := context.WithTimeout(s.Context(), 5*time.Second)
		out, err := n.Run(ctx, "crm", "status")
		cancel()
		s.Logf("crm status on %s: %v\n%s", n.Name, err, out)
	}
	for _, c := range s.Lab.Switch.Calls() {
		s.Log(c)
	}
}

func (s story) run(n *lab.Node, script string) string {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second)
	defer cancel()
	out, err := n.Shell(ctx, script)
	s.must(err)
	return out
}

func (s story) eventually(what string, holds func() bool) {
	s.Helper()
	if !waittest.Within(waitTimeout, 200*time.Millisecond, holds) {
		s.Lab.GiveUp(s.T, "not within %v: %s", waitTimeout, what)
	}
}
