package node

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/planning/status"
	"systole/integration/sim/fabric"
	"systole/resources"
)

// offersConfirmation reports whether the problems or the status of a node name the command.
func (n *testNode) offersConfirmation() bool {
	t := n.c.t
	problems, err := n.Backend().Problems(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	st, err := n.Backend().Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	all := fmt.Sprint(st.Warnings, st.Faults, st.Pair)
	for _, p := range problems {
		all += fmt.Sprint(p.Cause, p.Remedy, p.Command)
	}
	return strings.Contains(all, "--confirm")
}

// refusesUntilOff checks that a node neither offers nor takes a confirmation for a running target, and does both once that is off.
func (n *testNode) refusesUntilOff(target *testNode) {
	t := n.c.t
	t.Helper()
	if n.offersConfirmation() {
		t.Errorf("%s offers to confirm %s, which is running", n.name, target.name)
	}
	if err := n.confirm(target.name); api.ExitCode(err) != api.CodeUnsafe {
		t.Fatalf("confirmation of a running node: %v", err)
	}
	target.powerOff()
	time.Sleep(5 * time.Second)
	if !n.offersConfirmation() {
		t.Errorf("%s does not offer to confirm %s, which is off", n.name, target.name)
	}
	began := time.Now()
	if err := n.confirm(target.name); err != nil || time.Since(began) > 5*time.Second {
		t.Errorf("confirmation of a node that is off, after %v: %v", time.Since(began), err)
	}
}

func TestPairDoesNotConfirmAPeerThatAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := couple(t, takeover("fenced")...)
		c.net.Impair(a.addr(), fabric.NoDatagramsOut)
		time.Sleep(20 * time.Second)
		for _, e := range b.api.history.events.OpenProblems() {
			if strings.Contains(e.Cause, "--confirm") {
				t.Errorf("announced: %s", e.Cause)
			}
		}
		b.refusesUntilOff(a)
	})
}

func TestMajorityDoesNotConfirmANodeThatAnswers(t *testing.T) {
	for name, fault := range map[string]func(c *testCluster, lost *testNode){
		"no UDP": func(c *testCluster, lost *testNode) { c.net.Impair(lost.addr(), fabric.NoDatagramsOut) },
		"no TCP": func(c *testCluster, lost *testNode) { c.net.Impair(lost.addr(), fabric.NoStreams) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1)
				c.allIn()
				lost := c.nodes["c"]
				c.world.change(func() { c.world.failOn["fence c"] = resources.ErrGeneric })
				lost.kernel.timer.Stop()
				fault(c, lost)
				time.Sleep(time.Minute)
				c.dc().refusesUntilOff(lost)
			})
		})
	}
}

func TestNodeThatReturnsDuringAConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := couple(t, takeover("fenced")...)
		c.net.Isolate(a.addr())
		time.Sleep(20 * time.Second)
		c.net.Impair(a.addr(), fabric.NoDatagramsOut)
		time.AfterFunc(time.Second, c.net.HealAll)
		if err := b.confirm(a.name); api.ExitCode(err) != api.CodeUnsafe {
			t.Errorf("got %v", err)
		}
	})
}

func TestNodeThatWasNeverHeardIsNotOnline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := couple(t, takeover("fenced")...)
		a.powerOff()
		b.powerOff()
		b.start(nil)
		time.Sleep(10 * time.Second)
		shown := b.ShownCIB()
		if command.RecordOf(shown, a.name).Online || !command.RecordOf(shown, b.name).Online {
			t.Errorf("shown: %s", shown.Status())
		}
		lost, _ := status.Unpack(shown.Root(), time.Now()).Node(a.name)
		if !lost.Unclean || len(lost.Active) != 2 {
			t.Errorf("a is unclean: %v, and has %d resources", lost.Unclean, len(lost.Active))
		}
	})
}

func TestNodeThatGossipDoesNotKnowYetStaysOnline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := couple(t)
		if b.api.overview.local.unheard()(a.name) {
			t.Error("a counts as unheard, although its link is up")
		}
	})
}

// fixedServers is a store that knows only its configuration.
type fixedServers struct {
	gatewayStore
	servers []store.Server
}

func (f fixedServers) Servers() []store.Server { return f.servers }

func TestAuxiliarySaysThatItHasNoVote(t *testing.T) {
	servers := fixedServers{servers: []store.Server{{Node: "a", Voter: true}, {Node: "w", Auxiliary: true}}}
	for name, want := range map[string]string{"a": "majority", "w": "this node has no vote"} {
		g := &gateway{name: name, store: servers}
		if got := g.noDCRemedy(); !strings.Contains(got, want) || strings.Contains(got, "recover") {
			t.Errorf("on %s: %s", name, got)
		}
	}
}
