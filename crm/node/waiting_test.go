package node

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/control/fencing"
	"systole/crm/control/pair"
)

// setsRole changes a target-role as crm resource stop and start do, and returns the notice.
func (n *testNode) setsRole(rsc, role string) string {
	n.c.t.Helper()
	e := n.CIB().FindID(rsc)
	set := cib.New("meta_attributes", "id", rsc+"-role").Append(cib.New("nvpair", "id", rsc+"-role-is", "name", "target-role", "value", role))
	xml := e.WithChildren(e.Child("instance_attributes"), e.Child("operations"), set).String()
	ctx := api.WithPeer(n.c.t.Context(), api.Peer{User: "root"})
	r, err := n.Backend().Propose(ctx, api.Proposal{Operations: []api.CIBOperation{{Op: "replace", Section: "resources", XML: xml}}})
	if err != nil || r.Code != 0 {
		n.c.t.Fatalf("%s to %s: %v, %v", rsc, role, r, err)
	}
	return r.Notice
}

func (c *testCluster) comesToAStop(rsc string) {
	c.t.Helper()
	c.until(rsc+" has stopped", func() bool { return len(c.world.where(rsc)) == 0 })
}

func TestWaitingPairKeepsAStop(t *testing.T) {
	for name, then := range map[string]func(c *testCluster, a, b *testNode){
		"it waits on":      func(*testCluster, *testNode, *testNode) {},
		"it reloads":       func(c *testCluster, a, _ *testNode) { reload.do(c, a) },
		"the peer is back": func(c *testCluster, _, b *testNode) { b.start(nil) },
		"the peer is back after a reload": func(c *testCluster, a, b *testNode) {
			reload.do(c, a)
			b.start(nil)
		},
		"the peer is confirmed": func(c *testCluster, a, _ *testNode) {
			if err := a.confirm("b"); err != nil {
				c.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, a, b := couple(t, noFencing...)
				b.powerOff()
				c.stays("db", "a")
				if notice := a.setsRole("db", "Stopped"); !strings.Contains(notice, "whole cluster") {
					t.Errorf("the notice is %q", notice)
				}
				c.comesToAStop("db")
				then(c, a, b)
				c.stays("db")
				a.setsRole("db", "Started")
				c.runsOn("db", "a")
				if c.world.count("stop vip a") != 0 {
					t.Errorf("calls: %v", c.world.calls)
				}
			})
		})
	}
}

func TestWaitingPairForgetsAStopWhenItsMachineDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := couple(t, noFencing...)
		c.sever()
		c.stays("db", "a")
		a.setsRole("db", "Stopped")
		a.powerOff()
		if err := b.confirm("a"); err != nil {
			t.Fatal(err)
		}
		c.runsOn("db", "b") // until b has taken it over, the stop rightly outlasts the reboot
		c.net.HealAll()
		a.start(nil)
		c.together()
		c.sever() // a branch would bring the stop back
		c.stays("db", "b")
		c.net.HealAll()
		c.stays("db", "b")
		if strings.Contains(a.CIB().Configuration().String(), "Stopped") {
			t.Error("the stop has outlived the boot")
		}
	})
}

func TestWaitingPairFencesWithACorrection(t *testing.T) {
	for _, boots := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, a, b := couple(t)
			c.world.login = func(call fencing.Call) error {
				if call.Device.Params["pin"] != "right-one" {
					return errors.New("refused " + call.Device.Params["pin"])
				}
				return nil
			}
			a.powerOff()
			if boots {
				b.powerOff()
				b.start(nil)
			}
			c.stays("db")
			if err := b.leaveNote("x"); err == nil || !strings.Contains(err.Error(), "--secret-option") {
				t.Errorf("the refusal is %v", err)
			}
			fence := func(who api.Peer, pin string) error {
				correction := &api.FenceCorrection{Secrets: map[string]string{"pin": pin}}
				_, err := b.Backend().Fence(api.WithPeer(t.Context(), who), api.FenceRequest{Target: "a", Correction: correction})
				return err
			}
			if err := fence(api.Peer{User: "ann", UID: 54321}, "right-one"); err == nil {
				t.Error("ann has corrected the device")
			}
			if err := fence(api.Peer{User: "root"}, "wrong-one"); err == nil || strings.Contains(err.Error(), "wrong-one") {
				t.Errorf("with a wrong secret: %v", err)
			}
			if err := fence(api.Peer{User: "root"}, "right-one"); err != nil {
				t.Fatal(err)
			}
			if err := b.leaveNote("x"); err != nil {
				t.Error(err)
			}
			c.runsOn("db", "b")
		})
	}
}

func TestIsolatedMachineKeepsTheDataBehindItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, _ := couple(t, takeover("addresses", "two-node-tiebreaker", "192.0.2.1")...)
		c.configure("constraints", `<rsc_location id="site-a" rsc-pattern="site" node="a" score="1"/>`)
		c.configure("resources", `<group id="site">`+watchedAs("front", "IPaddr2")+watchedAs("app", "Slow")+`</group>`)
		c.runsOn("app", "a")
		time.Sleep(20 * time.Second)
		a.unplugged.Store(true)
		c.sever()
		a.reaches(pair.Isolated)
		c.stays("app", "a")
		c.stays("front", "b")
		if c.world.count("stop app a") != 0 {
			t.Errorf("calls: %v", c.world.calls)
		}
		c.world.off("a") // its services crash
		c.runsOn("app", "a")
		c.stays("front", "b")
	})
}
