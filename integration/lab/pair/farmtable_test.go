package pair

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/crm/consensus/wake"
	"systole/integration/lab"
)

// ratioAim is how many times the pair's outage a farm's may last.
const ratioAim = 1.25

// comparison is a fault that the pair and the farm both suffer.
type comparison struct {
	name, title string
	planned     bool // no request may fail
	play        func(*shopSite) seen
}

var comparisons = []comparison{
	{"move", "planned move", true, (*shopSite).move},
	{"drill", "drill", true, (*shopSite).drill},
	{"node-standby", "standby of the active machine", true, (*shopSite).standbyActive},
	{"reboot", "reboot of the active machine", true, (*shopSite).rebootActive},
	{"power-cut", "power cut of the active machine", false, (*shopSite).cutActive},
	{"standby", "the standby reboots while the web machine is off", true, (*shopSite).rebootStandby},
}

// TestFarmBesideItsPair lets the same site suffer the same faults as a pair, and then as a farm of three. Each fault is
// a subtest that can run alone, as with -run TestFarmBesideItsPair/farm/move.
func TestFarmBesideItsPair(t *testing.T) {
	m := shopMachines(t, "apache2")
	c := m.add("c", "apache2")
	m.boot("rm /usr/sbin/nginx" + offline)
	m.protectFarm(nil)
	s := m.openShop("")
	s.whole()
	pair, farm := map[string]seen{}, map[string]seen{}
	defer func() { m.printComparison(pair, farm); printWaits(pair, farm) }()

	s.act("pair", func(s *shopSite) {
		for _, each := range comparisons {
			s.act(each.name, func(s *shopSite) { pair[each.name] = s.undergo(each) })
		}
	})
	s.act("farm", func(s *shopSite) {
		s.join(c)
		s.update("webs=a,b,c", c)
		s.php = s.Nodes
		s.whole()
		for _, each := range comparisons {
			s.act(each.name, func(s *shopSite) {
				active, _ := s.roles()
				s.must(c.ShareProcessor(active)) // the standby takes over with a processor of its own, as in the pair
				v := s.undergo(each)
				farm[each.name] = v
				s.Lab.Judge.Outage(each.title, v.began, v.withoutWrites(), s.farmTarget(pair[each.name]))
			})
		}
		s.act("web-machine", func(s *shopSite) {
			v := s.suffer(s.cutPower(c))
			fmt.Printf("\nat the power cut of a web machine, %s requests fail\n\n", v.failed())
			s.Lab.Outage("power cut of a web machine", v.began, v.withoutWrites(), s.Target(2*time.Second))
		})
		s.act("database-path", func(s *shopSite) { s.cutPath(c, 3307) })
		s.act("nfs-path", func(s *shopSite) { s.cutPath(c, 2049) })
		s.act("health", func(s *shopSite) { s.expect(s.a, "crm health") })
		s.act("throughput", func(s *shopSite) { s.compareThroughput(c) })
	})
}

// undergo plays a fault. A planned one must lose no request.
func (s *shopSite) undergo(c comparison) seen {
	v := c.play(s)
	if c.planned && len(v.requests.Failed()) > 0 {
		s.Lab.Missed(v.began, "%s: %s requests have failed:\n%s", s.Name(), v.failed(), v.requests.Failures(v.began))
	}
	return v
}

// farmTarget is the longest time without writes that the farm aims at, or 0 if the pair's is not known. Pauses of a
// second or two are chance on these machines, so they are not compared.
func (m *machines) farmTarget(pair seen) time.Duration {
	if pair.requests == nil {
		return 0
	}
	return max(time.Duration(ratioAim*float64(pair.withoutWrites())), m.Lab.Long(2*time.Second))
}

func (s *shopSite) move() seen {
	active, standby := s.roles()
	v := s.suffer(fault{harm: func() {
		s.run(active, "crm -w resource move site "+standby.Name+"; crm resource clear site")
	}})
	s.heldBack(v, active)
	return v
}

func (s *shopSite) drill() seen {
	active, standby := s.roles()
	var output string
	v := s.suffer(fault{harm: func() {
		defer s.freeProcessorOnReturn(active, standby)()
		output = s.run(active, "crm cluster drill --yes")
	}})
	if strings.Contains(output, "not tested") {
		s.Error("the drill has left out an address")
	}
	s.heldBack(v, active)
	return v
}

// freeProcessorOnReturn lets the site start with a processor of its own on its way back too, as in the pair. It moves
// the further machines to the standby's processor when the disk is back on the active machine.
func (s *shopSite) freeProcessorOnReturn(active, standby *lab.Node) (end func()) {
	began := time.Now()
	ctx, cancel := context.WithCancel(s.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		isBack := func() bool { return strings.Contains(s.Steps(began), "disk promoted on "+active.Name) }
		if s.php == nil || !wake.Until(ctx, time.Second, isBack) {
			return
		}
		for _, n := range s.Nodes[2:] {
			if err := n.ShareProcessor(standby); err != nil {
				s.Error(err)
			}
		}
	})
	return func() { cancel(); watching.Wait() }
}

