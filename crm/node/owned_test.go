package node

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// change is what a person's tool asks of a node.
func (n *testNode) change(t *testing.T, ops ...api.CIBOperation) api.ProposeReply {
	t.Helper()
	r, err := n.Node.backend().Propose(t.Context(), api.Proposal{Operations: ops})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// raised is a document of a later version, as it is written to be put back over a newer one.
func raised(t *testing.T, c *cib.CIB) *cib.Element {
	t.Helper()
	v := c.Version()
	v.Epoch += 50
	return c.WithVersion(v).Root()
}

// A copy of the CIB from before a move is put back, whole, as a patch, as a section. Where r1 runs is
// known all the same, and it runs once.
func TestOldCIBSaysNothingOfWhatRuns(t *testing.T) {
	for how, op := range map[string]func(now, old *cib.Element) api.CIBOperation{
		"replace": func(_, old *cib.Element) api.CIBOperation {
			return api.CIBOperation{Op: api.OpReplace, XML: old.String()}
		},
		"patch": func(now, old *cib.Element) api.CIBOperation {
			p := cib.Diff(now, old)
			p.Source, p.Target = nil, nil
			return api.CIBOperation{Op: api.OpPatch, XML: p.XML().String()}
		},
	} {
		for _, who := range []string{"DC", "follower"} {
			t.Run(how+" through the "+who, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := grow(t, 3, 1, noFencing...)
					from := c.holder("r1")
					old := raised(t, c.dc().CIB())
					c.move("r1", from.name)
					at := c.world.where("r1")
					asked := c.dc()
					for _, n := range c.nodes {
						if who == "follower" && n != c.dc() {
							asked = n
						}
					}
					c.until("all know the move", func() bool { return lastOp(asked.CIB(), at[0], "r1") != nil })
					if r := asked.change(t, op(asked.CIB().Root(), old)); r.Code != 0 {
						t.Fatalf("refused: %+v", r)
					}
					time.Sleep(5 * time.Second)
					if now := c.world.where("r1"); !slices.Equal(now, at) {
						t.Errorf("r1 ran on %v, and runs on %v; the CIB says\n%s", at, now, c.dc().CIB().Status())
					}
					c.move("r1", at[0])
					c.neverTwice()
				})
			})
		}
	}
}

// move makes a resource leave a node, and takes the wish back.
func (c *testCluster) move(rsc, from string) {
	c.t.Helper()
	ban := `<rsc_location id="ban" rsc="` + rsc + `" node="` + from + `" score="-INFINITY"/>`
	c.dc().change(c.t, api.CIBOperation{Op: api.OpCreate, Section: "constraints", XML: ban})
	c.until(rsc+" moves", func() bool { w := c.world.where(rsc); return len(w) == 1 && w[0] != from && c.settled() })
	c.dc().change(c.t, api.CIBOperation{Op: api.OpDelete, Section: "constraints", XML: `<rsc_location id="ban"/>`})
	c.until("settled", c.settled)
}

// A configuration from before a node joined, an empty one, and a deletion leave the members in the cluster.
func TestMembersStay(t *testing.T) {
	without := func(root *cib.Element, name string) string {
		c, _ := cib.FromRoot(root)
		next, err := c.Apply([]cib.Op{{Kind: cib.OpDelete, XPath: "//nodes/node[@uname='" + name + "']"}}, nil, cib.Stamp{})
		if err != nil {
			t.Fatal(err)
		}
		return next.Root().String()
	}
	for how, ops := range map[string]func(now *cib.Element, name string) (op api.CIBOperation, code int){
		"replace": func(now *cib.Element, name string) (api.CIBOperation, int) {
			return api.CIBOperation{Op: api.OpReplace, XML: without(now, name)}, 0
		},
		"nodes": func(*cib.Element, string) (api.CIBOperation, int) {
			return api.CIBOperation{Op: api.OpReplace, Section: "nodes", XML: "<nodes/>"}, 0
		},
		"delete": func(_ *cib.Element, name string) (api.CIBOperation, int) {
			return api.CIBOperation{Op: api.OpDelete, Section: "nodes", XML: `<node uname="` + name + `"/>`}, api.CodeUnsafe
		},
		"erase": func(*cib.Element, string) (api.CIBOperation, int) { return api.CIBOperation{Op: api.OpErase}, 0 },
	} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, noFencing...)
				n := c.holder("r1")
				op, code := ops(c.dc().CIB().Root(), n.name)
				if r := c.dc().change(t, op); r.Code != code {
					t.Fatalf("%+v, want code %d", r, code)
				}
				time.Sleep(5 * time.Second)
				if names := command.NodeNames(c.dc().CIB()); len(names) != 3 {
					t.Errorf("nodes are %v", names)
				}
				if on := c.world.where("r1"); how != "erase" && !slices.Equal(on, []string{n.name}) {
					t.Errorf("r1 moved from %s to %v", n.name, on)
				}
				c.neverTwice()
				if how != "erase" {
					return
				}
				c.dc().change(t, api.CIBOperation{Op: api.OpCreate, Section: "resources", XML: toy(2)},
					api.CIBOperation{Op: api.OpModify, Section: "crm_config", AllowCreate: true, XML: `<cluster_property_set id="o"><nvpair id="o-f" name="stonith-enabled" value="false"/></cluster_property_set>`})
				c.until("r2 runs and r1 does not", func() bool { return len(c.world.where("r2")) == 1 && len(c.world.where("r1")) == 0 })
			})
		})
	}
}

