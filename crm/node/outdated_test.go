package node

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/resources"
)

// slowStop ends between two attempts to deliver an order. An attempt at the very moment of the commit may slip through (DESIGN.md, "Order").
const slowStop = time.Second + orderRetry/2

// ownStops tells a story about a node that has a lease again while it still stops its resources, once for the DC and once for a follower.
func ownStops(t *testing.T, story func(t *testing.T, c *testCluster, n *testNode)) {
	for _, role := range []string{"DC", "follower"} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 0, noFencing...)
				c.allIn()
				n := c.dc()
				if role == "follower" {
					n = c.others(n)[0]
				}
				story(t, c, n)
			})
		})
	}
}

// stopAlone has the node stop its resources without an order.
func (n *testNode) stopAlone() {
	if err := n.exec.StopAll(n.c.t.Context(), "the node lease ended"); err != nil {
		n.c.t.Error(err)
	}
}

// The DC hears that web has stopped, and orders its start while the node still stops fs.
func TestStartThatWaitedForOwnStopsKeepsTheOrder(t *testing.T) {
	ownStops(t, func(t *testing.T, c *testCluster, n *testNode) {
		c.addOn(n, "fs", "Toy")
		c.runsOn("fs", n.name)
		c.addOn(n, "web", "Toy")
		c.configure("constraints", `<rsc_order id="o1" first="fs" then="web"/>`)
		c.runsOn("web", n.name)
		c.world.delay("fs", resources.ActionStop, slowStop)
		var before int
		c.world.change(func() { before = len(c.world.calls) })

		n.stopAlone()
		time.Sleep(time.Second / 2)

		var changes []string
		c.world.change(func() { changes = slices.Clone(c.world.calls[before:]) })
		changes = slices.DeleteFunc(changes, func(call string) bool { return call == "monitor web "+n.name })
		want := []string{"stop web " + n.name, "stop fs " + n.name, "start fs " + n.name, "start web " + n.name}
		if !slices.Equal(changes, want) {
			t.Errorf("got %q, want %q", changes, want)
		}
	})
}

func TestMonitorThatWaitedForOwnStopsFindsNoFailure(t *testing.T) {
	ownStops(t, func(t *testing.T, c *testCluster, n *testNode) {
		c.addOn(n, "ip", "Toy")
		c.runsOn("ip", n.name)
		c.world.delay("ip", resources.ActionStop, slowStop)

		go n.stopAlone()
		synctest.Wait()
		c.dc().change(t, api.CIBOperation{Op: api.OpModify, Section: "resources",
			XML: `<primitive id="ip"><operations><op id="ip-m2" name="monitor" interval="3s" timeout="20s"/></operations></primitive>`})
		time.Sleep(2 * time.Second)

		c.runsOn("ip", n.name)
		if count := command.RecordOf(c.dc().CIB(), n.name).Attribute("fail-count-ip#monitor_3000"); count != "" {
			t.Errorf("the fail count is %s", count)
		}
	})
}

func TestWhichOrdersAreWithdrawn(t *testing.T) {
	var r route
	r.firstValidTransition.Store(5)
	order := func(transition int, a resources.Action, interval time.Duration) orderMessage {
		return orderMessage{Transition: transition, Op: resources.Op{Action: a, Interval: interval}}
	}
	for name, c := range map[string]struct {
		parcel pendingOrder
		want   bool
	}{
		"a promotion":                   {pendingOrder{orderMessage: order(4, resources.ActionPromote, 0)}, true},
		"a demotion":                    {pendingOrder{orderMessage: order(4, resources.ActionDemote, 0)}, true},
		"a monitor":                     {pendingOrder{orderMessage: order(4, resources.ActionMonitor, time.Second)}, true},
		"a probe":                       {pendingOrder{orderMessage: order(4, resources.ActionMonitor, 0)}, false},
		"a stop":                        {pendingOrder{orderMessage: order(4, resources.ActionStop, 0)}, false},
		"a notification":                {pendingOrder{orderMessage: order(4, resources.ActionNotify, 0)}, false},
		"a shutdown":                    {pendingOrder{orderMessage: orderMessage{Transition: 4, Shutdown: true}}, false},
		"a start of the next plan":      {pendingOrder{orderMessage: order(5, resources.ActionStart, 0)}, false},
		"a start that may have arrived": {pendingOrder{orderMessage: order(4, resources.ActionStart, 0), mayHaveArrived: true}, false},
	} {
		if got := r.isWithdrawn(&c.parcel); got != c.want {
			t.Errorf("%s: withdrawn is %v", name, got)
		}
	}
}

// The node may be starting the resource, so the DC must not take the order for one that had no effect.
func TestUnansweredOrderIsNotWithdrawn(t *testing.T) {
	broken := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, io.ErrUnexpectedEOF }}
	c := &dispatcher{name: "a", rpc: caller{&http.Client{Transport: broken}}, heard: &beatInfos{}, requestSlots: make(chan struct{}, 1)}
	c.post = func(e controller.Event) { t.Errorf("the controller was told %#v", e) }
	c.heard.Store(&map[string]beatInfo{"b": {beat: 5}})
	start := &pendingOrder{orderMessage: orderMessage{Transition: 4, Op: resources.Op{Action: resources.ActionStart}}}
	again := c.send(t.Context(), "b", []*pendingOrder{start})

	var r route
	r.firstValidTransition.Store(5)
	if left := c.dropWithdrawn(&r, again); len(left) != 1 {
		t.Errorf("%d orders are sent again, want the start", len(left))
	}
}
