package node

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/service/cluster"
	"systole/integration/sim/fabric"
)

// third starts the daemon of a machine c that is no member yet.
func (c *testCluster) third(witness bool) *testNode {
	n := &testNode{c: c, name: "c", disk: store.NewMemory(), witness: witness}
	c.nodes["c"] = n
	n.start(nil)
	synctest.Wait()
	return n
}

func (n *testNode) entrant() cluster.Entrant {
	return cluster.Entrant{Name: n.name, Addr: n.addr(), RaftID: n.Store().ID(), Witness: n.witness}
}

func (n *testNode) askToEnter() error { return n.c.dc().Host().Admit(n.c.t.Context(), n.entrant()) }

func (n *testNode) getsItsVote() {
	n.c.t.Helper()
	if err := n.askToEnter(); err != nil {
		n.c.t.Fatal(err)
	}
	n.c.until("three voters", func() bool { return len(n.Store().Voters()) == 3 })
}

func impaired(d fabric.Defect) func(*testNode) {
	return func(n *testNode) { n.c.net.Impair(n.addr(), d) }
}

func (n *testNode) repair() {
	n.c.net.HealAll()
	n.c.net.Impair(n.addr(), "")
	n.disk.Fill(false)
	n.disk.Hang(false)
	n.powerOff()
	n.start(nil)
}

func TestThirdNodeWaitsUntilItWorks(t *testing.T) {
	for name, story := range map[string]struct {
		spoil func(*testNode)
		says  string
	}{
		"walled":      {impaired(fabric.NothingIn), "TCP and UDP port 1 on c"},
		"no TCP in":   {impaired(fabric.NoStreamsIn), "TCP and UDP port 1 on c"},
		"no TCP out":  {impaired(fabric.NoStreamsOut), "it cannot connect to a"},
		"no UDP in":   {impaired(fabric.NoDatagramsIn), "open UDP port 1 on c"},
		"no UDP out":  {impaired(fabric.NoDatagramsOut), "open UDP port 1 on c"},
		"wrong MTU":   {impaired(fabric.SmallPackets), "MTU"},
		"only the DC": {func(n *testNode) { n.c.net.Cut("b:1", n.addr()) }, "b cannot connect"},
		"hung disk":   {func(n *testNode) { n.disk.Hang(true) }, "disk"},
		"full disk":   {func(n *testNode) { n.disk.Fill(true) }, "disk"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, a, b := couple(t)
				n := c.third(true)
				defer n.disk.Hang(false)
				story.spoil(n)
				if err := n.askToEnter(); err == nil || !strings.Contains(err.Error(), story.says) {
					t.Fatalf("the answer is %v, want %q", err, story.says)
				}
				for _, on := range []*testNode{a, b} {
					s, _ := on.Backend().Status(t.Context())
					if s.Pair == nil || !strings.Contains(strings.Join(s.Warnings, " "), story.says) {
						t.Errorf("on %s: pair %v, warnings %q", on.name, s.Pair, s.Warnings)
					}
				}
				problems, _ := a.Backend().Problems(t.Context())
				blamesBeats := slices.ContainsFunc(problems, func(p problem.Problem) bool { return p.Subject == n.name })
				if blamesBeats || !slices.ContainsFunc(problems, func(p problem.Problem) bool { return strings.Contains(p.Cause, story.says) }) {
					t.Errorf("problems: %+v", problems)
				}
				a.powerOff()
				c.runsOn("db", "b")
				n.repair()
				if err := n.askToEnter(); err == nil || !strings.Contains(err.Error(), "crm cluster remove a") {
					t.Fatalf("without a, the answer is %v", err)
				}
				a.start(nil)
				c.together()
				n.getsItsVote()
			})
		})
	}
}

// The third node breaks just after its checks.
func TestThirdNodeThatFailsIsTakenOut(t *testing.T) {
	for name, spoil := range map[string]func(*testNode){
		"dies":      (*testNode).powerOff,
		"full disk": func(n *testNode) { n.disk.Fill(true) },
		"no TCP":    impaired(fabric.NoStreams),
		"no UDP":    impaired(fabric.NoDatagramsIn),
	} {
		for kind, witness := range map[string]bool{"witness": true, "ordinary": false} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, a, b := couple(t)
					n := c.third(witness)
					spoil(n)
					if err := a.host.enrol(t.Context(), n.entrant()); err != nil {
						t.Fatal(err)
					}
					c.until("c is out", func() bool { return len(b.Store().Servers()) == 2 && len(command.NodeNames(b.CIB())) == 2 })
					c.together()
					n.repair()
					if n.askToEnter() == nil {
						t.Fatal("c may try again at once")
					}
					b.powerOff()
					c.stays("db", "a")
					b.start(nil)
					c.together()
					n.getsItsVote()
					time.Sleep(time.Second)
					a.powerOff()
					c.until("db fails over", func() bool { return len(c.world.where("db")) == 1 })
					c.neverTwice()
				})
			})
		}
	}
}

// A pair replaces b with c. The daemon of c is older than that of b, so its heartbeats have lower stamps.
func TestPairWithANewPeer(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.switches()
		n := c.third(false)
		b.powerOff()
		a.reaches(pair.Alone)
		b.start(nil)
		c.together()
		n.getsItsVote()
		c.allIn()
		c.configure("constraints", `<rsc_location id="db-c" rsc="db" node="c" score="INFINITY"/>`)
		c.runsOn("db", "c")

		if err := c.removeOnline(b); err != nil {
			t.Fatal(err)
		}
		b.powerOff()
		c.stays("db", "c")
		c.stays("vip", a.name)
		a.reaches(pair.Together)
		n.reaches(pair.Together)

		a.powerOff()
		c.runsOn("vip", "c")
		c.neverTwice()
	})
}

// The transport cannot name the sender of a datagram if that has been removed, or if it runs an older release behind a NAT.
func TestPairHearsOnlyItsPeer(t *testing.T) {
	beatOf := func(node string) lease.Message { return lease.Beat{Node: node, Incarnation: math.MaxInt64, Seq: 1} }
	for name, row := range map[string]struct {
		sends  lease.Message
		isPeer bool
	}{
		"a removed node's beat":    {beatOf("c"), false},
		"a removed node's promise": {lease.Renewed{Voter: "c/1", Leader: "a/1", Term: 100}, false},
		"the peer's beat":          {beatOf("a"), true},
		"the peer's grant":         {lease.Grant{DC: "a", Node: "b", Term: 1}, true},
		"the peer's hello":         {lease.Hello{DC: "a", Term: 1}, true},
		"the peer's renewal":       {lease.Renew{Leader: "a/1", Term: 100}, true},
		"the peer's promise":       {lease.Renewed{Voter: "a/1", Leader: "b/1", Term: 100}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, a, b := couple(t, noFencing...)
				c.sendNameless(b, row.sends)
				a.powerOff()
				time.Sleep(5 * time.Second)
				if err := b.confirm("a"); row.isPeer != (err != nil && strings.Contains(err.Error(), "still responding")) {
					t.Fatalf("the confirmation has the answer %v", err)
				}
				if !row.isPeer {
					c.runsOn("db", "b")
				}
			})
		})
	}
}

// sendNameless sends a message again and again, from an address at which no node is at home.
func (c *testCluster) sendNameless(to *testNode, m lease.Message) {
	from := c.net.Attach("elsewhere:1", to.name)
	go func() {
		defer from.Close()
		for wake.Sleep(c.t.Context(), 50*time.Millisecond) {
			_ = from.SendTo(to.addr(), transport.ChannelBeat, lease.Encode(m)) // like one that is lost
		}
	}()
}
