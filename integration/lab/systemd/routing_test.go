package systemd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/namespaces/netlab"
)

// This file has the pair for the recipes in which the network routes to the address, and the recipe for BIRD.
// The test's own namespace is the router and the client.

// routedAddress is outside the lab's network.
const routedAddress = "203.0.113.10"

// routedPair is a cluster without resources, and one recipe.
type routedPair struct {
	*site
	a, b   *machine
	blocks []string
}

func newRoutedPair(t *testing.T, heading string) routedPair {
	t.Setenv("SYSTOLE_ROOT", lab.Root("routing"))
	s := newSite(t, "a", "b")
	blocks, err := labcluster.Recipes("../../../docs/virtual-ip.md", heading)
	must(t, err)
	p := routedPair{s, s.machines[0], s.machines[1], blocks}
	s.everywhere(t, "apt install /root/build/systole_*.deb\n"+slowMachines)
	token := labcluster.Token(run(t, p.a, "crm cluster init --start"))
	run(t, p.b, "crm cluster join 10.77.0.11 --start <<< "+token)
	until(t, p.a, "crm status | grep -c 'Pair: together'")
	run(t, router{}, "sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.{all,"+netlab.Bridge+"}.send_redirects=0")
	t.Cleanup(func() { must(t, os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("0"), 0)) })
	return p
}

// router is the test's own namespace.
type router struct{}

func (router) Shell(ctx context.Context, script string) (string, error) {
	out, err := exec.CommandContext(ctx, "bash", "-c", script).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return string(out), err
}

// typeCommands runs those of the recipe's last block. Each of them can read input.
func (p routedPair) typeCommands(t *testing.T, input string) {
	t.Helper()
	for _, c := range labcluster.Commands(p.blocks[len(p.blocks)-1]) {
		command := strings.Replace(c.Command, "--apply", "--apply --yes", 1)
		output := run(t, p.machines[strings.Index("ab", c.On)], "cd /root; exec 2>&1 <<< '"+input+"'\n"+command)
		t.Logf("%s# %s\n%s", c.On, command, output)
	}
}

// visit has the site's client ask the routed address until the test ends.
func (p routedPair) visit(t *testing.T) {
	p.client = netlab.NewClient(netip.MustParseAddrPort(routedAddress + ":80"))
	var visiting sync.WaitGroup
	t.Cleanup(visiting.Wait)
	visiting.Go(func() { p.client.Run(t.Context()) })
}

func (p routedPair) other(m *machine) *machine {
	if m == p.a {
		return p.b
	}
	return p.a
}

func moveResource(t *testing.T, resource string, to *machine) {
	t.Helper()
	run(t, to, "crm -w resource move "+resource+" "+to.name+"; crm -w resource clear "+resource)
}

// servedWithin makes a change, after which only one machine may serve, and soon.
func (p routedPair) servedWithin(t *testing.T, limit time.Duration, by *machine, what string, change func()) {
	t.Helper()
	began := time.Now()
	change()
	p.serving(t, p.other(by))
	outage := p.client.Outage(began)
	t.Logf("%s: clients waited %.1f s", what, outage.Seconds())
	if outage > limit {
		t.Errorf("%s: the limit is %v", what, limit)
	}
}

const routerOfBIRD = `router id 10.77.0.1;
protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol bfd { interface "*" { interval 300 ms; }; }
template bgp node { local as 64513; bfd; connect delay time 1; ipv4 { import all; export none; }; }
protocol bgp a from node { neighbor 10.77.0.11 as 64512; }
protocol bgp b from node { neighbor 10.77.0.12 as 64512; }
`

func TestRouteByBIRD(t *testing.T) {
	p := newRoutedPair(t, "A route announced by BIRD")
	const start = `mount -t tmpfs run "$0/run"; cat >"$0/run/conf"; exec chroot "$0" bird -f -c /run/conf -s /run/ctl`
	bird := exec.CommandContext(t.Context(), "unshare", "--mount", "sh", "-ec", start, os.Getenv("SYSTOLE_ROOT"))
	bird.Stdin, bird.Stderr = strings.NewReader(routerOfBIRD), os.Stderr
	must(t, bird.Start())
	t.Cleanup(func() { _ = bird.Wait() }) // it is killed
	must(t, errors.Join(p.a.write("/etc/bird/bird.conf", p.blocks[0]),
		p.b.write("/etc/bird/bird.conf", strings.Replace(p.blocks[0], "10.77.0.11", "10.77.0.12", 1))))
	p.typeCommands(t, "")
	for _, m := range p.machines {
		until(t, m, "birdc show protocols | grep -c Established; birdc show bfd sessions | grep -cw Up")
	}
	p.visit(t)
	first := p.serving(t)
	second := p.other(first)
	until(t, first, "crm health --check")
	p.servedWithin(t, 5*time.Second, second, "a move", func() { moveResource(t, "vip", second) })
	p.servedWithin(t, 10*time.Second, first, "a power cut", second.switchOff)
}
