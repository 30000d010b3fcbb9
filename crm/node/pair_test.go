package node

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/service/cluster"
	"systole/integration/sim/fabric"
	"systole/resources"
)

// naming has the names of the machines that a test calls a and b. Names break ties, so a test could pass by its names alone.
type naming struct{ a, b string }

// bothWays runs a test in virtual time, and again with the names swapped.
func bothWays(t *testing.T, test func(*testing.T, naming)) {
	for _, names := range []naming{{"a", "b"}, {"b", "a"}} {
		t.Run(names.a+names.b, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, names) })
		})
	}
}

func couple(t *testing.T, options ...string) (c *testCluster, a, b *testNode) {
	t.Helper()
	return naming{"a", "b"}.couple(t, options...)
}

// couple starts a pair with an address, vip, and a database, db, both on a. It returns when the two are together.
func (names naming) couple(t *testing.T, options ...string) (c *testCluster, a, b *testNode) {
	t.Helper()
	c = growNamed(t, []string{names.a, names.b}, 0, options)
	a, b = c.nodes[names.a], c.nodes[names.b]
	c.together()
	c.configure("constraints", `<rsc_location id="vip-a" rsc-pattern="vip|db" node="`+a.name+`" score="1"/>`)
	c.configure("resources", watchedAs("vip", "IPaddr2"))
	c.configure("resources", watchedAs("db", "Slow"))
	c.runsOn("vip", a.name)
	c.runsOn("db", a.name)
	time.Sleep(time.Second)
	return c, a, b
}

func watchedAs(id, agent string) string {
	return `<primitive id="` + id + `" class="ocf" provider="test" type="` + agent + `"><instance_attributes id="` + id + `-i"><nvpair id="` + id + `-ip" name="ip" value="` + id +
		`"/></instance_attributes><operations><op id="` + id + `-m" name="monitor" interval="1s"/><op id="` + id + `-s" name="stop" interval="0" timeout="2s"/></operations></primitive>`
}

func (n *testNode) create(section, xml string) error {
	ctx := api.WithPeer(n.c.t.Context(), api.Peer{User: "root"})
	r, err := n.Backend().Propose(ctx, api.Proposal{Operations: []api.CIBOperation{{Op: "create", Section: section, XML: xml}}})
	if err == nil && r.Code != 0 {
		err = errors.New(r.Message)
	}
	return err
}

func (c *testCluster) configure(section, xml string) {
	c.t.Helper()
	if err := c.dc().create(section, xml); err != nil {
		c.t.Fatal(err)
	}
}

// leaveNote makes a change that knows finds.
func (n *testNode) leaveNote(name string) error {
	return n.create("crm_config", `<cluster_property_set id="`+name+`"/>`)
}

func (n *testNode) knows(name string) bool { return n.CIB().Section("crm_config").Find(name) != nil }

func (n *testNode) reaches(s pair.State) {
	n.c.t.Helper()
	n.c.until(n.name+" is "+s.String(), func() bool { return n.mode().Report.State == s })
}

func (c *testCluster) together() {
	c.t.Helper()
	c.until("the two are together", func() bool {
		return c.nodes["a"].mode().Report.State == pair.Together && c.nodes["b"].mode().Report.State == pair.Together && c.settled() && !c.dc().Store().DC().Apart
	})
}

// sever cuts the link between the two; the addresses' network stays.
func (c *testCluster) sever() { c.net.Isolate("b:1") }

// switches makes the fence device cut the power.
func (c *testCluster) switches() {
	c.world.device = func(target string) { c.nodes[target].powerOff() }
}

