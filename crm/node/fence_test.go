package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/transport"
	"systole/crm/control/pair"
	"systole/integration/sim/fabric"
	"systole/resources"
)

// One of two nodes must be fenced, and it runs the resource with the higher priority.
func TestPriorityFencingDelay(t *testing.T) {
	for _, delay := range []time.Duration{0, 15 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := grow(t, 2, 1, "priority-fencing-delay", delay.String())
			c.until("both are in", func() bool { return c.settled() && c.nodes["b"].LeaseRemaining() > 0 })
			dc := c.dc()
			n := c.others(dc)[0]
			c.ban("r1", dc.name)
			dc.change(t, api.CIBOperation{Op: api.OpModify, Section: "resources",
				XML: `<primitive id="r1"><meta_attributes id="r1-a"><nvpair id="r1-p" name="priority" value="10"/></meta_attributes></primitive>`})
			c.until("r1 is not on the DC", func() bool { return c.settled() && c.holder("r1") == n })
			c.world.change(func() { c.world.failOn["stop r1 "+n.name] = resources.ErrGeneric })
			c.ban("r1", n.name)
			if took := c.until("the node is fenced", func() bool { return c.world.count("fence "+n.name) > 0 }); took < delay || took > delay+time.Second {
				t.Errorf("priority-fencing-delay=%v: fenced after %v", delay, took)
			}
		})
	}
}

// If the last successful fencing is recent enough for the caller, the machine is not switched off again.
func TestFenceTolerance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		n := c.holder("r1")
		n.kernel.timer.Stop()
		n.kill()
		c.until("fenced", func() bool { return c.world.count("fence "+n.name) == 1 && c.settled() })
		b := c.dc().Node.backend()
		for _, q := range []struct {
			what      string
			action    string
			tolerance time.Duration
			fencings  int
		}{
			{"recent success", "reboot", time.Minute, 1},
			{"another action", "off", time.Minute, 2},
			{"no tolerance", "reboot", 0, 3},
		} {
			e, err := b.Fence(t.Context(), api.FenceRequest{Target: n.name, Action: q.action, Tolerance: api.FromDuration(q.tolerance)})
			if err != nil || e.State != "success" || e.Action != q.action {
				t.Errorf("%s: %+v, %v", q.what, e, err)
			}
			if got := c.world.count("fence " + n.name); got != q.fencings {
				t.Errorf("%s: fenced %d times in all, want %d", q.what, got, q.fencings)
			}
		}
		time.Sleep(2 * time.Minute)
		if _, err := b.Fence(t.Context(), api.FenceRequest{Target: n.name, Tolerance: api.FromDuration(time.Minute)}); err != nil {
			t.Error(err)
		}
		if got := c.world.count("fence " + n.name); got != 4 {
			t.Errorf("a success too old will not do: fenced %d times, want 4", got)
		}
	})
}

// A DC that has a lease but hears nobody must not fence the other nodes: a majority of them is alive.
func TestDCThatHearsNobodyFencesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 5, 1)
		fenced := func() (n int) {
			for name := range c.nodes {
				n += c.world.count("fence " + name)
			}
			return n
		}
		// The last beats do not all come at the same moment: the first that are missed are a minority.
		c.net.SetFaults(fabric.Faults{Jitter: halfSecond().Beat})
		c.until("settled", c.settled)
		time.Sleep(time.Second)
		c.net.SetFaults(fabric.Faults{NoUDP: true})
		time.Sleep(30 * time.Second)
		if n := fenced(); n != 0 {
			t.Errorf("%d nodes fenced by a DC that hears nobody", n)
		}
		c.net.SetFaults(fabric.Faults{})
		c.until("settled again", func() bool { return c.settled() && len(c.world.where("r1")) == 1 })
		if n := fenced(); n != 0 {
			t.Errorf("%d nodes fenced although all are heard again", n)
		}
	})
}

// The machine is fast and its power switch slow: it is in again seconds before the switch
// says that it was off. It is online then, and stays it.
func TestBackBeforeTheDeviceAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		n := c.holder("r1")
		c.world.device = func(target string) {
			c.nodes[target].powerOff()
			c.net.HealAll()
			time.Sleep(500 * time.Millisecond)
			c.nodes[target].start(nil)
			time.Sleep(3 * time.Second)
		}
		c.net.Isolate(n.addr())
		c.until("r1 runs on one node", func() bool {
			return c.world.count("fence "+n.name) == 1 && len(c.world.where("r1")) == 1 && c.settled()
		})
		time.Sleep(10 * time.Second)
		c.until("settled", c.settled)
		if s := command.RecordOf(c.dc().CIB(), n.name).Promise; command.RecordOf(c.dc().CIB(), n.name).Gone() || s.Policy != lease.PolicyStop || n.LeaseRemaining() == 0 {
			t.Errorf("%s is not online again\n%s", n.name, c.dump())
		}
		if fenced := c.world.count("fence " + n.name); fenced != 1 {
			t.Errorf("fenced %d times", fenced)
		}
		c.neverTwice()
	})
}

