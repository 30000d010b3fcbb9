package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/resources"
)

// Everything the tools ask for works on a node that is not the DC.
func TestAPIOnAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.runsOn("r1", "a")
		c.until("b and c have their leases, and the CIB says so", func() bool {
			return c.nodes["b"].LeaseRemaining() > 0 && c.settled() && !command.RecordOf(c.dc().CIB(), "c").Gone()
		})
		b := c.nodes["b"].backend()
		ctx := t.Context()

		s, err := b.Status(ctx)
		if err != nil || s.DC != "a" || !s.Quorum || s.Transition.State != api.TransitionIdle || len(s.Nodes) != 3 || !s.Nodes[2].Online {
			t.Errorf("status: %+v, %v", s, err)
		}

		value := "7"
		if err := b.UpdateAttr(ctx, api.AttrUpdate{Name: "ping", Value: &value}); err != nil {
			t.Fatal(err)
		}
		if got, err := b.Attrs(ctx, "b", "ping"); err != nil || !slices.Equal(got, []api.Attr{{Node: "b", Name: "ping", Value: "7"}}) {
			t.Errorf("just written: %v, %v", got, err)
		}
		fresh, err := b.CIB(ctx, false)
		if err != nil || !fresh.Linearizable || fresh.Index < c.nodes["a"].Store().Snapshot().Index {
			t.Errorf("fresh read: index %d, %v", fresh.Index, err)
		}
		if part, err := b.Configuration(ctx); err != nil || !part.Linearizable || part.Version != fresh.Version || !strings.Contains(part.XML, "<configuration>") || strings.Contains(part.XML, "node_state") {
			t.Errorf("configuration at %s, want %s and no status: %v in %s", part.Version, fresh.Version, err, part.XML)
		}
		if local, err := b.CIB(ctx, true); err != nil || local.Linearizable || local.Index < b.documents.gateway.knownIndex.Load() {
			t.Errorf("local read: index %d, own writes up to %d, %v", local.Index, b.documents.gateway.knownIndex.Load(), err)
		}

		if s, err := b.Settle(ctx, 10*time.Second); err != nil || !s.Settled {
			t.Errorf("settle: %+v, %v", s, err)
		}
		c.world.change(func() { c.world.slow = time.Minute })
		if r, err := b.Propose(ctx, api.Proposal{Operations: []api.CIBOperation{{Op: api.OpCreate, Section: "resources", XML: toy(2)}}}); err != nil || r.Code != 0 {
			t.Fatalf("propose: %+v, %v", r, err)
		}
		if s, err := b.Settle(ctx, 5*time.Second); err != nil || s.Settled || len(s.Pending) == 0 {
			t.Errorf("settle while r2 starts: %+v, %v", s, err)
		}
		stalling := &overview{gateway: b.overview.gateway, timing: b.overview.timing, cib: func() *cib.CIB {
			time.Sleep(time.Second)
			return b.overview.cib()
		}}
		if s, err := stalling.Settle(ctx, time.Millisecond); err != nil || s.Settled {
			t.Errorf("settle with a timeout that ends before the DC is asked: %+v, %v", s, err)
		}

		stale, err := b.Propose(ctx, api.Proposal{ExpectVersion: "0.1.0", Operations: []api.CIBOperation{{Op: api.OpBump}}})
		if err != nil || stale.Code != api.CodeOld {
			t.Errorf("old version: %+v, %v", stale, err)
		}
	})
}

func TestDampenedAttribute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 0, noFencing...)
		n := c.nodes["a"]
		b := n.Node.backend()
		value, dampen := "100", api.FromDuration(5*time.Second)
		if err := b.UpdateAttr(t.Context(), api.AttrUpdate{Name: "ping", Value: &value, Dampen: &dampen}); err != nil {
			t.Fatal(err)
		}
		if _, there := transient(n.CIB(), "a", "ping"); there {
			t.Error("written at once")
		}
		if got, _ := b.Attrs(t.Context(), "a", "ping"); len(got) != 1 || got[0].Value != "100" {
			t.Errorf("a query sees %v", got)
		}
		took := c.until("it is written", func() bool { v, _ := transient(n.CIB(), "a", "ping"); return v == "100" })
		if took < 4*time.Second || took > 6*time.Second {
			t.Errorf("written after %v", took)
		}
	})
}