func (c *testCluster) stays(rsc string, nodes ...string) {
	c.t.Helper()
	for range 3000 {
		if got := c.world.where(rsc); !slices.Equal(got, nodes) {
			c.t.Fatalf("%s is on %v, want %v\n%s", rsc, got, nodes, c.dump())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (n *testNode) confirm(peer string) error {
	return n.Backend().ConfirmFence(api.WithPeer(n.c.t.Context(), api.Peer{User: "root"}), peer)
}

// confirmUnplugged confirms a peer that may be running, at a moment at which this node cannot hear its addresses.
func (n *testNode) confirmUnplugged(peer string) error {
	n.unplugged.Store(true)
	defer n.unplugged.Store(false)
	return n.confirm(peer)
}

const addressOfA = "192.0.2.11"

func takeover(reach string, more ...string) []string {
	return append([]string{"stonith-enabled", "false", "two-node-takeover", reach}, more...)
}

// takesAll are the options with which a machine that reaches the tie-breaker takes data without proof.
var takesAll = takeover("everything", "two-node-tiebreaker", "192.0.2.1")

func TestPairSurvivesEachPowerCut(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		for _, turn := range [][2]*testNode{{a, b}, {b, a}} {
			dead, left := turn[0], turn[1]
			dead.powerOff()
			c.runsOn("db", left.name)
			c.runsOn("vip", left.name)
			if c.world.count("fence "+dead.name) != 1 {
				t.Errorf("calls: %v", c.world.calls)
			}
			if err := left.leaveNote("by-" + left.name); err != nil {
				t.Fatal(err)
			}
			dead.start(nil)
			c.together()
			if !dead.knows("by-" + left.name) {
				t.Error("the survivor's change is lost")
			}
		}
		c.neverTwice()
	})
}

// A machine that is alone greets its returning peer before raft has told that one its term, which is far ahead.
func TestSurvivorLeadsAboveEveryTermThatItHasAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := couple(t)
		a.powerOff()
		b.permit.Hello(lease.Hello{DC: a.name, Term: 1 << 30})
		b.reaches(pair.Alone)
		c.runsOn("db", b.name)
	})
}

func TestPairLeavesInGoodOrder(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, noFencing...)
		for _, turn := range [][2]*testNode{{b, a}, {a, b}, {b, a}} {
			gone, left := turn[0], turn[1]
			if err := gone.Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			gone.powerOff()
			c.runsOn("db", left.name)
			c.stays("vip", left.name)
			if err := left.leaveNote("after-" + time.Now().Format("150405")); err != nil {
				t.Fatal(err)
			}
			gone.start(nil)
			c.together()
		}
		c.neverTwice()
	})
}

// A DC that resigned before it had handed over would leave nobody to renew its lease, while the peer waits for its promise to run out.
func TestPairDCLeavesWithoutAPause(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, noFencing...)
		if c.dc() == b {
			b.handOver(t.Context())
			c.until("a is DC", func() bool { return c.dc() == a && c.settled() })
		}
		left := make(chan error, 1)
		go func() { left <- a.Leave(t.Context()) }()
		// How long Leave takes says nothing: after the move, it waits for Raft's next heartbeat once or twice.
		var pause time.Duration
		sampledAt := time.Now()
		c.until("a has left, and b is DC", func() bool {
			if c.dc() == nil || len(c.world.where("vip")) == 0 {
				pause += time.Since(sampledAt)
			}
			sampledAt = time.Now()
			return len(left) > 0 && c.dc() == b
		})
		if err := <-left; err != nil {
			t.Fatal(err)
		}
		c.runsOn("vip", b.name)
		if pause > a.Node.timing.DetectWithin/4 {
			t.Errorf("the pair was without a DC or without its address for %v", pause)
		}
	})
}

func TestPairCutIsWonByTheActiveMachine(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.switches()
		c.sever()
		c.stays("db", a.name)
		a.reaches(pair.Alone)
		b.start(nil)
		c.sever()
		c.stays("db", a.name)
		if c.world.count("fence "+b.name) != 1 || c.world.count("fence "+a.name) != 0 {
			t.Errorf("calls: %v", c.world.calls)
		}
		c.net.HealAll()
		c.together()
	})
}

func TestPairWaitsWithoutProof(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, noFencing...)
		c.sever()
		c.stays("vip", a.name)
		if err := a.leaveNote("x"); err == nil || !strings.Contains(err.Error(), "stonith_admin --confirm "+b.name) {
			t.Errorf("a change while waiting: %v", err)
		}
		c.world.change(func() { delete(c.world.active["db"], a.name) })
		c.runsOn("db", a.name)
		c.stays("db", a.name)
		c.net.HealAll()
		c.together()
		c.stays("db", a.name)
		if got := c.world.count("start db " + a.name); got != 2 {
			t.Errorf("db was started %d times", got)
		}

		if err := b.confirm(a.name); err == nil {
			t.Error("a machine that answers was confirmed to be off")
		}
		a.powerOff()
		c.stays("db")
		if err := b.confirm(b.name); err == nil || !strings.HasSuffix(err.Error(), "then confirm "+a.name) {
			t.Errorf("the survivor confirms itself: %v", err)
		}
		if err := b.confirm(a.name); err != nil {
			t.Fatal(err)
		}
		c.runsOn("db", b.name)
		c.neverTwice()
	})
}

