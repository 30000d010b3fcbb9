package vip

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/nstest"
	"systole/resources"
)

// However the device fails, the watch notices, the monitor and a start say why, and the stop works.
func TestDeviceFails(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	set := func(name string, do func(netlink.Link) error) {
		if err := do(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: name}}); err != nil {
			t.Error(err)
		}
	}
	far := func(do func(netlink.Link) error) func() { return func() { r.w.Do(t, func() { set(r.w.Far, do) }) } }
	near := func(do func(netlink.Link) error) func() { return func() { set(r.w.Near, do) } }
	params := []string{ip4, "nic=" + r.w.Near}
	for _, c := range []struct {
		fail, repair func()
		monitor      resources.Code
		reason       string
	}{
		{near(netlink.LinkSetDown), near(netlink.LinkSetUp), resources.ErrGeneric, "near0 is down"},
		{far(netlink.LinkSetDown), far(netlink.LinkSetUp), resources.ErrGeneric, "near0 has no link"},
		{near(netlink.LinkDel), nil, resources.NotRunning, "no device near0"},
	} {
		r.run(resources.ActionStart, resources.OK, params...)
		monitor := op(resources.ActionMonitor, params...)
		monitor.Interval = time.Hour
		noticed := make(chan bool, 1)
		go func() { noticed <- r.a.Watch(t.Context(), monitor) }()
		select {
		case <-noticed:
			t.Fatalf("%s: noticed something while all is well", c.reason)
		case <-time.After(30 * time.Millisecond):
		}
		c.fail()
		select {
		case <-noticed:
		case <-time.After(10 * time.Second):
			t.Fatalf("%s: not noticed", c.reason)
		}
		if res := r.a.Execute(t.Context(), monitor); res.Code != c.monitor || !strings.Contains(res.Reason, c.reason) {
			t.Errorf("%s: the monitor says %+v", c.reason, res)
		}
		r.run(resources.ActionStop, resources.OK, params...)
		r.run(resources.ActionMonitor, resources.NotRunning, params...)
		if res := r.run(resources.ActionStart, resources.ErrInstalled, params...); !strings.Contains(res.Reason, c.reason) || r.a.Ready(monitor.Params) == nil {
			t.Errorf("%s: the start says %+v", c.reason, res)
		}
		if c.repair == nil {
			break
		}
		unchecked := append(params, "link_check=false")
		r.run(resources.ActionStart, resources.OK, unchecked...)
		r.run(resources.ActionMonitor, resources.OK, unchecked...)
		if c.repair(); r.a.Ready(monitor.Params) != nil {
			t.Errorf("%s: not ready after the repair", c.reason)
		}
	}
}

// A bridge of virtual machines has a carrier only once one of them runs, which may be after its address.
func TestBridgeWithoutANIC(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br0"}}
	port := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "port0"}, PeerName: "port1"}
	if err := errors.Join(netlink.LinkAdd(bridge), netlink.LinkSetUp(bridge), netlink.LinkAdd(port), netlink.LinkSetMaster(port, bridge)); err != nil {
		t.Fatal(err)
	}
	params := []string{"ip=198.51.100.1", "cidr_netmask=24", "nic=br0"}
	r.run(resources.ActionStart, resources.ErrInstalled, params...)
	if err := netlink.LinkDel(port); err != nil {
		t.Fatal(err)
	}
	r.run(resources.ActionStart, resources.OK, params...)
	r.run(resources.ActionMonitor, resources.OK, params...)
}

func TestLinkPatience(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	tolerated := time.Hour
	r.a.cfg.LinkPatience = func(string) time.Duration { return tolerated }
	params := []string{ip4, "nic=" + r.w.Near}
	r.run(resources.ActionStart, resources.OK, params...)
	r.w.Do(t, func() {
		if err := netlink.LinkSetDown(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: r.w.Far}}); err != nil {
			t.Error(err)
		}
	})
	if !r.a.Watch(t.Context(), op(resources.ActionMonitor, params...)) {
		t.Fatal("the watch has noticed nothing")
	}
	r.run(resources.ActionMonitor, resources.OK, params...)
	tolerated = time.Microsecond
	r.run(resources.ActionMonitor, resources.ErrGeneric, params...)
}
