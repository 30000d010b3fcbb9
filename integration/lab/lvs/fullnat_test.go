package lvs

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/agents/ipvs/control"
	"systole/integration/lab"
)

// TestFullNAT runs conf/examples/lvs-fullnat. The web servers are behind a router, which is their only gateway and
// knows nothing of LVS.
func TestFullNAT(t *testing.T) {
	began := time.Now()
	s := newSite(t, time.Second)
	far := s.Lab.Segment("far")
	router := s.Lab.Node("router")
	router.On(s.behind, netip.MustParsePrefix("10.78.0.0/24"))
	for _, n := range append([]*lab.Node{router}, s.webs...) {
		n.On(far, netip.MustParsePrefix("10.79.0.0/24"))
	}
	s.protect("")
	s.form()
	s.sh(router, "ip link set eth0 down && sysctl -w net.ipv4.ip_forward=1")
	for _, n := range s.webs {
		s.sh(n, "ip addr flush dev eth1 && ip route add default via 10.79.0.15")
	}
	for _, n := range s.directors {
		s.sh(n, routeToServers+" && modprobe ip_vs && "+foreignRule)
	}
	before := s.sh(s.directors[0], firewallState)
	for _, act := range []struct {
		name string
		play func(site)
	}{
		{"served", translated},
		{"repaired", firewallFlushed},
		{"moved", func(s site) { s.move(vip); s.sources("10.78.0.201", "10.78.0.202") }}, // requests under way may fail
		{"power cut", translatedPowerCut},
		{"other sources", otherSources},
		{"stopped", func(s site) {
			s.clear()
			for _, n := range s.directors {
				if after := s.sh(n, firewallState); after != before {
					s.Errorf("%s before the start:\n%s\nafter the stop:\n%s", n.Name, before, after)
				}
			}
		}},
	} {
		if !t.Run(act.name, func(t *testing.T) { act.play(s.with(t)) }) {
			s.logState()
			break
		}
	}
	s.quiet()
	s.print(began)
}

const (
	routeToServers = "ip route replace 10.79.0.0/24 via 10.78.0.15"
	// foreignRule is an administrator's, which must stay.
	foreignRule = "iptables -t nat -A POSTROUTING -d 192.0.2.0/24 -j MASQUERADE"
	// firewallState prints all that the translation changes on a director.
	firewallState = `iptables -t nat -S; nft list tables | grep fullnat
		sysctl net.ipv4.ip_forward net.ipv4.vs.conntrack net.netfilter.nf_conntrack_tcp_be_liberal
		ip -o -4 addr | grep 10.78.0.20; ls /run/resource-agents 2>/dev/null | grep ipvs; true`
)

// sources requires that the web servers see these addresses as their clients, equally often.
func (s site) sources(addresses ...string) {
	s.Helper()
	want := map[string]int{}
	for _, a := range addresses {
		want[a] = 12 / len(addresses)
	}
	var last map[string]int
	s.eventually("the servers see "+strings.Join(addresses, " and "), func() bool {
		got := shares(s.oneByOne(url(vip, "80", "/client"), 12))
		if !maps.Equal(got, last) {
			s.Logf("the servers see %v", got)
		}
		last = got
		return maps.Equal(got, want)
	})
}

func translated(s site) {
	s.load("lvs-fullnat/site.crm")
	s.ready()
	s.answers("web-")
	s.balanced("lvs-fullnat/site.crm", vip)
	s.sources("10.78.0.201", "10.78.0.202")
	slow := startDownload(url(vip, "80", "/slow"), slowFile, s.Lab.Long(time.Minute))
	s.healthy()
	if status := s.sh(s.active(), "crm lvs status"); !strings.Contains(status, "fullnat by nftables, from 10.78.0.201 10.78.0.202") || !strings.Contains(status, "(web-1) fullnat: up") {
		s.Errorf("crm lvs status:\n%s", status)
	}
	<-slow.done
	s.must(slow.err)
}

// firewallFlushed: a firewall that is loaded again takes the rules away. They must come back.
func firewallFlushed(s site) {
	on := s.active()
	s.sh(on, "nft flush ruleset && "+startUFW+" && "+foreignRule)
	s.eventually("the director has repaired its rules", func() bool {
		st, err := s.status(on)
		return err == nil && slices.ContainsFunc(st.Events, func(e control.Event) bool { return strings.Contains(e.Text, "fullnat firewall rules") })
	})
	s.sources("10.78.0.201", "10.78.0.202")
}

// translatedPowerCut: new connections go through the other director.
func translatedPowerCut(s site) {
	s.ready()
	old := s.active()
	load := generate(url(vip, "80", "/"), s.Lab.Long(steady), s.Lab.Long(500*time.Millisecond))
	s.eventually("the site serves", func() bool { return load.goodSince(time.Time{}) > 10 })
	since := time.Now()
	old.PowerCut()
	s.eventually("the other director serves", func() bool { return load.goodSince(since.Add(time.Second)) > 50 })
	s.table.add("  director's power cut, without fencing: outage", "%v", outage(load.end(), since).Round(10*time.Millisecond))
	s.sources("10.78.0.201", "10.78.0.202")
	s.back(old)
	s.sh(old, routeToServers+" && "+foreignRule)
	s.ready()
	s.healthy()
}

// otherSources tries a pool with an address of each director, one that no director has, and none. Last, NAT alone must
// fail here, or this test would prove nothing.
func otherSources(s site) {
	serve := func(options string) {
		s.Helper()
		s.services("virtual tcp 10.77.0.100:80 scheduler=wrr " + options + "; check http interval=1s timeout=1s; real 10.79.0.13:81 node=web-1; real 10.79.0.14:81 node=web-2")
	}
	on := s.active()
	own := "10.78.0." + strings.TrimPrefix(on.Addr.String(), "10.77.0.")
	serve("forward=fullnat local=10.78.0.11-10.78.0.12")
	s.sources(own)
	serve("forward=fullnat local=10.78.0.99")
	s.diagnosed(on.Name + ": fullnat-local")
	serve("forward=fullnat")
	s.sources(own)
	serve("forward=masq")
	s.diagnosed("web-1: nat-gateway")
	if r := ask(s.Context(), url(vip, "80", "/"), s.Lab.Long(time.Second)); r.err == nil {
		s.Errorf("%s is reached by NAT alone", r.from)
	}
	serve("forward=fullnat local=10.78.0.202")
	s.sources("10.78.0.202")
}