func TestPairDoesNotRunOnAnOldLog(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.configure("configuration", `<alerts><alert id="mail" path="/bin/mail"/></alerts>`)
		a.powerOff()
		c.runsOn("db", b.name)
		if err := b.leaveNote("later"); err != nil {
			t.Fatal(err)
		}
		b.powerOff()
		a.start(nil)
		c.stays("db")
		if c.world.count("fence "+b.name) != 0 {
			t.Error("a machine that has just booted has fenced its peer")
		}
		if s, err := a.Backend().Status(t.Context()); err != nil || len(s.Nodes) != 2 || s.Pair.State != "waiting" {
			t.Errorf("its status is %+v, %v", s, err)
		}
		var reported string
		if c.world.change(func() { reported = strings.Join(c.world.alerts, "\n") }); !strings.Contains(reported, "has not synchronized with "+b.name+" since booting") {
			t.Errorf("it has told nobody that it waits:\n%s", reported)
		}
		a.powerOff()
		b.start(nil)
		c.runsOn("db", b.name)
		a.start(nil)
		c.together()
		if !a.knows("later") {
			t.Error("the later change is lost")
		}
	})
}

func TestPairTakesAddresses(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("addresses")...)
		c.sever()
		c.stays("vip", a.name)
		c.net.HealAll()
		c.together()

		a.powerOff()
		if took := c.until("vip on b", func() bool { return len(c.world.where("vip")) == 1 }); took > halfSecond().DetectWithin+50*time.Millisecond {
			t.Errorf("the address was away for %v", took)
		}
		c.stays("db")
		if r, _ := b.Pair(); r.Shown() != "alone without proof" {
			t.Errorf("b is %s", r.Shown())
		}
		a.start(nil)
		c.stays("vip", b.name)
		c.together()
		c.runsOn("db", a.name)
		c.neverTwice()

		b.kill() // only the daemon
		c.runsOn("vip", a.name)
		c.neverTwice()
	})
}

func TestPairBootsAloneWithAddresses(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("addresses")...)
		a.powerOff()
		b.powerOff()
		b.start(nil)
		c.runsOn("vip", b.name)
		c.stays("db")
		a.start(nil)
		c.together()
		c.runsOn("db", a.name)
		c.neverTwice()
	})
}

func TestPairMeetsAgain(t *testing.T) {
	for _, heals := range []string{"both networks", "only the clients' network"} {
		bothWays(t, func(t *testing.T, names naming) {
			c, a, b := names.couple(t, takeover("addresses")...)
			b.unplugged.Store(true)
			c.sever()
			c.until("vip on both", func() bool { return len(c.world.where("vip")) == 2 })
			time.Sleep(5 * time.Second)
			b.unplugged.Store(false)
			if heals == "both networks" {
				c.net.HealAll()
			}
			if took := c.until("vip on one", func() bool { return len(c.world.where("vip")) == 1 }); took > 2*halfSecond().DetectWithin {
				t.Errorf("%s: two have answered for %v", heals, took)
			}
			enforcer := a // the heavier one
			if heals != "both networks" {
				enforcer = c.nodes["a"] // they cannot compare weights
				// Only an announcement after the conflict is sure to bring all clients back.
				earlier := enforcer.announced.Load()
				c.until("an announcement", func() bool { return enforcer.announced.Load() > earlier })
			}
			c.stays("vip", enforcer.name)
			c.net.HealAll()
			c.together()
			c.stays("vip", enforcer.name)
			if enforcer.announced.Load() == 0 || c.world.count("start db "+a.name) != 1 {
				t.Errorf("%s: %d announcements, calls %v", heals, enforcer.announced.Load(), c.world.calls)
			}
		})
	}
}

