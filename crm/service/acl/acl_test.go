package acl

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	_ "systole/integration/structure/seeded"
)

// site is a CIB with one role for user alice.
func site(t testing.TB, permissions string) *cib.CIB {
	t.Helper()
	c, err := cib.ParseCIB([]byte(`<cib admin_epoch="1" epoch="9" num_updates="3" validate-with="pacemaker-3.9" dc-uuid="1">
<configuration>
 <crm_config><cluster_property_set id="o"><nvpair id="o-a" name="enable-acl" value="true"/></cluster_property_set></crm_config>
 <nodes><node id="1" uname="north"><instance_attributes id="n1"><nvpair id="n1-s" name="standby" value="off"/></instance_attributes></node></nodes>
 <resources>
  <primitive id="db" class="ocf" provider="p" type="Dummy"><instance_attributes id="dbp"><nvpair id="dbp-w" name="passwd" value="hunter2"/><nvpair id="dbp-u" name="user" value="joe"/></instance_attributes>
   <meta_attributes id="dbm"><nvpair id="dbm-r" name="target-role" value="Started"/></meta_attributes></primitive>
  <primitive id="web" class="ocf" provider="p" type="Dummy"/>
 </resources>
 <constraints><rsc_location id="l1" rsc="web" node="north" score="5"/></constraints>
 <acls><acl_target id="alice"><role id="r"/></acl_target><acl_group id="ops"><role id="r"/></acl_group><acl_target id="7" name="carol"><role id="r"/></acl_target><acl_target id="web"><role id="r"/></acl_target>
  <acl_role id="r">` + permissions + `</acl_role></acls>
</configuration>
<status><node_state id="1" uname="north"><lrm id="1"><lrm_resources><lrm_resource id="db"><lrm_rsc_op id="db_last_0" exit-reason="login with hunter2 failed"/></lrm_resource></lrm_resources></lrm></node_state></status>
</cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func viewOf(t testing.TB, c *cib.CIB) *Sight {
	t.Helper()
	s, err := Look(c, User{Name: "alice"}, time.Now(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

const (
	readAll = `<acl_permission id="p1" kind="read" xpath="/cib"/>`
	noPass  = `<acl_permission id="p2" kind="deny" xpath="//nvpair[@name='passwd']"/>`
)

// What is shown is what cibadmin 2.1.5 shows a user of the same roles, except for the
// document's settings and empty sections, without which no tool could go on.
func TestShown(t *testing.T) {
	for _, tt := range []struct{ name, permissions, there, gone string }{
		{"everything", readAll, "hunter2 joe north l1", ""},
		{"without one thing", readAll + noPass, "joe north login", "hunter2 dbp-w"},
		{"in any order", noPass + readAll, "joe north", "hunter2 dbp-w"},
		{"one by its id", `<acl_permission id="p" kind="read" reference="web"/>`, `<primitive id="web" class="ocf"`, `"db" north joe rsc_location dc-uuid`},
		{"by type", `<acl_permission id="p" kind="read" object-type="primitive"/>`, "joe web", "north rsc_location"},
		{"by type and attribute", `<acl_permission id="p" kind="read" object-type="node" attribute="uname"/>`, "north standby", "joe rsc_location"},
		{"an island has only ids around it", `<acl_permission id="p" kind="deny" reference="db"/><acl_permission id="q" kind="read" xpath="//nvpair[@name='user']"/>`, `joe <primitive id="db">`, "hunter2 Dummy target-role"},
		{"deny, then write, then read", `<acl_permission id="p" kind="write" reference="db"/><acl_permission id="q" kind="deny" xpath="//primitive[@id='db']"/><acl_permission id="s" kind="read" xpath="//primitive"/>`, "web", "joe hunter2"},
	} {
		text := viewOf(t, site(t, tt.permissions)).Shown().String()
		for _, w := range strings.Fields(strings.ReplaceAll(strings.ReplaceAll(tt.there, `<primitive id="web" class="ocf"`, `class="ocf"`), `<primitive id="db">`, `id="db"`)) {
			if !strings.Contains(text, w) {
				t.Errorf("%s: %s is missing in\n%s", tt.name, w, text)
			}
		}
		for _, w := range strings.Fields(tt.gone) {
			if strings.Contains(text, w) {
				t.Errorf("%s: %s stands in\n%s", tt.name, w, text)
			}
		}
		if !strings.Contains(text, `epoch="9"`) || !strings.Contains(text, "<resources") {
			t.Errorf("%s: no whole document:\n%s", tt.name, text)
		}
	}
}

func TestWho(t *testing.T) {
	c := site(t, readAll)
	for _, tt := range []struct {
		user User
		sees bool
	}{
		{User{Name: "alice"}, true}, {User{Name: "bob"}, false}, {User{Name: "bob", Groups: []string{"users", "ops"}}, true},
		{User{Name: "carol"}, true}, {User{Name: "7"}, false}, {User{}, false},
	} {
		if s, err := Look(c, tt.user, time.Now(), nil); (err == nil && s != nil) != tt.sees || err != nil && exit.Of(err) != exit.InsufficientPriv {
			t.Errorf("%+v: %v", tt.user, err)
		}
	}
	broken := site(t, readAll+`<acl_permission id="bad" kind="deny" xpath="//nvpair[[["/>`)
	if _, err := Look(broken, User{Name: "alice"}, time.Now(), nil); err == nil || !strings.Contains(err.Error(), `invalid permission ("bad")`) {
		t.Errorf("a permission that hides something unknown: %v", err)
	}
	off, err := cib.ParseCIB([]byte(strings.Replace(c.String(), `name="enable-acl" value="true"`, `name="enable-acl" value="false"`, 1)))
	if err != nil {
		t.Fatal(err)
	}
	if s, err := Look(off, User{Name: "bob"}, time.Now(), nil); s != nil || err != nil {
		t.Errorf("lists that are not in force: %v, %v", s, err)
	}
}

func TestChanges(t *testing.T) {
	const operator = readAll + noPass +
		`<acl_permission id="o1" kind="write" xpath="//meta_attributes/nvpair[@name='target-role']"/>` +
		`<acl_permission id="o2" kind="write" xpath="//constraints"/>` +
		`<acl_permission id="o3" kind="write" xpath="//nodes/node/instance_attributes/nvpair[@name='standby']"/>`
	const writer = `<acl_permission id="w1" kind="write" xpath="/cib"/>` + noPass
	for _, tt := range []struct {
		name, permissions string
		op                cib.Op
		allowed           bool
	}{
		{"stop", operator, cib.Op{Kind: cib.OpModify, Data: pair("dbm-r", "target-role", "Stopped")}, true},
		{"stop what had no attributes", operator, inside("web", "meta_attributes", pair("x", "target-role", "Stopped")), true},
		{"another attribute", operator, inside("web", "meta_attributes", pair("x", "is-managed", "false")), false},
		{"an empty set", operator, inside("web", "meta_attributes"), false},
		{"move", operator, cib.Op{Kind: cib.OpCreate, Section: "constraints", Data: cib.New("rsc_location", "id", "cli-prefer-web", "rsc", "web", "node", "north", "score", "INFINITY")}, true},
		{"standby", operator, cib.Op{Kind: cib.OpModify, Data: pair("n1-s", "standby", "on")}, true},
		{"online again", operator, cib.Op{Kind: cib.OpDelete, XPath: "//nvpair[@id='n1-s']"}, true},
		{"with its set", operator, cib.Op{Kind: cib.OpDelete, XPath: "//instance_attributes[@id='n1']"}, true},
		{"a resource", operator, cib.Op{Kind: cib.OpDelete, XPath: "//primitive[@id='web']"}, false},
		{"a role of one's own", operator, cib.Op{Kind: cib.OpModify, Section: "acls", AllowCreate: true, Data: cib.New("acl_target", "id", "alice").Append(cib.New("role", "id", "s"))}, false},
		{"roles by the name of a resource", readAll + `<acl_permission id="q" kind="write" reference="web"/>`, cib.Op{Kind: cib.OpDelete, XPath: "//acl_target[@id='web']/role"}, false},
		{"the resource of that name", readAll + `<acl_permission id="q" kind="write" reference="web"/>`, cib.Op{Kind: cib.OpModify, Data: cib.New("primitive", "id", "web", "description", "x")}, true},
		{"a read closer than a write", `<acl_permission id="w1" kind="write" xpath="/cib"/><acl_permission id="q" kind="read" reference="db"/>`, cib.Op{Kind: cib.OpModify, Data: pair("dbp-u", "user", "x")}, false},
		{"beside what is hidden", writer, cib.Op{Kind: cib.OpModify, Data: pair("dbp-u", "user", "x")}, true},
		{"a resource with something hidden", writer, cib.Op{Kind: cib.OpDelete, XPath: "//primitive[@id='db']"}, false},
		{"a new one of the hidden kind", writer, inside("web", "instance_attributes", pair("x", "passwd", "mine")), false},
	} {
		c := site(t, tt.permissions)
		s := viewOf(t, c)
		shown, err := cib.FromRoot(s.Shown())
		if err != nil {
			t.Fatal(err)
		}
		next, err := shown.Apply([]cib.Op{tt.op}, nil, cib.Stamp{})
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
			continue
		}
		after, err := s.Change(next.Root())
		if (err == nil) != tt.allowed || err != nil && exit.Of(err) != exit.InsufficientPriv {
			t.Errorf("%s: %v, want allowed: %t", tt.name, err, tt.allowed)
		}
		if err == nil && (!strings.Contains(after.String(), "hunter2") || cib.Equal(after, c.Root())) {
			t.Errorf("%s: became\n%s", tt.name, after)
		}
	}
}

func pair(id, name, value string) *cib.Element {
	return cib.New("nvpair", "id", id, "name", name, "value", value)
}

func inside(rsc, set string, pairs ...*cib.Element) cib.Op {
	return cib.Op{Kind: cib.OpModify, Section: "resources", Data: cib.New("primitive", "id", rsc).Append(cib.New(set, "id", rsc+"-set").Append(pairs...))}
}

// draw makes a CIB in which every value is a word of its own, and roles that are about parts of it.
func draw(t *rapid.T) *cib.CIB {
	n := 0
	word := func() string { n++; return fmt.Sprintf("w%04dx", n) }
	var tree func(depth int) *cib.Element
	tree = func(depth int) *cib.Element {
		e := cib.New(rapid.SampledFrom([]string{"primitive", "group", "nvpair", "meta_attributes"}).Draw(t, "tag"), "id", word(), "name", word(), "value", word())
		for range rapid.IntRange(0, 3-depth).Draw(t, "children") {
			e = e.Append(tree(depth + 1))
		}
		return e
	}
	resources := cib.New("resources")
	for range rapid.IntRange(1, 4).Draw(t, "resources") {
		resources = resources.Append(tree(0))
	}
	role := cib.New("acl_role", "id", "role")
	for i := range rapid.IntRange(1, 6).Draw(t, "permissions") {
		p := cib.New("acl_permission", "id", fmt.Sprint("permission", i), "kind", rapid.SampledFrom([]string{"read", "write", "deny"}).Draw(t, "kind"))
		id := fmt.Sprintf("w%04dx", rapid.IntRange(1, n).Draw(t, "about"))
		switch rapid.IntRange(0, 3).Draw(t, "by") {
		case 0:
			p = p.With("reference", id)
		case 1:
			p = p.With("xpath", "//*[@id='"+id+"' or @name='"+id+"']")
		case 2:
			p = p.With("object-type", rapid.SampledFrom([]string{"primitive", "nvpair", "resources"}).Draw(t, "type"))
		case 3:
			p = p.With("xpath", "/cib")
		}
		role = role.Append(p)
	}
	acls := cib.New("acls").Append(cib.New("acl_target", "id", "alice").Append(cib.New("role", "id", "role")), role)
	crmConfig := cib.New("crm_config").Append(cib.New("cluster_property_set", "id", "o").Append(pair("o-a", "enable-acl", "true")))
	c, err := cib.FromRoot(cib.New("cib", "epoch", "1").Append(cib.New("configuration").Append(crmConfig, cib.New("nodes"), resources, cib.New("constraints"), acls), cib.New("status")))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// rightAt is the slow and obvious rule: go up until a permission is about the element.
func rightAt(c *cib.CIB, at cib.Path) string {
	for {
		best := ""
		for p := range c.Section("acls").Child("acl_role").Each("acl_permission") {
			e := at.In(c.Root())
			hit := e.ID() == p.Get("reference") && p.Get("reference") != "" || e.Name() == p.Get("object-type")
			if x := p.Get("xpath"); x != "" {
				found, _ := cib.Select(c.Root(), x)
				for _, f := range found {
					hit = hit || f == e
				}
			}
			if hit && (best == "" || best == "read" || p.Get("kind") == "deny") {
				best = p.Get("kind")
			}
		}
		up, ok := at.Parent()
		if best != "" || !ok {
			return best
		}
		at = up
	}
}

// No value of an element that may not be read is shown, all others are, and what was
// not touched comes back as it was.
func TestPropHiddenStaysHidden(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := draw(t)
		s, err := Look(c, User{Name: "alice"}, time.Now(), nil)
		if err != nil {
			t.Fatal(err)
		}
		text := s.Shown().String()
		section := s.Shown().Path("configuration", "resources").String() // the roles name what they are about
		for at, e := range cib.Walk(c.Section("resources")) {
			at = append(cib.Path{0, 2}, at...)
			right := rightAt(c, at)
			readable := right == "read" || right == "write"
			for _, a := range e.Attrs() {
				shown := strings.Contains(section, `"`+a.Value+`"`)
				if a.Name != "id" && shown != readable || a.Name == "id" && readable && !shown {
					t.Fatalf("%s=%q, right %q, shown: %t\n%s\n%s", a.Name, a.Value, right, shown, c, text)
				}
				if told := s.Blot("about " + a.Value); !strings.Contains(text, a.Value) && strings.Contains(told, a.Value) {
					t.Fatalf("an error reveals %q", a.Value)
				}
			}
		}
		reread, err := cib.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if back, err := s.Change(reread); err != nil || !cib.Equal(back, c.Root()) {
			t.Fatalf("unchanged, and yet: %v\n%s\n%s", err, c, back)
		}
	})
}

// A change that is let through differs only where the user may write.
func TestPropOnlyWhatMayBeWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := draw(t)
		s, err := Look(c, User{Name: "alice"}, time.Now(), nil)
		if err != nil {
			t.Fatal(err)
		}
		var all []cib.Path
		for at := range cib.Walk(s.Shown().Path("configuration", "resources")) {
			if len(at) > 0 {
				all = append(all, append(cib.Path{0, s.Shown().Child("configuration").IndexFunc(func(e *cib.Element) bool { return e.Name() == "resources" })}, at...))
			}
		}
		if len(all) == 0 {
			return
		}
		at := rapid.SampledFrom(all).Draw(t, "at")
		e := at.In(s.Shown())
		id := e.ID()
		var next *cib.Element
		remove := rapid.Bool().Draw(t, "remove")
		if !remove {
			next = e.With("description", "new")
		}
		after, err := s.Change(at.Set(s.Shown(), next))
		for real, x := range cib.Walk(c.Root()) {
			if x.ID() != id || x.Name() != e.Name() {
				continue
			}
			may := rightAt(c, real) == "write"
			if remove {
				for below := range cib.Walk(x) {
					may = may && rightAt(c, append(real[:len(real):len(real)], below...)) == "write"
				}
				if x.Name() == "meta_attributes" {
					may = may || err == nil && len(x.AttrList()) == 1
				}
			}
			if may != (err == nil) {
				t.Fatalf("remove %t of %s: %v, may: %t\n%s", remove, x, err, may, c)
			}
			if err == nil && cib.Equal(after, c.Root()) {
				t.Fatalf("nothing became of the change of %s", x)
			}
		}
	})
}

// A person with few rights in a large cluster must not keep the daemon busy.
func BenchmarkLook(b *testing.B) {
	resources := cib.New("resources")
	status := cib.New("lrm_resources")
	for i := range 5000 {
		id := fmt.Sprintf("rsc-%d", i)
		resources = resources.WithChildren(append(resources.Children(), cib.New("primitive", "id", id, "class", "ocf", "provider", "p", "type", "Dummy").Append(
			cib.New("instance_attributes", "id", id+"-params").Append(pair(id+"-a", "a", "value of "+id), pair(id+"-p", "passwd", "password of "+id))))...)
		status = status.WithChildren(append(status.Children(), cib.New("lrm_resource", "id", id).Append(cib.New("lrm_rsc_op", "id", id+"_last_0", "exit-reason", "about "+id)))...)
	}
	for name, permissions := range map[string]string{"all but passwords": readAll + noPass, "one resource": `<acl_permission id="p" kind="read" reference="rsc-7"/>`} {
		b.Run(name, func(b *testing.B) {
			root := site(b, permissions).Root()
			conf := root.Child("configuration")
			conf = conf.ReplaceChild(conf.IndexFunc(func(e *cib.Element) bool { return e.Name() == "resources" }), resources)
			c, err := cib.FromRoot(root.WithChildren(conf, cib.New("status").Append(cib.New("node_state", "id", "1").Append(cib.New("lrm", "id", "1").Append(status)))))
			if err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				s := viewOf(b, c)
				if _, err := s.Of(c.Root()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// Whatever a role is about, and whatever is sent back, nothing hidden is lost or revealed.
func FuzzChange(f *testing.F) {
	f.Add("//nvpair[@name='passwd']", "deny", `<cib epoch="9"><configuration><resources/></configuration></cib>`)
	f.Add("//primitive/@id", "write", `<cib><configuration><resources><primitive id="db"/><primitive id="db"/></resources></configuration><status/></cib>`)
	f.Add("/cib", "write", `<resources><group id="g"><primitive id="db"/></group></resources>`)
	f.Fuzz(func(t *testing.T, xpath, kind, doc string) {
		c := site(t, readAll+noPass)
		p := cib.New("acl_permission", "id", "fuzz", "kind", kind, "xpath", xpath)
		s, err := rules{user: "alice", permissions: []*cib.Element{c.FindID("p1"), c.FindID("p2"), p}}.view(c.Root())
		if err != nil {
			return
		}
		next, err := cib.Parse([]byte(doc))
		if err != nil {
			return
		}
		after, err := s.Change(next)
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("revealed: %v", err)
		}
		hidden := !strings.Contains(s.Shown().String(), "hunter2")
		if err == nil && hidden && !strings.Contains(after.String(), "hunter2") {
			t.Errorf("lost by\n%s\n%s", doc, after)
		}
	})
}