// A datagram that was sent before the fencing arrives late: it does not count as a sign of life.
func TestLateBeatOfAFencedRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		n := c.holder("r1")
		_, term := n.permit.DC()
		late := lease.Encode(lease.Beat{Node: n.name, Incarnation: n.incarnation, Seq: 1 << 40, Term: term, Record: command.RecordOf(n.CIB(), n.name).Promise})
		n.powerOff()
		c.until("fenced", func() bool { return c.world.count("fence "+n.name) == 1 })
		var other *testNode
		for _, o := range c.nodes {
			if o != n && o != c.dc() {
				other = o
			}
		}
		c.until("settled elsewhere", func() bool {
			if err := other.fabric.Send(c.dc().name, transport.ChannelBeat, late); err != nil {
				t.Fatal(err)
			}
			if !command.RecordOf(c.dc().CIB(), n.name).Gone() && len(c.world.where("r1")) > 0 {
				t.Fatal("the dead node is back in the cluster")
			}
			return len(c.world.where("r1")) == 1 && c.settled()
		})
		for end := time.Now().Add(3 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			if err := other.fabric.Send(c.dc().name, transport.ChannelBeat, late); err != nil {
				t.Fatal(err)
			}
			if !command.RecordOf(c.dc().CIB(), n.name).Gone() {
				t.Fatal("the dead node is back in the cluster")
			}
		}
		n.start(nil)
		c.until("the node itself is back", func() bool { return n.LeaseRemaining() > 0 && c.settled() })
		if got := c.world.count("fence " + n.name); got != 1 {
			t.Errorf("fenced %d times", got)
		}
	})
}

// The parameters of a device depend on the node. Only those of the node where it is started are known to be right.
func TestDeviceFencesAsItIsMonitored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.allIn()
		dc := c.dc()
		holder, target := c.others(dc)[0].name, c.others(dc)[1].name
		dc.change(t, api.CIBOperation{Op: api.OpModify, Section: "resources", XML: `<primitive id="power"><instance_attributes id="p">` +
			`<rule id="p-r" score="0"><expression id="p-e" attribute="#uname" operation="eq" value="` + holder + `"/></rule>` +
			`<nvpair id="p-m" name="pcmk_host_map" value="` + target + `:7"/></instance_attributes></primitive>`})
		c.ban("power", target)
		dc.change(t, api.CIBOperation{Op: api.OpCreate, Section: "constraints", XML: `<rsc_location id="l" rsc="power" node="` + holder + `" score="INFINITY"/>`})
		c.until("the device has moved", func() bool {
			return c.settled() && command.RecordOf(dc.CIB(), holder).History("power").Last().Running()
		})
		if e, err := dc.Node.backend().Fence(t.Context(), api.FenceRequest{Target: target}); err != nil || e.Delegate != holder {
			t.Errorf("fenced by %q, want %s: %v", e.Delegate, holder, err)
		}
	})
}

// A BMC that has lost power lets each operation on its device run into the timeout. A failover takes several plans, which must not wait for that.
func TestPlansDoNotWaitForAFenceDevice(t *testing.T) {
	for _, answers := range []time.Duration{5 * time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			c := grow(t, 3, 0)
			c.until("all is done", c.settled)
			c.world.change(func() {
				c.world.during = func(op resources.Op) {
					if op.Resource == "bmc" && !op.IsProbe() && op.Action != resources.ActionStop && answers < time.Hour {
						time.Sleep(answers)
					}
				}
				if answers == time.Hour {
					c.world.hang = "start bmc a"
				}
			})
			c.configure("constraints", `<rsc_location id="bmc-a" rsc-pattern="bmc" node="a" score="INFINITY"/>`)
			c.configure("resources", `<primitive id="bmc" class="stonith" type="fence_toy"><operations><op id="bmc-m" name="monitor" interval="1h"/></operations></primitive>`)
			for _, id := range []string{"db", "web", "mail"} {
				time.Sleep(100 * time.Millisecond)
				c.configure("resources", watchedAs(id, "Slow"))
				if took := c.until(id+" runs", func() bool { return len(c.world.where(id)) == 1 }); took > 1500*time.Millisecond {
					t.Errorf("%s was started after %v", id, took)
				}
			}
			time.Sleep(90 * time.Second)
			if on := c.world.where("bmc"); len(on) != 1 || on[0] == "a" != (answers < time.Hour) || !c.settled() || c.world.count("start bmc a") > 4 {
				t.Errorf("the device is on %v, settled: %v, calls: %v", on, c.settled(), c.world.calls)
			}
		})
	}
}

// The peer falls silent because it is being fenced on request, and the survivor of the pair then fences it for its silence.
func TestRequestedFencingKeepsItsCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := couple(t)
		c.world.mute.Store(true)
		yes := "true"
		if err := a.Backend().UpdateAttr(t.Context(), api.AttrUpdate{Node: "b", Name: "terminate", Value: &yes}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		b.powerOff()
		a.reaches(pair.Waiting)
		c.world.mute.Store(false)
		cause := func() string { return command.RecordOf(a.CIB(), "b").Fenced.Cause }
		c.until("b is fenced", func() bool { return cause() != "" })
		if got := cause(); got != "an administrator asked for it" {
			t.Errorf("b was fenced because %q", got)
		}
	})
}