// A machine whose cable is back may reach the tie-breaker a moment before it hears its peer.
func TestPairTakesNothingWhenItsCableIsBack(t *testing.T) {
	for _, lag := range []time.Duration{0, 150 * time.Millisecond, 400 * time.Millisecond, 750 * time.Millisecond} {
		for _, addresses := range []bool{true, false} {
			bothWays(t, func(t *testing.T, names naming) {
				c, a, b := names.couple(t, takesAll...)
				if !addresses {
					c.configure("constraints", `<rsc_location id="no-vip" rsc="vip"><rule id="no-vip-r" score="-INFINITY"><expression id="no-vip-e" attribute="#uname" operation="defined"/></rule></rsc_location>`)
					c.stays("db", a.name)
				}
				c.unplug(a, b)
				time.Sleep(lag)
				a.unplugged.Store(false)
				time.Sleep(time.Second) // until ARP is asked again
				c.net.HealAll()
				c.together()
				c.stays("db", b.name)
				c.neverTwice()
			})
		}
	}
}

// unplug pulls the cable of the active machine, and returns when the other has taken the database.
func (c *testCluster) unplug(active, other *testNode) {
	active.unplugged.Store(true)
	c.sever()
	c.until("db on "+other.name, func() bool { return slices.Equal(c.world.where("db"), []string{other.name}) })
	c.world.change(func() { c.world.twice = nil }) // nobody could reach the first address
}

// The log does not know yet what a machine has taken on its branch. If its peer went on alone now, it would start that a second time.
func TestPairLeavesRightAfterAMeeting(t *testing.T) {
	for _, moment := range []pair.State{pair.Meeting, pair.Together} {
		for _, jitter := range []time.Duration{0, 7 * time.Millisecond} {
			t.Run(fmt.Sprint(moment, jitter), func(t *testing.T) {
				bothWays(t, func(t *testing.T, names naming) {
					c, a, b := names.couple(t, takesAll...)
					c.unplug(a, b)
					a.unplugged.Store(false)
					c.net.SetFaults(fabric.Faults{Delay: 2 * time.Millisecond, Jitter: jitter})
					c.net.HealAll()
					b.reaches(moment)
					if err := b.Leave(t.Context()); err != nil {
						t.Fatal(err)
					}
					b.powerOff()
					c.runsOn("db", a.name)
					c.runsOn("vip", a.name)
					a.reaches(pair.Alone)
					c.neverTwice()
				})
			})
		}
	}
}

func TestPairTieBreaker(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takesAll...)
		a.unplugged.Store(true)
		c.sever()
		c.until("all on b", func() bool { return slices.Equal(c.world.where("db"), []string{b.name}) })
		c.stays("vip", b.name)
		if slices.Contains(c.world.twice, "start db "+b.name) {
			t.Error("the database has run twice")
		}
		a.unplugged.Store(false)
		c.net.HealAll()
		c.together()
		c.stays("db", b.name)
	})
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, "two-node-tiebreaker", "192.0.2.1")
		c.switches()
		a.unplugged.Store(true)
		c.sever()
		if took := c.until("db on b", func() bool { return slices.Equal(c.world.where("db"), []string{b.name}) }); took > time.Second {
			t.Errorf("the takeover took %v", took)
		}
		c.neverTwice()
	})
}

// A mistyped tie-breaker turns failover off. The administrator must hear of that before the failure, and be shown a way out after it.
func TestPairWarnsOfATieBreakerThatDoesNotAnswer(t *testing.T) {
	for _, wayOut := range []string{"confirm", "reboot"} {
		bothWays(t, func(t *testing.T, names naming) {
			c, a, b := names.couple(t, "two-node-tiebreaker", "192.0.2.1")
			c.switches()
			warned := func() bool {
				time.Sleep(100 * time.Millisecond) // the question is expensive
				all, _ := a.Backend().Problems(t.Context())
				return slices.ContainsFunc(all, func(p problem.Problem) bool { return p.SeenBy == b.name && strings.Contains(p.Cause, "192.0.2.1") })
			}
			b.unplugged.Store(true)
			for range 40 {
				if warned() {
					t.Fatal("a short silence is reported")
				}
			}
			b.unplugged.Store(false)
			c.stays("db", a.name)

			b.unplugged.Store(true)
			c.until("the warning", warned)
			b.unplugged.Store(false)
			c.until("the end of the warning", func() bool { return !warned() })

			b.unplugged.Store(true)
			c.until("the second warning", warned)
			if r, _ := b.Pair(); strings.Contains(r.Sentence(), "fences it and takes over") {
				t.Errorf("b promises: %s", r.Sentence())
			}
			a.powerOff()
			b.reaches(pair.Isolated)
			if r, _ := b.Pair(); !strings.Contains(r.Sentence(), "192.0.2.1") || !strings.Contains(r.Sentence(), "stonith_admin --"+wayOut+" "+a.name) {
				t.Errorf("b says: %s", r.Sentence())
			}
			var err error
			if wayOut == "confirm" {
				err = b.confirm(a.name)
			} else {
				_, err = b.Backend().Fence(api.WithPeer(t.Context(), api.Peer{User: "root"}), api.FenceRequest{Target: a.name})
			}
			if err != nil {
				t.Fatal(wayOut, err)
			}
			c.runsOn("db", b.name)
		})
	}
}