// Database agents elect their primary by reading each other's private attributes.
func TestAllNodesSeePrivateAndWaitingAttributes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.until("all know that all are online", func() bool {
			for _, n := range c.nodes {
				for name := range c.nodes {
					if !command.RecordOf(n.CIB(), name).Online {
						return false
					}
				}
			}
			return c.settled()
		})
		set := func(on string, u api.AttrUpdate, value string) {
			t.Helper()
			if value != "" {
				u.Value = &value
			}
			if err := c.nodes[on].backend().UpdateAttr(t.Context(), u); err != nil {
				t.Fatal(err)
			}
		}
		allSee := func(node, name, want string) {
			t.Helper()
			for on, n := range c.nodes {
				if got, err := n.backend().Attrs(t.Context(), node, name); err != nil || fmt.Sprint(got) != want {
					t.Errorf("%s sees %v, %v; want %s", on, got, err, want)
				}
			}
		}
		minute := api.FromDuration(time.Minute)
		set("b", api.AttrUpdate{Name: "lsn", Private: true}, "5")
		set("a", api.AttrUpdate{Node: "c", Name: "lsn", Private: true}, "7")
		set("a", api.AttrUpdate{Name: "ping", Dampen: &minute}, "100")
		allSee("", "lsn", "[{b lsn 5} {c lsn 7}]")
		allSee("a", "ping", "[{a ping 100}]")

		set("b", api.AttrUpdate{Node: "c", Name: "lsn"}, "value++")
		set("c", api.AttrUpdate{Node: "b", Name: "lsn"}, "")
		allSee("", "lsn", "[{c lsn 8}]")
		if got := attributesOf(c.dc().CIB()); len(got) != 0 {
			t.Errorf("the CIB has %v", got)
		}
	})
}

func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 0, noFencing...)
		b := c.nodes["a"].backend()
		c.until("settled", c.settled)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		seen, before := make(chan api.Event, 100), b.documents.store.Snapshot().Index
		go func() {
			defer close(seen)
			for e, err := range b.Watch(ctx, before) {
				if err != nil {
					return
				}
				seen <- e
			}
		}()
		value := "1"
		if err := b.UpdateAttr(ctx, api.AttrUpdate{Name: "x", Value: &value}); err != nil {
			t.Fatal(err)
		}
		want := b.documents.store.Snapshot().Index
		for e := range seen {
			if e.Index >= want {
				cancel()
				break
			}
		}
		for range seen {
		}
	})
}

// Without a majority nothing can be written, and the answer says what to do.
func TestLostQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.until("all are in", func() bool {
			return c.settled() && c.nodes["b"].LeaseRemaining() > 0 && c.nodes["c"].LeaseRemaining() > 0
		})
		c.nodes["b"].powerOff()
		c.nodes["c"].powerOff()
		b := c.nodes["a"].backend()
		c.until("the DC lease ended", func() bool { return b.overview.permit.Remaining() == 0 })
		value := "1"
		err := b.UpdateAttr(t.Context(), api.AttrUpdate{Name: "x", Value: &value})
		if api.ExitCode(err) != api.CodeQuorum && api.ExitCode(err) != api.CodeTemporary {
			t.Errorf("write: %v", err)
		}
		if _, err := b.CIB(t.Context(), false); api.ExitCode(err) != api.CodeQuorum {
			t.Errorf("fresh read: %v", err)
		}
		b.documents.local.gossip = func() map[string]string { return map[string]string{"a": "alive", "b": "failed", "c": "alive"} }
		r, err := b.CIB(t.Context(), true)
		if err != nil {
			t.Errorf("local read: %v", err)
		}
		seen, err := cib.ParseCIB([]byte(r.XML))
		if err != nil {
			t.Fatal(err)
		}
		crmd := map[string]string{}
		for e := range seen.Status().Each("node_state") {
			crmd[e.Get("uname")] = e.Get("crmd")
		}
		if seen.Root().Get("have-quorum") != "0" || seen.Root().Get("dc-uuid") != "" || crmd["a"] != "online" || crmd["b"] != "offline" {
			t.Errorf("what is seen without quorum: %s", r.XML)
		}
		// crmsh reads twice, and no attribute may disappear in between.
		for _, known := range b.documents.cib().Root().Attrs() {
			if _, there := seen.Root().Lookup(known.Name); !there {
				t.Errorf("%s is not seen without quorum: %s", known.Name, r.XML)
			}
		}
		if s, err := b.Status(t.Context()); err != nil || s.Quorum {
			t.Errorf("status: quorum %v, %v", s.Quorum, err)
		}
	})
}

