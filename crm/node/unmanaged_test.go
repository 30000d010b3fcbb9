package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/lease"
	"systole/resources"
)

// flag sets an attribute in a set of an element, which is given by its opening tag.
func flag(section, element, set, name, value string) api.CIBOperation {
	tag, _, _ := strings.Cut(element, " ")
	id := strings.Split(element, `"`)[1] + "-flags"
	return api.CIBOperation{Op: api.OpModify, AllowCreate: true, Section: section,
		XML: "<" + element + "><" + set + ` id="f` + id + `"><nvpair id="f` + id + `-1" name="` + name + `" value="` + value + `"/></` + set + "></" + tag + ">"}
}

func meta(element, name, value string) api.CIBOperation {
	return flag("resources", element, "meta_attributes", name, value)
}

// growGroup makes a cluster in which one node runs the group g, of the address ip and the service db. Its fence device fails.
func growGroup(t *testing.T, options []string) (*testCluster, *testNode) {
	c := grow(t, 3, 0, options...).allOnline()
	c.dc().change(t, create(`<group id="g">`+quick("ip")+slow("db")+`</group>`), on("g", "a"))
	n := c.holder("db")
	c.world.change(func() { c.world.failOn["fence "+n.name] = resources.ErrGeneric })
	return c, n
}

// A node that runs nothing managed stops nothing when it is cut off, and nobody else starts what it runs.
func TestUnmanagedOutlastsTheLease(t *testing.T) {
	ways := map[string]func(off, on string) []api.CIBOperation{
		"each resource": func(off, on string) []api.CIBOperation {
			return []api.CIBOperation{meta(`primitive id="ip"`, "is-managed", off), meta(`primitive id="db"`, "maintenance", on)}
		},
		"the group": func(off, _ string) []api.CIBOperation {
			return []api.CIBOperation{meta(`group id="g"`, "is-managed", off)}
		},
		"the defaults": func(off, _ string) []api.CIBOperation {
			return []api.CIBOperation{{Op: api.OpModify, AllowCreate: true, Section: "rsc_defaults", XML: `<meta_attributes id="d"><nvpair id="d-m" name="is-managed" value="` + off + `"/></meta_attributes>`}}
		},
		"the node": func(_, on string) []api.CIBOperation {
			return []api.CIBOperation{flag("nodes", `node id="1"`, "instance_attributes", "maintenance", on)}
		},
	}
	for _, s := range []struct {
		way, story string
		options    []string
	}{
		{"each resource", "cut off", noFencing},
		{"each resource", "managed meanwhile", noFencing},
		{"each resource", "cut off, with fencing", nil},
		{"the group", "daemon killed", noFencing},
		{"the defaults", "cut off", noFencing},
		{"the node", "cut off", noFencing},
		{"the node", "managed meanwhile", noFencing},
	} {
		t.Run(s.way+", "+s.story, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, n := growGroup(t, s.options)
				stays := func(when string) {
					t.Helper()
					time.Sleep(25 * time.Second) // longer than the give-up bound
					for _, id := range []string{"ip", "db"} {
						if on := c.world.where(id); !slices.Equal(on, []string{n.name}) || c.world.count("stop "+id+" "+n.name) > 0 {
							t.Fatalf("%s: %s is active on %v, want %s without a stop\n%s", when, id, on, n.name, c.dump())
						}
					}
				}
				c.dc().change(t, ways[s.way]("false", "true")...)
				c.until("freeze is granted", func() bool { return n.permit.Policy() == lease.PolicyFreeze && c.settled() })
				if s.story == "daemon killed" {
					n.kill()
				} else {
					c.net.Isolate(n.addr())
				}
				if s.story == "managed meanwhile" {
					c.dc().change(t, ways[s.way]("true", "false")...)
				}
				stays("away")
				if c.net.HealAll(); n.stop == nil {
					n.daemon(nil)
				}
				stays("back")
				c.dc().change(t, ways[s.way]("true", "false")...)
				c.until("stop is granted", func() bool { return n.permit.Policy() == lease.PolicyStop && n.LeaseRemaining() > 0 && c.settled() })
				c.world.change(func() { // a fence device may start elsewhere without a proof
					c.world.twice = slices.DeleteFunc(c.world.twice, func(call string) bool { return strings.HasPrefix(call, "start power") })
				})
				c.neverTwice()
			})
		})
	}
}

// Managed resources fail over although their node has an unmanaged one. The status says why that one is stopped.
func TestUnmanagedBesideManaged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := growGroup(t, noFencing)
		c.dc().change(t, meta(`primitive id="db"`, "maintenance", "true"))
		time.Sleep(5 * time.Second)
		c.net.Isolate(n.addr())
		c.until("ip runs elsewhere", func() bool { on := c.world.where("ip"); return len(on) == 1 && on[0] != n.name })
		time.Sleep(25 * time.Second)
		c.ban("g", n.name)
		c.net.HealAll()
		const why = "Node a stopped db when it lost its lease"
		c.until("the status says why", func() bool { return c.warns(why) })
		for _, maintenance := range []string{"false", "true"} {
			c.dc().change(t, meta(`primitive id="db"`, "maintenance", maintenance))
			c.until("db runs", func() bool { return len(c.world.where("db")) == 1 && c.settled() })
			if c.warns(why) {
				t.Errorf("maintenance=%s: the warning stays although db runs", maintenance)
			}
		}
		c.neverTwice()
	})
}