func TestPairWarnsOfATieBreakerOnOneOfItsMachines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := couple(t, "two-node-tiebreaker", addressOfA)
		warned := func() bool {
			all, _ := b.Backend().Problems(t.Context())
			return slices.ContainsFunc(all, func(p problem.Problem) bool { return strings.Contains(p.Cause, addressOfA+" is an address of node a") })
		}
		c.until("the warning", warned)
		setOption(t, a, "two-node-tiebreaker", "192.0.2.1")
		c.until("the end of the warning", func() bool { return !warned() })
	})
}

func TestPairRestartsItsDaemons(t *testing.T) {
	for _, options := range [][]string{nil, takeover("addresses")} {
		bothWays(t, func(t *testing.T, names naming) {
			c, a, b := names.couple(t, options...)
			for _, n := range []*testNode{a, b, a} {
				if err := n.Restart(t.Context(), 30*time.Second); err != nil {
					t.Fatal(err)
				}
				n.kill()
				time.Sleep(5 * time.Second)
				n.daemon(nil)
				c.stays("vip", a.name)
				c.together()
			}
			if c.world.count("start db "+a.name) != 1 || c.world.count("fence "+a.name)+c.world.count("fence "+b.name) != 0 {
				t.Errorf("calls: %v", c.world.calls)
			}
		})
	}
}

func TestPairAfterAFalseConfirmation(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, noFencing...)
		c.sever()
		time.Sleep(time.Second)
		if err := b.confirm(a.name); err == nil || !strings.Contains(err.Error(), "still answers for the virtual IP") {
			t.Fatalf("while a serves its clients: %v", err)
		}
		if err := b.confirmUnplugged(a.name); err != nil {
			t.Fatal(err)
		}
		c.until("db on both", func() bool { return len(c.world.where("db")) == 2 })
		c.net.HealAll()
		c.runsOn("db", b.name)
		c.together()
		c.stays("db", b.name)

		c.sever()
		for _, turn := range [][2]*testNode{{b, a}, {a, b}} {
			time.Sleep(time.Second)
			if err := errors.Join(turn[0].confirmUnplugged(turn[1].name), turn[0].leaveNote("by-"+turn[0].name)); err != nil {
				t.Fatal(err)
			}
		}
		c.net.HealAll()
		b.reaches(pair.Overruled)
		time.Sleep(time.Second)
		b.kill()
		b.daemon(nil)
		if err := a.Host().Admit(t.Context(), cluster.Entrant{Name: b.name, Addr: b.addr(), RaftID: b.Store().ID()}); err != nil {
			t.Fatal(err)
		}
		c.together()
		c.stays("db", a.name)
		if !b.knows("by-"+a.name) || b.knows("by-"+b.name) {
			t.Error("b does not have the configuration of a")
		}
	})
}

// A machine whose disk hangs could not go on alone, so it must not shoot the one that can.
func TestPairWithAHungDisk(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.world.device = func(target string) { a.disk.Hang(false); c.nodes[target].powerOff() }
		a.disk.Fill(true) // the writes that hang fail in the end
		a.disk.Hang(true)
		defer a.disk.Hang(false)
		c.sever()
		c.runsOn("db", b.name)
		if c.world.count("fence "+b.name) != 0 {
			t.Errorf("calls: %v", c.world.calls)
		}
	})
}

// The branch refuses all entries then. Virtual time stands still if the DC tries again without a pause.
func TestPairWaitsWithAFullDisk(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("addresses")...)
		a.powerOff()
		b.powerOff()
		b.start(nil)
		time.Sleep(2900 * time.Millisecond) // it is about to serve alone
		b.disk.Fill(true)
		time.Sleep(5 * time.Second)
		b.disk.Fill(false)
		c.runsOn("vip", b.name)
	})
}