// Replacing the CIB with one that was saved without quorum, or written by hand without these attributes, must not stop
// anything.
func TestReplacedCIBKeepsQuorum(t *testing.T) {
	for name, says := range map[string]string{"saved without quorum": ` have-quorum="0" dc-uuid=""`, "by hand": ""} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 1, 1, noFencing...)
				c.until("r1 runs", func() bool { return c.settled() && len(c.world.where("r1")) == 1 })
				b := c.nodes["a"].backend()
				r, err := b.CIB(t.Context(), true)
				if err != nil {
					t.Fatal(err)
				}
				doc := strings.Replace(r.XML, ` have-quorum="1" dc-uuid="1"`, says, 1)
				doc = strings.Replace(doc, ` epoch="`, ` epoch="1`, 1)
				if doc == r.XML || strings.Contains(doc, `have-quorum="1"`) {
					t.Fatalf("the CIB says otherwise who decides: %s", r.XML)
				}
				if _, err := b.Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpReplace, XML: doc}}}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				root := b.documents.cib().Root()
				if root.Get("have-quorum") != "1" || root.Get("dc-uuid") != "1" || c.world.count("stop r1 a") > 0 {
					t.Errorf("r1 runs on %v; the CIB: %s", c.world.where("r1"), b.documents.cib())
				}
			})
		})
	}
}

// agentCatalog is what is installed on a toy node.
type agentCatalog struct{}

func (agentCatalog) Classes() []string         { return []string{"ocf", "systemd"} }
func (agentCatalog) Providers(string) []string { return []string{"heartbeat", "systole"} }

func (agentCatalog) List(class, provider string) ([]string, error) {
	return []string{class + provider + "A", class + provider + "B"}, nil
}

func (agentCatalog) MetaData(context.Context, resources.AgentID) ([]byte, error) { return nil, nil }

// GET /agents as crm/api's client documents it.
func TestAgentLists(t *testing.T) {
	b := agentList{agentCatalog{}}
	for _, c := range []struct{ class, provider, want string }{
		{"", "", "[ocf systemd]"},
		{"ocf", "", "[heartbeat:ocfheartbeatA heartbeat:ocfheartbeatB systole:ocfsystoleA systole:ocfsystoleB]"},
		{"ocf", "systole", "[ocfsystoleA ocfsystoleB]"},
		{"systemd", "", "[systemdA systemdB]"},
	} {
		if got, err := b.Agents(t.Context(), c.class, c.provider); err != nil || fmt.Sprint(got) != c.want {
			t.Errorf("class %q, provider %q: %v, %v; want %s", c.class, c.provider, got, err, c.want)
		}
	}
}

// An operation that a person forces waits for its turn, and starts nothing without a lease.
func TestForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		n := c.holder("r1")
		b := n.Node.backend()
		r, err := b.Force(t.Context(), api.ForceRequest{Resource: "r1", Action: "monitor"})
		if err != nil || r.Code != int(resources.OK) {
			t.Errorf("check: %+v, %v", r, err)
		}
		c.net.Isolate(n.addr())
		c.until("no lease", func() bool { return n.LeaseRemaining() == 0 })
		if r, err := b.Force(t.Context(), api.ForceRequest{Resource: "r1", Action: "start"}); err == nil {
			t.Errorf("started without a lease: %+v", r)
		}
		c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) == 1 && c.world.where("r1")[0] != n.name })
		c.neverTwice()
	})
}

// Waiting for the cluster to settle goes on when the DC dies in between.
func TestSettleOutlivesTheDC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.until("all are in", func() bool {
			return c.settled() && c.nodes["b"].LeaseRemaining() > 0 && c.nodes["c"].LeaseRemaining() > 0
		})
		c.world.change(func() { c.world.slow = 5 * time.Second })
		b := c.nodes["b"].backend()
		if r, err := b.Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpCreate, Section: "resources", XML: toy(1)}}}); err != nil || r.Code != 0 {
			t.Fatalf("propose: %+v, %v", r, err)
		}
		time.AfterFunc(time.Second, c.nodes["a"].powerOff)
		s, err := b.Settle(t.Context(), time.Minute)
		if err != nil || !s.Settled {
			t.Fatalf("settle: %+v, %v", s, err)
		}
		if on := c.world.where("r1"); len(on) != 1 || on[0] == "a" {
			t.Errorf("settled, and r1 is active on %v", on)
		}
	})
}