func (s *shopSite) standbyActive() seen {
	active, standby := s.roles()
	v := s.suffer(fault{
		harm:      func() { s.run(standby, "crm -w node standby "+active.Name) },
		meanwhile: func() { s.run(standby, "crm -w node online "+active.Name) },
	})
	s.heldBack(v, active)
	return v
}

func (s *shopSite) rebootActive() seen {
	active, _ := s.roles()
	v := s.suffer(fault{harm: func() { s.shutDownWith(active, "reboot") }})
	s.heldBack(v, active)
	return v
}

func (s *shopSite) cutActive() seen {
	active, _ := s.roles()
	return s.suffer(s.cutPower(active))
}

// heldBack checks that visitors came to the old machine during a planned move, and that it let them wait.
func (s *shopSite) heldBack(v seen, old *lab.Node) {
	held := v.handshakes.HeldBack(old)
	refused := len(v.requests.Refused())
	s.Logf("%s has held back %d connections", old, held)
	if held == 0 || refused > 0 {
		s.Lab.Missed(v.began, "%s: visitors must wait for a move, but %d were held back and %d refused",
			s.Name(), held, refused)
	}
}

// cutOffAim is for how long a web machine that has lost the files or the database may get new visitors.
const cutOffAim = 5 * time.Second

// cutPath drops one port between a web machine and the active one, as a firewall would.
func (s *shopSite) cutPath(web *lab.Node, port uint16) {
	active, _ := s.roles()
	s.suffer(fault{harm: func() {
		handshakes := s.Lab.LAN.Handshakes(netip.AddrPortFrom(address, 80))
		cut := time.Now()
		s.Lab.LAN.DropTCP(web, active, port)
		// The wire alone proves nothing: LVS also avoids a machine for some time because requests hang there.
		s.expect(active, fmt.Sprintf("! grep '%X:0050 *Route *[1-9]' /proc/net/ip_vs", web.Addr.AsSlice()))
		removed := time.Since(cut)
		s.expect(active, fmt.Sprintf("crm health >/run/said; grep ^WARNING /run/said && grep -w %d /run/said", port))
		s.run(active, "cat /run/said; crm lvs status || true")
		took := max(removed, handshakes.LastAccepted(web).Sub(cut))
		fmt.Printf("\nwith port %d cut, %s gets no new visitors after %.1f s; the aim is %v\n\n",
			port, web, took.Seconds(), cutOffAim)
		if took > s.Lab.Long(cutOffAim) {
			s.Lab.Missed(cut, "with port %d cut, %s got new visitors for %.1f s", port, web, took.Seconds())
		}
	}, meanwhile: web.Reconnect})
}

// printComparison prints the times without writes and the failed requests, in the format of the manual.
func (m *machines) printComparison(pair, farm map[string]seen) {
	fmt.Printf("\nthe shop as a pair and as a farm of three, slowness %.1f, detect-within %v\n\n",
		m.Lab.Slowness(), m.DetectWithin)
	fmt.Print("| fault | pair | failed | farm | failed | ratio | target | aims missed |\n")
	fmt.Print("|---|---|---|---|---|---|---|---|\n")
	for _, each := range comparisons {
		p, f := pair[each.name], farm[each.name]
		var ratio, target string
		var missed []string
		if p.requests != nil && f.requests != nil {
			ratio = fmt.Sprintf("%.2f", f.withoutWrites().Seconds()/p.withoutWrites().Seconds())
			target = fmt.Sprintf("%.1f s", m.farmTarget(p).Seconds())
			if f.withoutWrites() > m.farmTarget(p) {
				missed = append(missed, "the target")
			}
		}
		if each.planned && len(f.requests.Failed()) > 0 {
			missed = append(missed, "no failed request")
		}
		fmt.Printf("| %s | %s | %s | %s | %s | %s |\n",
			each.title, p.cells(), f.cells(), ratio, target, strings.Join(missed, ", "))
	}
	fmt.Println()
}

// waitAim is how much longer than the site was down a visitor may wait.
const waitAim = 300 * time.Millisecond

// printWaits prints for each planned event the longest wait beside the time for which the site served nobody.
func printWaits(pair, farm map[string]seen) {
	fmt.Print("| event | site | down | longest wait | for a connection | aim |\n|---|---|---|---|---|---|\n")
	row := func(c comparison, site string, v seen) {
		if !c.planned || v.requests == nil {
			return
		}
		down, wait, aim := v.requests.Downtime(), v.requests.LongestWait(), "met"
		if wait > down+waitAim {
			aim = "missed"
		}
		fmt.Printf("| %s | %s | %.2f s | %.2f s | %.2f s | %s |\n",
			c.title, site, down.Seconds(), wait.Seconds(), v.requests.LongestConnect().Seconds(), aim)
	}
	for _, each := range comparisons {
		row(each, "pair", pair[each.name])
		row(each, "farm", farm[each.name])
	}
	fmt.Println()
}

// cells are the time without writes and the failed requests, for a table.
func (v seen) cells() string {
	if v.requests == nil {
		return " | "
	}
	return fmt.Sprintf("%.1f s | %s", v.withoutWrites().Seconds(), v.failed())
}
