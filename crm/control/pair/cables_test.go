package pair

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"systole/crm/config/effective"
)

func TestExposure(t *testing.T) {
	on := func(ip, cable string) Placement { return Placement{ip, Cabling{Cable: cable}} }
	gateway := []Placement{on("wan", "eth1"), on("lan", "eth0")}
	tunnel := Placement{"vpn", Cabling{Private: true}}
	exposed := Exposure{Cable: "eth0", Lost: "lan", Kept: "wan"}
	for name, c := range map[string]struct {
		links      []string
		placements []Placement
		want       Exposure
	}{
		"one link on the LAN":       {[]string{"eth0"}, gateway, exposed},
		"two links on one cable":    {[]string{"eth0", "eth0"}, gateway, exposed},
		"the other is on a bond":    {[]string{"eth0"}, []Placement{on("wan", ""), on("lan", "eth0")}, exposed},
		"the other is on a tunnel":  {[]string{"eth0"}, []Placement{tunnel, on("lan", "eth0")}, Exposure{}},
		"a link on each":            {[]string{"eth0", "eth1"}, gateway, Exposure{}},
		"a cable of its own":        {[]string{"eth2"}, gateway, Exposure{}},
		"the link is on a bond":     {[]string{""}, []Placement{on("wan", "eth1"), on("lan", "")}, Exposure{}},
		"VLANs on the link's cable": {[]string{"eth0"}, []Placement{on("wan", "eth0"), on("lan", "eth0")}, Exposure{}},
	} {
		if got := Expose(c.links, c.placements); got != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestSpareAddressIsNoVirtualIP(t *testing.T) {
	with := func(ip string, own ...string) Placement {
		p := Placement{IP: ip}
		for _, text := range own {
			p.Own = append(p.Own, netip.MustParsePrefix(text))
		}
		return p
	}
	got := Spares([]Placement{
		with("2001:db8::10", "192.0.2.1/24", "2001:db8::10/64", "2001:db8::1/64"),
		with("198.51.100.10", "198.51.100.10/24", "10.0.0.1/30"),
		with("203.0.113.10", "203.0.113.10/24"),
	}, []string{"2001:DB8::10", "198.51.100.10", "203.0.113.10"})
	want := map[string]string{"2001:db8::10": "2001:db8::1", "198.51.100.10": "10.0.0.1", "203.0.113.10": ""}
	if !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestWhatMovesWhenAMachineGivesWay(t *testing.T) {
	for _, c := range []struct {
		config, running string
		reach           Reach
		want            string
	}{
		{"group g vip lan", "vip app", Addresses, "lan vip"},
		{"group g vip lan app", "vip", Addresses, "lan vip"},
		{"group g vip app", "vip app", Addresses, ""},
		{"group g app vip", "vip app", Addresses, ""},
		{"group g app vip", "vip app", Everything, "app lan vip"},
		{"location only vip -inf: b", "vip", Addresses, ""},
		{"group g vip lan\nlocation only g rule -inf: #uname eq b", "vip", Everything, ""},
		{"group g vip lan", "vip", Nothing, ""},
	} {
		v := effective.Read(onPaper(t, "a", "primitive lan IPaddr2\n"+c.config).Root(), paperTime)
		running := ids{}
		for id := range strings.FieldsSeq(c.running) {
			running[id] = true
		}
		movable := Taker{Name: "b", Reach: c.reach}.Movable(v, running)
		maps.DeleteFunc(movable, func(_ string, moves bool) bool { return !moves })
		if got := strings.Join(slices.Sorted(maps.Keys(movable)), " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestSenderOfABeaconIsNoProxy(t *testing.T) {
	g := Segment{Proxies: map[string][]string{"vip": {"new"}}}.WithPeerInfo(NetInfo{MACs: []string{"old"}})
	probes := []Probe{{IP: "vip", RunsOnPeer: true, Asked: true, Responders: []Responder{{MAC: "new"}}}}
	before, after := g.Summarize(probes, Addresses), g.WithBeaconSender("new").Summarize(probes, Addresses)
	if before.PeerAddresses != Unanswered || after.PeerAddresses != Answered {
		t.Errorf("before the beacon %v, after it %v", before.PeerAddresses, after.PeerAddresses)
	}
}