// A machine that is alone does not ask the network. So the other one must give way, even if its name is the lower one.
func TestPairYieldsToAMachineThatIsAlone(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("addresses")...)
		a.powerOff()
		time.Sleep(time.Second)
		if err := b.confirm(a.name); err != nil {
			t.Fatal(err)
		}
		a.unplugged.Store(true)
		c.sever()
		a.start(nil)
		c.until("vip on both", func() bool { return len(c.world.where("vip")) == 2 })
		a.unplugged.Store(false)
		if took := c.until("vip on one", func() bool { return len(c.world.where("vip")) == 1 }); took > 7*halfSecond().DetectWithin {
			t.Errorf("two have answered for %v", took)
		}
		c.stays("vip", b.name)
	})
}

// A machine that resigns before its peer is armed may be elected afterwards.
func TestPairHasOneDCWhileOneResigns(t *testing.T) {
	for _, gone := range []string{"a", "b"} {
		synctest.Test(t, func(t *testing.T) {
			c, a, b := couple(t)
			a.powerOff()
			b.powerOff()
			a.start(nil)
			b.start(nil)
			go c.nodes[gone].pairLoop.Resign(t.Context())
			leads := func(n *testNode) bool { return n.store.LeaseEnd(n.store.DC().Term) > n.clock() }
			c.until("one is alone", func() bool { return a.store.OnlyVoter() && leads(a) || b.store.OnlyVoter() && leads(b) })
			if leads(a) && leads(b) {
				t.Errorf("%s has resigned, and both have a DC lease", gone)
			}
		})
	}
}

func TestPairMeetsAfterARestartOnABranch(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("addresses")...)
		b.unplugged.Store(true)
		c.sever()
		c.until("vip on both", func() bool { return len(c.world.where("vip")) == 2 })
		for _, n := range []*testNode{a, b} {
			if err := n.Restart(t.Context(), 30*time.Second); err != nil {
				t.Fatal(err)
			}
			n.kill()
		}
		c.net.HealAll()
		a.state.slow = 100 * time.Millisecond // until then it does not know what it runs, and must not say "nothing"
		a.daemon(nil)
		b.daemon(nil)
		c.stays("db", a.name)
		c.together()
		if got := c.world.where("vip"); !slices.Equal(got, []string{a.name}) || c.world.count("stop vip "+a.name) != 0 {
			t.Errorf("vip is on %v, calls %v", got, c.world.calls)
		}
	})
}

// They can still meet by TCP. If that counted as contact, they would part and meet for ever, and nobody would fence.
func TestPairWithoutUDPFromOne(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.switches()
		c.net.Impair(a.addr(), fabric.NoDatagramsOut)
		c.until("one is alone", func() bool { return a.store.OnlyVoter() || b.store.OnlyVoter() })
	})
}

func TestPairGoesOnAlthoughTheLogCallsItLost(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("addresses")...)
		c.net.SetFaults(fabric.Faults{Delay: time.Millisecond}) // the DC's correction does not arrive any more
		lost := command.NodeUpdate{Node: b.name, NodeID: "2", Standing: command.Standing{Expected: true, Unproven: true}}
		if _, err := a.store.Propose(t.Context(), lost.Entries(a.gateway.entry(""))[0]); err != nil {
			t.Fatal(err)
		}
		c.sever()
		a.powerOff()
		c.runsOn("vip", b.name)
		if err := b.confirm(a.name); err != nil {
			t.Fatal(err)
		}
		c.runsOn("db", b.name)
	})
}

func TestPairChangesDetectWithin(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		for _, n := range []*testNode{b, a} {
			n.timing, _ = lease.Derive(20 * time.Second)
			if err := n.Restart(t.Context(), 30*time.Second); err != nil {
				t.Fatal(err)
			}
			n.kill()
			n.daemon(nil)
			c.stays("db", a.name)
			c.together()
		}
		if c.world.count("fence "+a.name)+c.world.count("fence "+b.name) != 0 {
			t.Errorf("calls: %v", c.world.calls)
		}
	})
}

func TestPairWithABrokenDisk(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.switches()
		a.disk.Fill(true)
		if b.leaveNote("x") == nil {
			t.Fatal("a change was acknowledged that only one disk has")
		}
		c.runsOn("db", b.name)
		c.neverTwice()
	})
}