// No command can delete the status of a node that was not proved silent.
func TestHistoryOfTheUnprovenStays(t *testing.T) {
	for what, do := range map[string]func(b backend, node string) (string, error){
		"refresh": func(b backend, _ string) (string, error) {
			_, err := b.Resource(context.Background(), api.ResourceRequest{Verb: api.ResourceRefresh, Resource: "r1"})
			return "", err
		},
		"refresh of the node": func(b backend, node string) (string, error) {
			_, err := b.Resource(context.Background(), api.ResourceRequest{Verb: api.ResourceRefresh, Node: node})
			return "", err
		},
		"cibadmin of the history": func(b backend, _ string) (string, error) {
			r, err := b.Propose(context.Background(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpDelete, All: true, XPath: "//lrm_resource[@id='r1']"}}})
			return r.Message, err
		},
		"cibadmin of the node's state": func(b backend, node string) (string, error) {
			r, err := b.Propose(context.Background(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpDelete, Section: "status", XML: `<node_state uname="` + node + `"/>`}}})
			return r.Message, err
		},
		"cibadmin of the state's words": func(b backend, node string) (string, error) {
			id := command.NodeID(b.documents.cib(), node)
			r, err := b.Propose(context.Background(), api.Proposal{Operations: []api.CIBOperation{{Op: api.OpModify, Section: "status", XML: `<node_state id="` + id + `" expected="down" unproven="false"/>`}}})
			return r.Message, err
		},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, "stonith-enabled", "false", "no-quorum-policy", "ignore")
				n := c.holder("r1")
				n.kernel.timer.Stop() // it serves on
				n.kill()
				c.until("it is known to be lost", func() bool { return c.dc() != nil && c.settled() && c.dc().heartbeater.isSilent(n.name) })
				time.Sleep(time.Second)
				output, err := do(c.dc().Node.backend(), n.name)
				if err != nil {
					output = err.Error()
				}
				if !strings.Contains(output, "stonith_admin --confirm "+n.name) && !strings.Contains(output, "can only be written by the cluster") {
					t.Errorf("it says %q", output)
				}
				time.Sleep(time.Minute)
				if on := c.world.where("r1"); !slices.Equal(on, []string{n.name}) {
					t.Errorf("r1 is active on %v", on)
				}
			})
		})
	}
}

// What runs and has left the configuration is probed by nobody: the node itself says so again.
func TestRecordIsWrittenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, "stonith-enabled", "false", "stop-orphan-resources", "false")
		n := c.holder("r1")
		c.dc().change(t, api.CIBOperation{Op: api.OpDelete, Section: "resources", XML: `<primitive id="r1"/>`})
		c.until("settled", c.settled)
		c.dc().change(t, api.CIBOperation{Op: api.OpDelete, XPath: "//node_state[@uname='" + n.name + "']//lrm_resource[@id='r1']"})
		c.until("the CIB knows again that r1 runs", func() bool { return lastOp(c.dc().CIB(), n.name, "r1") != nil })
		if on := c.world.where("r1"); !slices.Equal(on, []string{n.name}) {
			t.Errorf("r1 runs on %v", on)
		}
	})
}

// A DC of an earlier release took members out of the CIB with a configuration that lacked them.
func TestMembersArePutBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.until("settled", c.settled)
		d := c.dc()
		e := d.gateway.entry(command.KindCIB)
		e.Change = &command.Change{Ops: []command.Op{{Kind: cib.OpReplace, Section: "nodes", Data: "<nodes/>"}}}
		if _, err := d.Store().Propose(t.Context(), e); err != nil {
			t.Fatal(err)
		}
		c.until("all are back", func() bool { return c.dc() != nil && len(command.NodeNames(c.dc().CIB())) == 3 && c.settled() })
	})
}
