package command

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
)

// running is a cluster where a is online and b is lost, without proof that it is silent. r may run on both.
func running(t testing.TB) *cib.CIB {
	t.Helper()
	c := cluster(t)
	for _, n := range []struct{ name, crmd, unproven string }{{"a", "online", ""}, {"b", "offline", "true"}} {
		c = must(t, c, Entry{Kind: KindNode, Node: &Node{Name: n.name, Set: map[string]string{
			"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}}})
		r := outcome(1, "start", 0, 0, NotFailed)
		r.Node = n.name
		failed := outcome(2, "monitor", 10000, 7, Counted)
		failed.Node = n.name
		c = must(t, c, result(r, failed))
		c = must(t, c, Entry{Kind: KindNode, Node: &Node{Name: n.name, Set: map[string]string{"crmd": n.crmd, attrUnproven: n.unproven}}})
	}
	return c
}

var both = []string{"a", "b"}

func change(ops ...Op) Entry { return Entry{Kind: KindCIB, Change: &Change{Ops: ops}} }

// What people may do with the status of a running cluster, and which error they get instead.
func TestLive(t *testing.T) {
	c := running(t)
	for name, row := range map[string]struct {
		entry Entry
		says  string // "" when it is done
	}{
		"refresh where it is online":  {Entry{Kind: KindCleanup, Cleanup: &Cleanup{Node: "a", Resource: "r"}}, ""},
		"cleanup where it is lost":    {Entry{Kind: KindCleanup, Cleanup: &Cleanup{Node: "b", Resource: "r", FailedOnly: true}}, "stonith_admin --confirm b"},
		"refresh everywhere":          {Entry{Kind: KindCleanup, Cleanup: &Cleanup{}}, "stonith_admin --confirm b"},
		"cleanup of something else":   {Entry{Kind: KindCleanup, Cleanup: &Cleanup{Node: "b", Resource: "x"}}, ""},
		"delete an online history":    {change(Op{Kind: cib.OpDelete, XPath: "//node_state[@uname='a']//lrm_resource[@id='r']"}), ""},
		"delete a lost history":       {change(Op{Kind: cib.OpDelete, XPath: "//node_state[@uname='b']//lrm_resource[@id='r']"}), "may still be running r"},
		"delete a lost node's state":  {change(Op{Kind: cib.OpDelete, Section: "status", Data: `<node_state uname="b"/>`}), "may still be running r"},
		"delete an online node state": {change(Op{Kind: cib.OpDelete, Section: "status", Data: `<node_state uname="a"/>`}), "can only be written by the cluster"},
		"declare a node down":         {change(Op{Kind: cib.OpModify, Section: "status", Data: `<node_state id="2" expected="down" unproven="false" in_ccm="false"/>`}), "can only be written by the cluster"},
		"invent a result": {change(Op{Kind: cib.OpModify, AllowCreate: true, Section: "status",
			Data: `<node_state id="1"><lrm id="1"><lrm_resources><lrm_resource id="r"><lrm_rsc_op id="r_last_0" operation="stop"/></lrm_resource></lrm_resources></lrm></node_state>`}), "itself can report what runs on it"},
		"replace the status": {change(Op{Kind: cib.OpReplace, Section: "status", Data: `<status/>`}), "can only be written by the cluster"},
		"delete a member":    {change(Op{Kind: cib.OpDelete, Section: "nodes", Data: `<node uname="a"/>`}), "crm cluster remove a"},
		"an attribute until the next start": {change(Op{Kind: cib.OpPatch, Data: `<diff format="2"><change operation="create" path="/cib/status/node_state[@id='1']">` +
			`<transient_attributes id="1"><instance_attributes id="x"><nvpair id="y" name="standby" value="on"/></instance_attributes></transient_attributes></change></diff>`}), ""},
	} {
		e, _, err := Live(c, row.entry, both)
		if err != nil {
			if row.says == "" || !strings.Contains(err.Error(), row.says) || exit.Of(err) != exit.Unsafe {
				t.Errorf("%s: %v (%v), want %q", name, err, exit.Of(err), row.says)
			}
			continue
		}
		if row.says != "" {
			t.Errorf("%s is done, want %q", name, row.says)
		}
		if next, reply := Apply(c, e); reply.Code != exit.OK || next == c && name != "cleanup of something else" {
			t.Errorf("%s changes nothing: %+v", name, reply)
		}
	}
}

// A node that was proved silent may be forgotten by any command.
func TestLiveOfTheProven(t *testing.T) {
	c := must(t, running(t), Entry{Kind: KindNode, Node: &Node{Name: "b", Clear: true,
		Set: map[string]string{"in_ccm": "false", "join": "down", "expected": "down", attrUnproven: ""}}})
	if _, _, err := Live(c, change(Op{Kind: cib.OpDelete, Section: "status", Data: `<node_state uname="b"/>`}), both); err != nil {
		t.Error(err)
	}
}

// An upgrade does what the leader's release knows, whatever the word in the log does elsewhere.
func TestLiveUpgrade(t *testing.T) {
	old := running(t).Root().With("validate-with", "pacemaker-1.2")
	old = old.ReplaceChild(0, old.Child("configuration").Append(cib.New("op_defaults").Append(cib.New("meta_attributes", "id", "m").Append(
		cib.New("rule", "id", "r1", "score", "0"), cib.New("rule", "id", "r2", "score", "0"), cib.New("nvpair", "id", "n", "name", "timeout", "value", "5s")))))
	c, err := cib.FromRoot(old)
	if err != nil {
		t.Fatal(err)
	}
	e, _, err := Live(c, change(Op{Kind: cib.OpUpgrade}), both)
	if err != nil || e.Change.Ops[0].Kind != cib.OpPatch {
		t.Fatal(e.Change, err)
	}
	want, _, _ := cib.Upgrade(old)
	if next := must(t, c, e); !cib.Equal(next.Configuration(), want.Child("configuration")) || next.Root().Get("validate-with") != cib.CurrentSchema {
		t.Errorf("got\n%s\nwant\n%s", next.Root(), want)
	}
}

// A configuration of another time: members keep their places and ids, whatever it says of them.
func TestLiveMembers(t *testing.T) {
	c := running(t)
	doc := strings.NewReplacer(`<node id="1" uname="a"/>`, `<node id="2" uname="old"/><node id="7" uname="a"><instance_attributes id="i"><nvpair id="s" name="standby" value="on"/></instance_attributes></node>`,
		`<node id="2" uname="b"/>`, `<node id="9" uname="later"/>`).Replace(c.Root().String())
	e, pin, err := Live(c, change(Op{Kind: cib.OpReplace, Data: doc}), both)
	if err != nil || !pin {
		t.Fatal(pin, err)
	}
	next := must(t, c, e)
	var got []string
	for n := range next.Section("nodes").Each("node") {
		got = append(got, n.ID()+n.Get("uname"))
	}
	if !slices.Equal(got, []string{"1a", "9later", "2b"}) || next.FindID("s") == nil {
		t.Errorf("nodes are %v\n%s", got, next.Section("nodes"))
	}
}

// Whatever document is pushed, and however, the nodes' reports and the members are there afterwards.
func TestPropLive(t *testing.T) {
	c := running(t)
	rapid.Check(t, func(t *rapid.T) {
		root := c.Root()
		for range rapid.IntRange(1, 6).Draw(t, "edits") {
			var paths []cib.Path
			for p := range cib.Walk(root) {
				if len(p) > 0 {
					paths = append(paths, slices.Clone(p))
				}
			}
			if len(paths) == 0 {
				break
			}
			p := rapid.SampledFrom(paths).Draw(t, "where")
			if rapid.Bool().Draw(t, "delete") {
				root = p.Set(root, nil)
			} else {
				root = p.Set(root, p.In(root).With("id", rapid.SampledFrom([]string{"1", "2", "z"}).Draw(t, "id")))
			}
		}
		root = root.With("epoch", "90")
		op := Op{Kind: cib.OpReplace, Data: root.String()}
		if rapid.Bool().Draw(t, "patch") {
			patch := cib.Diff(c.Root(), root)
			patch.Source, patch.Target = nil, nil
			op = Op{Kind: cib.OpPatch, Data: patch.XML().String()}
		}
		e, _, err := Live(c, change(op), both)
		if err != nil {
			return // nothing happens
		}
		next, _ := Apply(c, e)
		if !cib.Equal(next.Status(), c.Status()) && !cib.Equal(histories(next), histories(c)) {
			t.Fatalf("%s %s\nmade of the status\n%s", op.Kind, op.Data, next.Status())
		}
		for n := range c.Section("nodes").Each("node") {
			if next.Section("nodes").IndexFunc(func(m *cib.Element) bool { return m.ID() == n.ID() && m.Get("uname") == n.Get("uname") }) < 0 {
				t.Fatalf("%s %s\nmade of the nodes\n%s", op.Kind, op.Data, next.Section("nodes"))
			}
		}
	})
}

// histories are the states of the nodes without their transient attributes.
func histories(c *cib.CIB) *cib.Element {
	out := cib.New("status")
	for s := range c.Status().Each("node_state") {
		out = out.Append(without(s, func(e *cib.Element) bool { return e.Name() != "lrm" }))
	}
	return out
}