// While the two wait, each repairs its own instance of a clone and its own group, although that depends on a resource of the peer.
func TestPairRepairsInPlace(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, noFencing...)
		c.configure("resources", `<group id="g">`+watchedAs("g1", "Slow")+watchedAs("g2", "Slow")+`</group>`)
		c.configure("resources", `<clone id="everywhere"><meta_attributes id="e-m"><nvpair id="e-n" name="notify" value="true"/></meta_attributes>`+watchedAs("each", "Slow")+`</clone>`)
		c.configure("constraints", `<rsc_order id="db-g" first="db" then="g"/>`)
		c.until("all run", func() bool { return len(c.world.where("g2")) == 1 && c.settled() })
		if got := c.world.where("g1"); got[0] != b.name {
			t.Fatalf("the group is on %v, with what it depends on", got)
		}
		c.sever()
		a.reaches(pair.Waiting)
		b.reaches(pair.Waiting)
		c.stays("g2", b.name)
		c.world.change(func() { clear(c.world.active["each:0"]); clear(c.world.active["each:1"]); clear(c.world.active["g1"]) })
		c.until("all run again", func() bool {
			return len(c.world.where("each:0"))+len(c.world.where("each:1")) == 2 && c.world.count("start g2 "+b.name) == 2 && len(c.world.where("g2")) == 1
		})
		c.net.HealAll()
		c.together()
		c.stays("g1", b.name)
		if c.world.count("start g1 "+b.name) != 2 || c.world.count("start db "+a.name) != 1 {
			t.Errorf("calls: %v", c.world.calls)
		}
	})
}

// A resource that is between two machines when they part is started by neither.
func TestPairPartsDuringAMove(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, _, b := names.couple(t, noFencing...)
		c.world.change(func() { c.world.slow = time.Second })
		c.configure("constraints", `<rsc_location id="to-b" rsc="db" node="`+b.name+`" score="1000"/>`)
		time.Sleep(900 * time.Millisecond)
		c.sever()
		time.Sleep(5 * time.Second)
		if got := c.world.where("db"); slices.Contains(got, b.name) {
			t.Errorf("db is on %v", got)
		}
		c.net.HealAll()
		c.runsOn("db", b.name)
		c.neverTwice()
	})
}

func TestPairWhileTheDeviceFails(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.world.change(func() { c.world.failOn["fence "+a.name] = resources.ErrGeneric })
		a.powerOff()
		c.stays("db")
		if r, _ := b.Pair(); !strings.Contains(r.Sentence(), "stonith_admin --confirm "+a.name) || r.FenceError == "" {
			t.Errorf("b says: %s", r.Sentence())
		}
		c.world.change(func() { clear(c.world.failOn) })
		c.runsOn("db", b.name)
	})
}

func TestPairInMaintenanceFencesNobody(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.configure("crm_config", `<cluster_property_set id="m"><nvpair id="m-m" name="maintenance-mode" value="true"/></cluster_property_set>`)
		time.Sleep(time.Second)
		c.sever()
		c.stays("db", a.name)
		if c.world.count("fence "+a.name)+c.world.count("fence "+b.name) > 0 {
			t.Errorf("calls: %v", c.world.calls)
		}
	})
}

// Both machines could cut each other off from a disk, and both would live on.
func TestPairTakesNoStorageFencingForProof(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, _ := names.couple(t)
		ctx := api.WithPeer(t.Context(), api.Peer{User: "root"})
		provides := `<primitive id="power"><meta_attributes id="p-m"><nvpair id="p-p" name="provides" value="unfencing"/></meta_attributes></primitive>`
		if r, err := a.Backend().Propose(ctx, api.Proposal{Operations: []api.CIBOperation{{Op: "modify", Section: "resources", XML: provides}}}); err != nil || r.Code != 0 {
			t.Fatal(r, err)
		}
		time.Sleep(5 * time.Second)
		c.runsOn("db", a.name)
		a.powerOff()
		c.stays("db")
	})
}

// The small requests of a meeting pass, but the log does not.
func TestPairWithAWrongMTU(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.switches()
		c.net.Impair(b.addr(), fabric.SmallPackets)
		large := "x"
		for range 200 { // entries are compressed
			large += rand.Text()
		}
		if a.leaveNote(large) == nil {
			t.Fatal("a large change was committed")
		}
		a.reaches(pair.Alone)
		c.stays("db", a.name)
	})
}

