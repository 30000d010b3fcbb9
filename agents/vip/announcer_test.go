package vip

import (
	"net/netip"
	"os"
	"testing"
	"time"

	"systole/agents/internal/frame"
	"systole/agents/internal/nstest"
	"systole/resources"
)

func TestPausesDouble(t *testing.T) {
	c := config{count: 5, interval: 200 * time.Millisecond, refresh: time.Minute}
	for sent, seconds := range map[int]float64{1: 0.2, 4: 0.2, 5: 0.4, 6: 0.8, 12: 51.2, 13: 60, longAgo: 60} {
		if got := c.pauseAfter(sent); got.Seconds() != seconds {
			t.Errorf("after %d announcements: %v, want %v s", sent, got, seconds)
		}
	}
}

func TestAnnouncementsFollowTheDevice(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	far := r.w.FarSocket(t)
	await := func(mac string, isRouter bool) {
		t.Helper()
		for end := time.Now().Add(soon); time.Now().Before(end); {
			b, _ := far.Receive(100)
			n, err := frame.ParseNeighbour(b)
			if err != nil || !n.Advertise || n.Target != netip.MustParseAddr("2001:db8::100") {
				continue
			}
			if n.Link.String() != mac || n.Flags&frame.FlagRouter != 0 != isRouter {
				t.Fatalf("announced %v with the flags %#x; want %s, as a router: %t", n.Link, n.Flags, mac, isRouter)
			}
			return
		}
		t.Fatalf("%s was not announced", mac)
	}
	r.run(resources.ActionStart, resources.OK, ip6, "arp_count=1", "arp_interval=3600000", "announce_refresh=1h")
	await(r.w.NearHW.String(), false)
	if err := os.WriteFile("/proc/sys/net/ipv6/conf/"+r.w.Near+"/forwarding", []byte("1"), 0); err != nil {
		t.Fatal(err)
	}
	nstest.IP(t, "link set "+r.w.Near+" address 02:00:00:00:0a:0a")
	await("02:00:00:00:0a:0a", true)
}

func TestStopLeavesOtherAddressesOfItsSubnet(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	for _, scope := range []string{"all", r.w.Near} {
		if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+scope+"/promote_secondaries", []byte("0"), 0); err != nil {
			t.Fatal(err)
		}
	}
	run := func(action resources.Action, ip string) {
		t.Helper()
		r.run(action, resources.OK, "ip="+ip, "nic="+r.w.Near, "cidr_netmask=24")
	}
	run(resources.ActionStart, "198.51.100.1")
	run(resources.ActionStart, "198.51.100.2")
	run(resources.ActionStop, "198.51.100.1")
	run(resources.ActionMonitor, "198.51.100.2")
}
