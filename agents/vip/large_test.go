package vip

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"systole/agents/internal/nstest"
	"systole/resources"
)

// destined returns the device and the prefix length that an address would get.
func destined(ip, nic string) string {
	p, err := config{ip: netip.MustParseAddr(ip), nic: nic, bits: -1}.chooseDevice()
	if err != nil {
		return "nowhere"
	}
	return fmt.Sprintf("%s/%d", p.device(), p.bits)
}

func TestALargeHostChangesNeitherAnswersNorCost(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	nstest.IP(t, `link add side type veth peer name other
		link set side up
		link set other up
		address add 198.51.100.1/24 dev side
		address add 2001:db8:5::1/64 dev side nodad
		address add 192.0.2.13/32 dev lo
		address add 2001:db8::13/128 dev lo
		route add 192.0.2.128/25 dev side
		route add 192.0.2.11/32 via 198.51.100.2
		route add 2001:db8::11/128 via 2001:db8:5::2
		route add default via 192.0.2.2 metric 10
		route add default metric 20 nexthop via 192.0.2.3 nexthop via 198.51.100.2
		route add default via 2001:db8::2 metric 10
		route add default via 2001:db8:5::2 metric 20
		route add 192.0.2.0/28 dev side table 7
		rule add to 192.0.2.12 table 7`)
	var networks Networks
	check := func(host string) {
		for _, c := range [][3]string{
			{"192.0.2.10", "", "near0/24"}, {"2001:db8::10", "", "near0/64"},
			{"192.0.2.11", "", "near0/24"}, {"2001:db8::11", "", "near0/64"}, // behind a route through a gateway
			{"192.0.2.12", "", "near0/24"},                                   // behind a rule
			{"192.0.2.13", "", "near0/24"}, {"2001:db8::13", "", "near0/64"}, // on lo
			{"192.0.2.200", "", "side/25"}, {"192.0.2.200", "near0", "near0/24"},
			{"203.0.113.1", "", "nowhere"}, {"2001:db8:9::1", "", "nowhere"},
			{"203.0.113.1", "near0", "near0/32"}, {"2001:db8::10", "side", "side/128"},
		} {
			if got := destined(c[0], c[1]); got != c[2] {
				t.Errorf("%s host: %s with nic=%s goes to %s, want %s", host, c[0], c[1], got, c[2])
			}
		}
		for ip, want := range map[string][]string{
			"192.0.2.10":    {"192.0.2.2", "192.0.2.3", "2001:db8::2"},
			"198.51.100.10": {"198.51.100.2", "2001:db8:5::2"},
		} {
			if got := networks.Of(map[string]string{"ip": ip}, nil).Neighbours; !slices.Equal(got, want) {
				t.Errorf("%s host: the neighbours of %s are %v, want %v", host, ip, got, want)
			}
		}
		if got := networks.Of(nil, nil).Device; got != "near0" {
			t.Errorf("%s host: the default route leads to %q", host, got)
		}
	}
	r.run(resources.ActionStart, resources.OK, "ip=192.0.2.20", "arp_count=0")
	work := func() {
		networks.Of(nil, nil)
		networks.Of(map[string]string{"ip": "192.0.2.10"}, []string{"192.0.2.2"})
		networks.Of(map[string]string{"ip": "2001:db8::10"}, nil)
		r.run(resources.ActionMonitor, resources.OK, "ip=192.0.2.20")
	}
	check("small")
	small := nstest.Cost(work)
	r.w.Enlarge(t)
	check("large")
	large := nstest.Cost(work)
	t.Logf("%v on a small host, %v on a large one", small, large)
	if large > 3*small+4*time.Millisecond {
		t.Error("the cost depends on the size of the host")
	}
}

// No route leads to these addresses, but a stop must find them.
func TestStopFindsAnAddressWithoutARoute(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	nstest.IP(t, `link add side type veth peer name other
		address add 198.51.100.10/24 dev side
		address add 2001:db8:5::10/64 dev side
		address add 198.51.100.11 peer 203.0.113.0/24 dev side
		address add 192.0.2.10/32 dev lo
		address add 192.0.2.10/32 dev side
		route flush table local`)
	for _, ip := range []string{"198.51.100.10", "2001:db8:5::10", "198.51.100.11", "192.0.2.10"} {
		r.run(resources.ActionStop, resources.OK, "ip="+ip)
	}
	if left := addresses("side"); len(left) > 0 {
		t.Errorf("%v are still there", left)
	}
}

func TestMACsFollowTheDevices(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	const first, second, third = "02:00:00:00:00:01", "02:00:00:00:00:02", "02:00:00:00:00:03"
	want := func(after string, macs ...string) {
		t.Helper()
		nstest.IP(t, after)
		if got := MACs(); !slices.Equal(got, macs) {
			t.Errorf("got %v, want %v", got, macs)
		}
	}
	want("link add one address "+first+" type veth peer name two address "+second, first, second)
	want("link add br0 address "+first+" type bridge\nlink set two master br0\nlink set two nomaster", first, second)
	want("link set two address "+third, first, third)
	var flood string // more announcements than the socket holds
	for i := range 500 {
		flood += fmt.Sprintf("link set one mtu %d\n", 1300+i)
	}
	want(flood+"link set two address "+second, first, second)
	want("link delete one", first)
}