// Whatever a DC plans, the machine itself refuses what it must not do without its peer.
func TestPairRefusesOrdersOutOfScope(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, noFencing...)
		c.sever()
		time.Sleep(time.Second)
		start := resources.Op{Action: resources.ActionStart, Instance: "db", Resource: "db"}
		for _, order := range []struct {
			from, to *testNode
			refused  bool
		}{{a, a, false}, {b, b, true}, {b, a, true}} {
			if got := order.to.intake.refuseOutOfScope(orderMessage{DC: order.from.name, Op: start}); (got != nil) != order.refused {
				t.Errorf("an order from %s to %s: %v", order.from.name, order.to.name, got)
			}
		}
	})
}

// The peer is back before the device has answered. That is no failure of the device, and no proof either.
func TestPairCancelsFencingWhenThePeerIsBack(t *testing.T) {
	for _, tc := range []struct {
		name, why string
		lose      func(c *testCluster, b *testNode)
		reboots   bool
	}{
		{"power cut", " rebooted and came back before the fence device answered", func(_ *testCluster, b *testNode) { b.powerOff() }, true},
		{"cut cable", " responded again before the fence device answered", func(c *testCluster, _ *testNode) { c.sever() }, false},
		{"on request", " rebooted and came back before the fence device answered", func(c *testCluster, b *testNode) {
			dc := c.dc()
			dc.driver.beginFencing(controller.Fence{Target: b.name, Action: "reboot"})
			time.Sleep(100 * time.Millisecond)
			b.powerOff()
		}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, names naming) {
				c, a, b := names.couple(t)
				c.world.mute.Store(true)
				tc.lose(c, b)
				a.reaches(pair.Waiting)
				time.Sleep(7 * time.Second)
				if tc.reboots {
					b.start(nil)
				}
				c.net.HealAll()
				c.together()
				time.Sleep(17 * time.Second) // a device that was asked to reboot a running peer is heard out
				list := a.api.fences.history.List(b.name)
				if len(list) == 0 || list[0].Reason != b.name+tc.why {
					t.Errorf("history: %+v", list)
				}
				for _, e := range list {
					if e.State != "failed" || !e.Cancelled || strings.Contains(e.Reason, "context") {
						t.Errorf("history: %+v", e)
					}
				}
				for _, n := range []*testNode{a, b} {
					story := strings.Join(n.story(t), "\n")
					if !strings.Contains(story, "Fencing of "+b.name+" (reboot) was cancelled: "+b.name+tc.why) || strings.Contains(story, "was fenced") {
						t.Errorf("the events on %s:\n%s", n.name, story)
					}
				}
				c.neverTwice()
			})
		})
	}
}

// The device answers so late that its target has booted and is in the pair again.
func TestPairIgnoresWordOfAnEarlierBoot(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, noFencing...)
		succeeded := b.pairLoop.BeginFencing(a.name, pair.Device)
		a.powerOff()
		time.Sleep(time.Second)
		a.start(nil)
		c.together()
		c.runsOn("db", a.name)
		c.sever()
		succeeded(&command.Fencing{At: time.Now()})
		c.stays("db", a.name)
	})
}

func TestPairTakesNoWatchdogForProof(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		for _, n := range []*testNode{a, b} {
			n.kill()
			n.watchdog = time.Second
			n.daemon(nil)
			time.Sleep(5 * time.Second)
		}
		setOption(t, a, "stonith-watchdog-timeout", "5s")
		noDevice := api.CIBOperation{Op: api.OpDelete, Section: "resources", XML: `<primitive id="power"/>`}
		if r, err := a.Backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{noDevice}}); err != nil || r.Code != 0 {
			t.Fatal(r, err)
		}
		c.together()
		c.runsOn("db", a.name)
		a.powerOff()
		c.stays("db")
		if r, _ := b.Pair(); !strings.Contains(r.Sentence(), "only a device that cuts the power") {
			t.Errorf("b says: %s", r.Sentence())
		}
	})
}

func TestPairWitnessFencesNobody(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		b.kill()
		b.witness = true
		b.daemon(nil)
		time.Sleep(5 * time.Second)
		c.together()
		c.world.change(func() { c.world.failOn["fence "+b.name] = resources.ErrGeneric })
		c.sever()
		c.stays("db", a.name)
	})
}
