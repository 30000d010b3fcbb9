package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/resources"
)

// followed is a cluster whose address vip follows the node whose check passes.
type followed struct {
	*testCluster
	daemons sync.Map // *Node by name
	primary atomic.Value
}

func follow(t *testing.T, agent string) *followed {
	t.Helper()
	c := &followed{testCluster: grow(t, 3, 0, "ride-out", rideOut.String(), "stonith-enabled", "false")}
	c.primary.Store("b")
	for name, n := range c.nodes {
		c.daemons.Store(name, n.Node)
	}
	c.world.change(func() { c.world.during = c.check })
	c.until("all are in", c.settled)
	create := func(section, xml string) api.CIBOperation {
		return api.CIBOperation{Op: api.OpCreate, Section: section, XML: xml}
	}
	for name := range c.nodes {
		c.dc().change(t,
			create("resources", fmt.Sprintf(`<primitive id="check-%[1]s" class="ocf" provider="systole" type="%s">
				<instance_attributes id="%[1]s-a"><nvpair id="%[1]s-n" name="attribute" value="role"/>
				</instance_attributes>
				<operations><op id="%[1]s-m" name="monitor" interval="250ms" timeout="20s"/></operations></primitive>`,
				name, agent)),
			create("constraints", fmt.Sprintf(`<rsc_location id="%[1]s-l" rsc="check-%[1]s">
				<rule id="%[1]s-r" score="-INFINITY">
				<expression id="%[1]s-e" attribute="#uname" operation="ne" value="%[1]s"/>
				</rule></rsc_location>`, name)))
	}
	c.dc().change(t,
		create("resources", `<primitive id="vip" class="ocf" provider="test" type="IPaddr2">
			<meta_attributes id="va"><nvpair id="vr" name="requires" value="quorum"/></meta_attributes></primitive>`),
		create("constraints", `<rsc_location id="l" rsc="vip"><rule id="r" score="-INFINITY" boolean-op="or">
			<expression id="e1" attribute="role" operation="not_defined"/>
			<expression id="e2" attribute="role" operation="ne" value="pass"/></rule></rsc_location>`))
	c.runsOn("vip", "b")
	time.Sleep(time.Second)
	return c
}

// check acts as the agent does. The former primary b takes a second to fail.
func (c *followed) check(op resources.Op) {
	if op.Agent.Provider != "systole" || op.IsProbe() {
		return
	}
	daemon, _ := c.daemons.Load(op.Node)
	value := "fail"
	switch {
	case op.Action == resources.ActionStop:
		value = ""
	case op.Node == c.primary.Load():
		value = "pass"
	case op.Node == "b":
		time.Sleep(time.Second)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second/2)
	defer cancel()
	if daemon != nil {
		_ = daemon.(*Node).SetAttribute(ctx, "role", value, 0) // no operation fails because of it
	}
}

func (c *followed) cutAll(span time.Duration) {
	c.cutFor(span, c.nodes["a"], c.nodes["b"], c.nodes["c"])
}

func (c *followed) killAll(span time.Duration) {
	c.daemons.Clear()
	for _, n := range c.nodes {
		n.kill()
	}
	time.Sleep(span)
	for name, n := range c.nodes {
		n.daemon(nil)
		c.daemons.Store(name, n.Node)
	}
}

func TestOutdatedCheckResultStartsNothing(t *testing.T) {
	for name, with := range map[string]struct {
		agent  string
		outage func(*followed, time.Duration)
		span   time.Duration
	}{
		"short cut":     {"check", (*followed).cutAll, rideOut / 2},
		"long cut":      {"check", (*followed).cutAll, 2 * rideOut},
		"short death":   {"check", (*followed).killAll, rideOut / 2},
		"long death":    {"check", (*followed).killAll, 2 * rideOut},
		"script, short": {"script", (*followed).cutAll, rideOut / 2},
		"track, death":  {"track", (*followed).killAll, 2 * rideOut},
		"vrrp, long":    {"vrrp", (*followed).cutAll, 2 * rideOut},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := follow(t, with.agent)
				c.primary.Store("c")
				with.outage(c, with.span)
				c.runsOn("vip", "c")
				if starts := c.world.count("start vip b"); starts != 1 {
					t.Errorf("the address has started %d times on the former primary, want only the first", starts)
				}
			})
		})
	}
}

func TestCheckResultReturnsAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := follow(t, "check")
		c.killAll(rideOut / 2)
		c.until("the address is back", func() bool { return c.world.count("start vip b") == 2 })
		earlier := c.world.count("stop vip b") // none, if the guard removed the address before the deputy looked
		time.Sleep(2 * rideOut)
		role := command.RecordOf(c.dc().CIB(), "b").Attribute("role")
		if stops := c.world.count("stop vip b") - earlier; stops != 0 || role != "pass" {
			t.Errorf("the address has stopped %d times since, and the attribute is %q; want no stop, and pass", stops, role)
		}
	})
}
