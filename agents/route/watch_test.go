package route

import (
	"testing"
	"time"

	"github.com/vishvananda/netlink"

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
