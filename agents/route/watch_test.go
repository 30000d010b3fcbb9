package route

import (
	"errors"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/links"
	"systole/agents/internal/nstest"
	"systole/resources"
)

func TestOptions(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wire := nstest.NewWire(t)
	first := world{t, Route{}, map[string]string{"destination": "198.51.100.0/24", "gateway": "192.0.2.9", "metric": "5"}}
	first.must(resources.OK, resources.ActionStart)
	world{t, Route{}, map[string]string{"destination": "198.51.100.0/24", "gateway": "192.0.2.9", "metric": "7"}}.life()
	world{t, Route{}, map[string]string{"destination": "203.0.113.0/24", "gateway": "10.9.9.9", "device": wire.Near, "onlink": "true"}}.life()
	first.must(resources.OK, resources.ActionMonitor)

	params := map[string]string{"destination": "203.0.113.0/24", "gateway": "192.0.2.9"}
	world{t, Route{}, map[string]string{"destination": params["destination"], "gateway": params["gateway"], "skip": "true"}}.must(resources.OK, resources.ActionStart)
	world{t, Route{}, params}.must(resources.NotRunning, resources.ActionMonitor)
}

// A route stops on a device without a link, and its loss is noticed although the kernel does not announce it.
func TestDeviceFails(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wire := nstest.NewWire(t)
	down := func(name string) {
		if err := netlink.LinkSetDown(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: name}}); err != nil {
			t.Error(err)
		}
	}
	w := world{t, Route{}, map[string]string{"destination": "198.51.100.0/24", "gateway": "192.0.2.9", "device": wire.Near}}
	wire.Do(t, func() { down(wire.Far) })
	w.life()
	for _, remove := range []func(){func() { w.must(resources.OK, resources.ActionStop) }, func() { down(wire.Near) }} {
		w.must(resources.OK, resources.ActionStart)
		noticed := make(chan bool, 1)
		go func() { noticed <- Route{}.Watch(t.Context(), resources.Op{Params: w.params}) }()
		select {
		case <-noticed:
			t.Fatal("noticed something while the route is there")
		case <-time.After(30 * time.Millisecond):
		}
		remove()
		select {
		case <-noticed:
		case <-time.After(10 * time.Second):
			t.Fatal("not noticed")
		}
	}
	if (Route{}).Ready(w.params) == nil {
		t.Error("ready on a device that is down")
	}
}

// The loss of a link stops the group of an address. A stop that failed then would have the node fenced.
func TestSourceStopsWithoutALink(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wire := nstest.NewWire(t)
	link, _ := netlink.LinkByName(wire.Near)
	vip, _ := netlink.ParseAddr("192.0.2.99/24")
	if err := netlink.AddrAdd(link, vip); err != nil {
		t.Fatal(err)
	}
	world{t, Route{}, map[string]string{"destination": "default", "gateway": "192.0.2.9"}}.must(resources.OK, resources.ActionStart)
	w := world{t, Source{}, map[string]string{"ipaddress": "192.0.2.99"}}
	w.must(resources.OK, resources.ActionStart)
	wire.Do(t, func() {
		if err := netlink.LinkSetDown(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: wire.Far}}); err != nil {
			t.Error(err)
		}
	})
	for end, tick := time.Now().Add(10*time.Second), time.Tick(5*time.Millisecond); ; <-tick {
		if all, _ := netlink.RouteList(link, netlink.FAMILY_V4); len(all) > 0 && all[0].Flags&unix.RTNH_F_LINKDOWN != 0 {
			break
		} else if time.Now().After(end) {
			t.Fatalf("the kernel has not marked the routes: %v", all)
		}
	}
	w.must(resources.OK, resources.ActionStop)
}

// While the network restarts, a gateway is out of reach. The failure of that time must pass by itself.
func TestReadyWhenTheGatewayIsInReach(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	nstest.NewWire(t)
	world{t, Route{}, map[string]string{"destination": "10.0.0.0/8", "gateway": "192.0.2.9"}}.must(resources.OK, resources.ActionStart)
	for gateway, ready := range map[string]bool{"192.0.2.9": true, "203.0.113.1": false, "10.1.1.1": false} {
		if err := (Route{}).Ready(map[string]string{"destination": "198.51.100.0/24", "gateway": gateway}); errors.Is(err, links.ErrUnusable) == ready {
			t.Errorf("via %s: %v", gateway, err)
		}
	}
}
