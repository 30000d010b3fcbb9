package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
)

// Whatever changes in the configuration, a resource is stopped with the parameters that it was started with.
func TestStoppedAsStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 1, noFencing...)
		n := c.nodes["a"]
		calls := func(what string, want ...string) {
			t.Helper()
			c.until("settled", c.settled)
			c.world.mu.Lock()
			defer c.world.mu.Unlock()
			got := slices.DeleteFunc(c.world.ports, func(s string) bool { return s[0] == 'm' })
			c.world.ports = nil
			if !slices.Equal(got, want) {
				t.Errorf("%s: agent called for %q, want %q", what, got, want)
			}
		}
		configureToy(t, n, 1, 1)
		c.until("settled", c.settled)
		c.runsOn("r1", "a")
		c.world.ports = nil

		configureToy(t, n, 2, 1)
		calls("changed", "stop 1", "start 2")

		// The history goes while nothing may be changed: a probe finds what was started, not what is configured.
		setOption(t, n, "maintenance-mode", "true")
		configureToy(t, n, 3, 1)
		if _, err := (n.Node.backend()).Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceRefresh, Resource: "r1"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		calls("in maintenance")
		setOption(t, n, "maintenance-mode", "false")
		calls("after a refresh", "stop 2", "start 3")

		r, err := n.Node.backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpReplace, Section: "resources", XML: "<resources/>"}}})
		if err != nil || r.Code != 0 {
			t.Fatal(r, err)
		}
		calls("deleted", "stop 3")
	})
}

func setOption(t *testing.T, n *testNode, name, value string) {
	t.Helper()
	r, err := n.Node.backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, Section: "crm_config",
		XML: `<crm_config><cluster_property_set id="later"><nvpair id="later-` + name + `" name="` + name + `" value="` + value + `"/></cluster_property_set></crm_config>`}}})
	if err != nil || r.Code != 0 {
		t.Fatal(r, err)
	}
}

// A resource was deleted, went on running, and its history was cleaned up, so the CIB has no record of it. The node reports it
// again. If the node leaves before that, it stops the resource.
func TestForgottenResource(t *testing.T) {
	t.Run("is reported again", func(t *testing.T) { forget(t, true) })
	t.Run("ends with the node", func(t *testing.T) { forget(t, false) })
}

func forget(t *testing.T, again bool) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 2, 1, noFencing...)
		c.until("settled", c.settled)
		n := c.nodes[c.world.where("r1")[0]]
		setOption(t, n, "stop-orphan-resources", "false")
		r, err := n.Node.backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpReplace, Section: "resources", XML: "<resources/>"}}})
		if err != nil || r.Code != 0 {
			t.Fatal(r, err)
		}
		if _, err := (n.Node.backend()).Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceRefresh, Resource: "r1", Force: true}); err != nil {
			t.Fatal(err)
		}
		c.until("settled", c.settled)
		c.runsOn("r1", n.name)
		if again {
			time.Sleep(5 * voterInterval)
			if op := lastOp(n.CIB(), n.name, "r1"); op == nil || op.Get("rc-code") != "0" {
				t.Errorf("history says %s", op)
			}
			setOption(t, n, "stop-orphan-resources", "true")
			c.until("settled", c.settled)
		} else if err := n.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		if on := c.world.where("r1"); len(on) != 0 {
			t.Errorf("r1 still runs on %v", on)
		}
	})
}
