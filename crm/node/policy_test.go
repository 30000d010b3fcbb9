package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/lease"
)

// set changes a cluster option.
func (c *testCluster) set(name, value string) {
	c.t.Helper()
	r, err := c.dc().Node.backend().Propose(c.t.Context(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, Section: "crm_config",
		XML: `<nvpair id="o-` + name + `" name="` + name + `" value="` + value + `"/>`}}})
	if err != nil || r.Code != 0 {
		c.t.Fatalf("set %s=%s: %+v, %v", name, value, r, err)
	}
}

// With freeze and ignore a node that is cut off goes on with its address, and nobody else takes
// it without fencing: the silence proves nothing. That holds by the policy the node was
// granted, whatever the others have changed it to since.
func TestAddressOfANodeThatGoesOn(t *testing.T) {
	for _, policy := range []lease.Policy{lease.PolicyFreeze, lease.PolicyIgnore} {
		for _, changed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, "stonith-enabled", "false", "no-quorum-policy", policy.String())
				n := c.holder("r1")
				c.until("the policy is granted", func() bool { return n.permit.Policy() == policy && c.settled() })
				stays := func(span time.Duration, when string) {
					t.Helper()
					for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
						if on := c.world.where("r1"); !slices.Equal(on, []string{n.name}) {
							t.Fatalf("%v, %s: r1 is active on %v, want %s\n%s", policy, when, on, n.name, c.dump())
						}
					}
				}
				c.net.Isolate(n.addr())
				stays(10*time.Second, "cut off")
				if changed {
					c.until("another DC, if it was one", func() bool { return c.dc() != nil && c.dc() != n })
					c.set("no-quorum-policy", "stop")
					stays(10*time.Second, "cut off, and the policy is stop now")
				}
				c.net.HealAll()
				stays(10*time.Second, "back")
				if !changed {
					return
				}
				c.until("the node promises to stop", func() bool { return n.permit.Policy() == lease.PolicyStop && c.settled() })
				c.net.Isolate(n.addr())
				c.until("r1 runs elsewhere", func() bool { on := c.world.where("r1"); return len(on) == 1 && on[0] != n.name })
				c.neverTwice()
			})
		}
	}
}
