package agents

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/nstest"
	"systole/agents/ocf"
	"systole/resources"
)

// host is a node on which another program removes an address.
type host struct {
	*testing.T
	agent     resources.Agent
	op        resources.Op
	unmanaged bool
	lease     time.Duration
	readings  []time.Duration // what the next readings of the lease return, before it is lease again
}

func newHost(t *testing.T, agent string, params map[string]string) *host {
	h := &host{T: t, lease: time.Hour}
	h.op = resources.Op{Resource: "r", Agent: id(agent), Params: params}
	r := New(Config{OCF: ocf.Config{Root: t.TempDir(), RscTmp: t.TempDir()}, Lease: h, Manages: func(string) bool { return !h.unmanaged }})
	t.Cleanup(r.Close)
	h.agent, _ = r.Lookup(h.op.Agent)
	h.expect(resources.ActionStart, 0, resources.OK)
	return h
}

func (h *host) Remaining() time.Duration {
	if len(h.readings) == 0 {
		return h.lease
	}
	next := h.readings[0]
	h.readings = h.readings[1:]
	return next
}

func (h *host) expect(action resources.Action, interval time.Duration, want resources.Code) resources.Result {
	h.Helper()
	h.op.Action = action
	h.op.Interval = interval
	res := h.agent.Execute(h.Context(), h.op)
	if res.Code != want {
		h.Fatalf("%s of %v %v: %+v, want code %d", action, h.op.Agent, h.op.Params, res, want)
	}
	return res
}

func (h *host) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *host) address(change func(netlink.Link, *netlink.Addr) error, device, prefix string) {
	h.Helper()
	link, err := netlink.LinkByName(device)
	h.must(err)
	addr, err := netlink.ParseAddr(prefix)
	h.must(err)
	h.must(change(link, addr))
}

func TestRemovedSettingsArePutBack(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	route := &netlink.Route{Dst: netlink.NewIPNet(net.IPv4(198, 51, 100, 1)), Gw: net.IPv4(192, 0, 2, 2)}
	for _, c := range []struct {
		agent  string
		params map[string]string
		remove func(*host)
	}{
		{"IPaddr2", map[string]string{"ip": "192.0.2.77"}, func(h *host) { h.address(netlink.AddrDel, w.Near, "192.0.2.77/24") }},
		{"IPaddr2", map[string]string{"ip": "2001:db8::77"}, func(h *host) { h.address(netlink.AddrDel, w.Near, "2001:db8::77/64") }},
		{"realserver", map[string]string{"vip": "2001:db8::78"}, func(h *host) { h.address(netlink.AddrDel, "lo", "2001:db8::78/128") }},
		{"Route", map[string]string{"destination": "198.51.100.1", "gateway": "192.0.2.2"}, func(h *host) { h.must(netlink.RouteDel(route)) }},
		{"IPsrcaddr", map[string]string{"ipaddress": "192.0.2.1", "destination": "198.51.100.1"}, func(h *host) { h.must(netlink.RouteReplace(route)) }},
	} {
		if c.agent == "IPsrcaddr" { // it changes a route of the machine; for Route, that would stand in for the removed one
			if err := netlink.RouteReplace(route); err != nil {
				t.Fatal(err)
			}
		}
		h := newHost(t, "ocf:systole:"+c.agent, c.params)
		for range maxRemovals {
			c.remove(h)
			h.expect(resources.ActionMonitor, time.Second, resources.OK)
		}
		c.remove(h)
		res := h.expect(resources.ActionMonitor, time.Second, resources.NotRunning)
		if !strings.Contains(res.Reason, "network manager") {
			t.Errorf("%s: %s", c.agent, res.Reason)
		}
	}
}

func TestAddressIsNotPutBack(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		when string
		then func(*host)
	}{
		{"unmanaged", func(h *host) { h.unmanaged = true }},
		{"without a lease", func(h *host) { h.lease = 0 }},
		{"after a stop", func(h *host) { h.expect(resources.ActionStop, 0, resources.OK) }},
		{"by a probe", func(h *host) { h.expect(resources.ActionMonitor, 0, resources.NotRunning) }},
		{"by a monitor of the stopped role", func(h *host) { h.op.Meta = map[string]string{"role": "Stopped"} }},
		{"after maintenance", func(h *host) { h.agent.(resources.Watcher).Watch(cancelled, h.op) }},
		{"before the node's own address", func(h *host) { h.address(netlink.AddrDel, w.Near, "192.0.2.1/24") }},
	} {
		t.Log(c.when)
		h := newHost(t, "ocf:systole:IPaddr2", map[string]string{"ip": "192.0.2.77", "duplicate_check": "off"})
		h.op.Timeout = 100 * time.Millisecond
		h.address(netlink.AddrDel, w.Near, "192.0.2.77/24")
		c.then(h)
		h.expect(resources.ActionMonitor, time.Second, resources.NotRunning)
		h.expect(resources.ActionMonitor, 0, resources.NotRunning)
	}
}

// The process guard removes an address when the lease ends, and an auxiliary may get its lease back without a stop.
func TestAddressIsPutBackWhenTheLeaseReturns(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	h := newHost(t, "ocf:systole:IPaddr2", map[string]string{"ip": "192.0.2.77", "duplicate_check": "off"})
	h.op.Timeout = 100 * time.Millisecond
	h.address(netlink.AddrDel, w.Near, "192.0.2.77/24")
	h.lease = 0
	h.expect(resources.ActionMonitor, time.Second, resources.NotRunning)
	h.lease, h.op.Timeout = time.Hour, time.Minute
	h.expect(resources.ActionMonitor, time.Second, resources.OK)
}

// The process guard removes an address just before the lease ends, so the lease may end while the address is being put back.
func TestAddressIsPutBackAfterAShortLapseOfTheLease(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	h := newHost(t, "ocf:systole:IPaddr2", map[string]string{"ip": "192.0.2.77", "duplicate_check": "off"})
	h.address(netlink.AddrDel, w.Near, "192.0.2.77/24")
	h.readings = []time.Duration{time.Millisecond, 0, 0, 0}
	h.expect(resources.ActionMonitor, time.Second, resources.OK)
}

func TestRouteIsNotPutBackWithoutALease(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	nstest.NewWire(t)
	h := newHost(t, "ocf:systole:Route", map[string]string{"destination": "198.51.100.1", "gateway": "192.0.2.2"})
	h.op.Timeout = 100 * time.Millisecond
	h.must(netlink.RouteDel(&netlink.Route{Dst: netlink.NewIPNet(net.IPv4(198, 51, 100, 1)), Gw: net.IPv4(192, 0, 2, 2)}))
	h.lease = 0
	h.expect(resources.ActionMonitor, time.Second, resources.NotRunning)
}
