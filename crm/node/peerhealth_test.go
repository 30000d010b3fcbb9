package node

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/transport"
	"systole/integration/sim/fabric"
	"systole/resources"
)

// warns reports whether the DC's status has a warning with the text, and counts it as a fault.
func (c *testCluster) warns(text string) bool {
	dc := c.dc()
	if dc == nil {
		return false
	}
	s, err := dc.backend().Status(c.t.Context())
	return err == nil && slices.ContainsFunc(s.Faults, func(w string) bool { return strings.Contains(w, text) && slices.Contains(s.Warnings, w) })
}

// A machine that boots half broken is not taken in, the status says why, and it is taken in after the repair.
func TestHalfBrokenNodeStaysOut(t *testing.T) {
	for defect, says := range map[fabric.Defect]string{
		fabric.NoDatagramsIn: "not receiving any from the DC",
		fabric.NoStreamsIn:   "does not accept TCP connections",
		fabric.NoStreamsOut:  "cannot connect to the DC",
		fabric.SmallPackets:  "does not accept TCP connections",
	} {
		t.Run(string(defect), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, noFencing...)
				c.allIn()
				n := c.holder("r1")
				n.powerOff()
				c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) == 1 && c.settled() })
				time.Sleep(time.Second)
				c.net.Impair(n.addr(), defect)
				n.start(nil)
				for range 80 {
					if time.Sleep(100 * time.Millisecond); n.LeaseRemaining() > 0 || !c.dc().Controller().Settled() {
						t.Fatalf("the node was taken in\n%s", c.dump())
					}
				}
				if !c.warns(says) {
					t.Errorf("the status does not say %q", says)
				}
				c.net.Impair(n.addr(), "")
				c.until("it is back", func() bool { return n.LeaseRemaining() > 0 && !c.warns("Node "+n.name) })
			})
		})
	}
}

// A node that beats, but cannot store the log any more, loses its services.
func TestNodeThatTakesNoLogIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.allIn()
		n := c.holder("r1")
		time.Sleep(time.Second)
		n.disk.Fill(true)
		if err := c.dc().Store().MarkDC(t.Context()); err != nil {
			t.Fatal(err)
		}
		took := c.until("r1 runs elsewhere", func() bool { w := c.world.where("r1"); return len(w) == 1 && w[0] != n.name })
		if maxWait := halfSecond().NoProgressTimeout; took < maxWait || took > maxWait+time.Second || !c.warns("cannot store the log") {
			t.Errorf("moved after %v, want after %v and with a warning", took, maxWait)
		}
		c.neverTwice()
	})
}

// A DC that cannot work steps down, and another node takes over for good.
func TestHalfBrokenDCStepsDown(t *testing.T) {
	for _, defect := range []fabric.Defect{fabric.NoDatagramsIn, fabric.NoStreamsIn, fabric.SmallPackets} {
		t.Run(string(defect), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, noFencing...)
				c.allIn()
				c.runsOn("r1", "a")
				time.Sleep(time.Second)
				c.net.Impair("a:1", defect)
				c.nodes["b"].powerOff() // a new run of a daemon is a reason for a check
				c.nodes["b"].start(nil)
				c.until("r1 runs elsewhere", func() bool { w := c.world.where("r1"); return len(w) == 1 && w[0] != "a" && c.settled() })
				dc := c.dc()
				term := dc.Store().DC().Term
				if time.Sleep(15 * time.Second); dc.name == "a" || dc.Store().DC().Term != term {
					t.Errorf("the DC was %s in term %d\n%s", dc.name, term, c.dump())
				}
				c.neverTwice()
			})
		})
	}
}

// Fencing fails, the administrator confirms it, and starts the daemon without a reboot.
func TestConfirmedNodeComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.allIn()
		n := c.holder("r1")
		c.world.change(func() { c.world.failOn["fence "+n.name] = resources.ErrGeneric })
		n.kill()
		time.Sleep(5 * time.Second) // its deputy stops r1
		if err := c.dc().backend().ConfirmFence(t.Context(), n.name); err != nil {
			t.Fatal(err)
		}
		c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) == 1 && c.settled() })
		n.daemon(nil)
		c.until("it is back", func() bool { return n.LeaseRemaining() > 0 && !command.RecordOf(c.dc().CIB(), n.name).Gone() })
		c.neverTwice()
	})
}

// An earlier release does not know the request, and passes the check by saying so.
func TestCheckOfAnEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := fabric.New(1)
		a, b := net.Attach("a:1", "a"), net.Attach("b:1", "b")
		defer time.Sleep(time.Second) // the HTTP server lingers on a connection that it closes
		defer a.Close()
		defer b.Close()
		go http.Serve(b.Listener(transport.ProtoRPC), http.NotFoundHandler())
		c := newTCPChecker(a, 1, nil)
		for _, defect := range []fabric.Defect{"", fabric.SmallPackets, ""} {
			net.Impair("b:1", defect)
			answer, found := c.check(t.Context(), "b", time.Second)
			if fails := defect != ""; (found != lease.NoFault) != fails || c.requestsFail("b") != fails || answer.Idle {
				t.Errorf("with the defect %q: found %d, suspected %v, idle %v", defect, found, c.requestsFail("b"), answer.Idle)
			}
		}
	})
}

func TestNodeSaysThatItsDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.allIn()
		n := c.others(c.dc())[0]
		n.disk.Hang(true)
		defer n.disk.Hang(false)
		if err := c.dc().Store().MarkDC(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if s, err := n.backend().Status(t.Context()); err != nil || !strings.Contains(strings.Join(s.Faults, " "), "on this node is hanging") {
			t.Errorf("got %q, %v", s.Faults, err)
		}
	})
}

// Nothing happens in the cluster, so only people's commands show that the DC does not accept TCP connections.
func TestCommandsFindAHalfBrokenDC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.allIn()
		time.Sleep(5 * time.Second)
		dc := c.dc()
		b := c.others(dc)[0].backend()
		c.net.Impair(dc.name+":1", fabric.NoStreamsIn)
		if _, err := b.CIB(t.Context(), false); err != nil && !strings.Contains(err.Error(), "the DC "+dc.name+" does not answer") {
			t.Errorf("the error does not name the DC: %v", err)
		}
		time.Sleep(15 * time.Second)
		if _, err := b.CIB(t.Context(), false); err != nil || c.dc() == dc {
			t.Errorf("%s is still the DC: %v", dc.name, err)
		}
	})
}
