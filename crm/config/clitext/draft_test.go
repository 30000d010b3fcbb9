package clitext

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
)

// load makes a draft of a text.
func load(t *testing.T, text string) *Draft {
	t.Helper()
	d := NewDraft(nil)
	if err := d.Load(text, LoadUpdate); err != nil {
		t.Fatal(err)
	}
	return d
}

// shown is the whole draft as text.
func shown(t *testing.T, d *Draft) string {
	t.Helper()
	text, err := d.Show(nil, nil, ShowOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

const site = "primitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\nprimitive d Dummy\nprimitive e Dummy\n"

// TestEdits: what a change of the configuration does to the rest of it.
func TestEdits(t *testing.T) {
	remove := func(ids ...string) func(*Draft) error {
		return func(d *Draft) error { _, err := d.Delete(ids...); return err }
	}
	update := func(text string) func(*Draft) error {
		return func(d *Draft) error { return d.Load(text, LoadUpdate) }
	}
	define := func(text string) func(*Draft) error {
		return func(d *Draft) error {
			statements, err := Statements(text)
			if err != nil {
				return err
			}
			return d.Define(statements[0], Create)
		}
	}
	for _, tt := range []struct {
		name, before string
		edit         func(*Draft) error
		after        string // only what is no primitive
	}{
		{"a constraint goes with its resource", "location l a 5: n\norder o a b\n", remove("a"), ""},
		{"a set loses a member", "order o a b ( c d )\n", remove("b"), "order o a ( c d )\n"},
		{"two that remain are no set any more", "order o Serialize: a b ( c d )\n", remove("b", "d"), "order o Serialize: a c\n"},
		{"the order of two in a colocation set turns round", "colocation k inf: a b c\n", remove("b"), "colocation k inf: c a\n"},
		{"two that remain of sets keep their order", "colocation k inf: ( c d ) ( a b )\n", remove("d", "b"), "colocation k inf: c a\n"},
		{"two that do not depend on each other stay a set", "colocation k inf: d ( a b c )\n", remove("d", "b"), "colocation k inf: ( a c )\n"},
		{"the second of two sets still starts", "order o a:promote b c\n", remove("c"), "order o a:promote b:start\n"},
		{"a set keeps its own score", `xml <rsc_colocation id="k" score="INFINITY"><resource_set id="s" score="-INFINITY"><resource_ref id="a"/><resource_ref id="b"/><resource_ref id="c"/></resource_set></rsc_colocation>` + "\n",
			func(d *Draft) error {
				_, err := d.Delete("c")
				if set := cib.FindID(d.Configuration(), "s"); err == nil && (set.Get("score") != "-INFINITY" || len(set.Children()) != 2) {
					return fmt.Errorf("the set is %v", set)
				}
				return remove("k")(d)
			}, ""},
		{"a set that is listed elsewhere still counts", `xml <rsc_order id="o"><resource_set id="s"><resource_ref id="a"/></resource_set><resource_set id="u"><resource_ref id="e"/></resource_set></rsc_order>` + "\n" +
			`xml <rsc_order id="p"><resource_set id-ref="s"/><resource_set id="t"><resource_ref id="b"/><resource_ref id="c"/></resource_set></rsc_order>` + "\n",
			func(d *Draft) error {
				if _, err := d.Delete("c"); err != nil {
					return err
				}
				return remove("p", "o")(d)
			}, ""},
		{"a tag follows out of a group", "group g a b\ntag t g b c\n", remove("g"), "tag t a b c\n"},
		{"permissions follow a new name", "role r deny ref:a deny meta:a:x write location:a read ref:b\n", func(d *Draft) error { return d.Rename("a", "z") },
			"role r \\\n\tdeny ref:z \\\n\tdeny meta:z:x \\\n\twrite location:z \\\n\tread ref:b\n"},
		{"a group loses a member", "group g a b\n", remove("a"), "group g b\n"},
		{"an empty group goes, and what is about it", "group g a\nlocation l g 5: n\n", remove("a"), ""},
		{"constraints follow into a clone", "location l a 5: n\ncolocation k inf: b a\norder o ( a c ) b\n", define("clone x a"),
			"clone x a\ncolocation k inf: b x\nlocation l x 5: n\norder o ( x c ) b\n"},
		{"constraints follow into a group, but for those between its members", "location l a 5: n\norder o a b\norder p b c\n", define("group g a b"),
			"group g a b\nlocation l g 5: n\norder o a b\norder p g c\n"},
		{"a new member of a group keeps its constraints", "group g a\nlocation l b 5: n\norder o c b\n", func(d *Draft) error { return d.AddToGroup("g", "b", "", "") },
			"group g a b\nlocation l b 5: n\norder o c b\n"},
		{"constraints follow into a cloned group that grows", "group g a\nclone x g\nlocation l b 5: n\n", func(d *Draft) error { return d.AddToGroup("g", "b", "", "") },
			"group g a b\nclone x g\nlocation l x 5: n\n"},
		{"a text says itself what its constraints are about", "location l a 5: n\nlocation m a 6: n\n", update("clone x a\nlocation m a 7: n\n"), "clone x a\nlocation l x 5: n\nlocation m a 7: n\n"},
		{"constraints follow out of a promotable clone", "clone x a meta promotable=true\nlocation l x role=Promoted 5: n\ncolocation k inf: b x:Promoted\norder o x:promote b:start\n", remove("x"),
			"colocation k inf: b a\nlocation l a 5: n\norder o a:start b:start\n"},
		{"constraints follow out of a group", "group g a b\nlocation l g rule 5: x eq 1\ncolocation k inf: c g\ncolocation m inf: g d\norder o ( g c ) d\n", remove("g"),
			"colocation k inf: c a\ncolocation m inf: a d\ncolocation m-b inf: b d\nlocation l a \\\n\trule 5: x eq 1\nlocation l-b b \\\n\trule 5: x eq 1\norder o ( a b c ) d\n"},
		{"constraints follow out of a clone that loses its group", "group g a b\nclone x g\nlocation l x 5: n\n", remove("g"), "location l a 5: n\nlocation l-b b 5: n\n"},
		{"members of a deleted group stay", "group g a b\nclone k g\n", remove("g"), ""},
		{"a device leaves its levels", "fencing_topology n: a,b c\n", remove("a"), "fencing_topology \\\n\tn: b c\n"},
		{"a tag loses a member", "tag t a b\n", remove("a"), "tag t b\n"},
		{"members change groups", "group g a b\ngroup h c d\n", update("group g a c\ngroup h b d\n"), "group g a c\ngroup h b d\n"},
		{"a group goes into a clone that held another", "group g a b\nclone k c\n", update("clone k g\n"), "group g a b\nclone k g\n"},
		{"properties add up", "property x=1\n", update("property y=2\n"), "property cib-bootstrap-options: \\\n\tx=1 \\\n\ty=2\n"},
		{"properties change", "property x=1 y=2\n", update("property x=3\n"), "property cib-bootstrap-options: \\\n\tx=3 \\\n\ty=2\n"},
		{"a node gets attributes beside its own", "node n attributes x=1 y=1\n", define("node n attributes y=2 z=3"), "node n \\\n\tattributes x=1 y=2 z=3\n"},
		{"options with a rule get a set of their own", "rsc_defaults x=1\n", define("rsc_defaults rule #uname eq n x=2"),
			"rsc_defaults rsc-options: \\\n\tx=1\nrsc_defaults rsc-options-rule: \\\n\trule #uname eq n \\\n\tx=2\n"},
		{"options without a rule go into no set that has one", "rsc_defaults rsc-options: rule #uname eq n x=2\n", define("rsc_defaults x=1"),
			"rsc_defaults rsc-options: \\\n\trule #uname eq n \\\n\tx=2\nrsc_defaults rsc-options-always: \\\n\tx=1\n"},
		{"an option keeps its value when none is given", "property x=1\n", func(d *Draft) error {
			if err := d.Load("property x=\n", LoadUpdate); err == nil || !strings.Contains(err.Error(), "x has no value") {
				return fmt.Errorf("loading it gives %v", err)
			}
			return nil
		}, "property cib-bootstrap-options: \\\n\tx=1\n"},
		{"renaming changes what refers", "group g a b\nlocation l g 5: n\norder o c g\n", func(d *Draft) error { return d.Rename("g", "h") }, "group h a b\nlocation l h 5: n\norder o c h\n"},
		{"renaming a member", "group g a b\ntag t a\n", func(d *Draft) error { return d.Rename("a", "z") }, "group g z b\ntag t z\n"},
		{"push keeps only what the text has", "location l a 5: n\n", func(d *Draft) error { return d.Load(site+"location m a 5: n\n", LoadPush) }, "location m a 5: n\n"},
		{"text without an object deletes it on edit", "location l a 5: n\nlocation m a 6: n\n",
			func(d *Draft) error {
				_, err := d.Edit([]string{"l", "m"}, "location m a 7: n\n")
				return err
			}, "location m a 7: n\n"},
		{"properties left out on edit go", "property x=1 y=2\n",
			func(d *Draft) error {
				_, err := d.Edit([]string{"cib-bootstrap-options"}, "property cib-bootstrap-options: y=2\n")
				return err
			}, "property cib-bootstrap-options: \\\n\ty=2\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := load(t, site+tt.before)
			if err := tt.edit(d); err != nil {
				t.Fatal(err)
			}
			var rest strings.Builder
			for line := range strings.Lines(shown(t, d)) {
				if !strings.HasPrefix(line, "primitive ") {
					rest.WriteString(line)
				}
			}
			if rest.String() != tt.after {
				t.Errorf("got:\n%s\nwant:\n%s", rest.String(), tt.after)
			}
			again := NewDraft(d.Configuration())
			for id, n := range again.ids {
				if d.ids[id] != n {
					t.Errorf("id %s is counted %d times, is there %d times", id, d.ids[id], n)
				}
			}
		})
	}
}

// TestErrors: each says the line, the word and what to do; nothing is changed.
func TestErrors(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"primitve x Dummy", `line 6: at "primitve": unknown object; did you mean primitive?`},
		{"primitive", `line 6: the id of the primitive is missing at the end; add it`},
		{"primitive x", `line 6: the resource agent (class:provider:type) is missing at the end; add it`},
		{"primitive x ocf:heartbeat:", `at "ocf:heartbeat:": not a resource agent`},
		{"primitive x Dummy op", `the operation name is missing`},
		{"primitive x Dummy op monitor 10s", `at "10s": expected name=value after op monitor`},
		{"primitive x Dummy params a = b", `at "=": expected name=value`},
		{"primitive x @nosuch", `there is no rsc_template "nosuch"; define it first`},
		{"primitive 'a b' Dummy", `"a b" is not a valid id`},
		{"group g", `group g has no resource; specify one`},
		{"group g a nosuch", `at "nosuch": there is no such resource; define it first`},
		{"group g a a", `a is listed twice in g`},
		{"group g a\nclone k a", `line 7: at "a": a is already in group g; remove it from there first`},
		{"clone k a b", `a clone can contain only one resource; put the resources in a group`},
		{"location l a n", `at "n": expected SCORE: NODE (with the colon), or the keyword rule`},
		{"location l a 5: n m", `at "m": not expected here; a location constraint takes only one node`},
		{"location l a rule 5: x eq", `the value to compare with is missing`},
		{"location l a rule 5: x equals y", `unknown comparison; use one of lt, gt`},
		{"location l a rule 5: x eq 1 and y eq 2 or z eq 3", `a rule cannot have both "and" and "or"`},
		{"location l a rule 5: date in", `a range needs start=, end= or both`},
		{"location l { a b 5: n", `the brace is not closed`},
		{"colocation k a b", `expected a score followed by a colon`},
		{"colocation k inf: a", `a colocation needs two resources`},
		{"colocation k inf: ( a b", `the bracket is not closed; add )`},
		{"colocation k inf: ( a ( b ) )", `resource sets cannot be nested`},
		{"order o Sometimes: a b", `unknown kind of order constraint; use Mandatory, Optional or Serialize`},
		{"order o a b symetrical=false", `not expected here; use symmetrical=`},
		{"rsc_ticket t a", `expected the ticket name followed by a colon`},
		{"tag t", `tag t is empty`},
		{"role r look cib", `expected read, write or deny`},
		{"role r read everything", `not a valid selector for a role`},
		{"fencing_topology n:", `no fencing device given`},
		{"fencing_topology n: a,,b", `a device name is missing before or after a comma`},
		{"bundle bu network x=y", `bundle bu has no container engine`},
		{"alert x mail select problems attributes", `only if you list the attribute names`},
		{"alert x", `the path of the alert program is missing`},
		{"user joe role:r", `the keyword "user" is obsolete ACL syntax`},
		{`primitive x Dummy params p="open`, `line 6: the quote is not closed`},
		{"monitor nosuch 10s", `there is no such primitive`},
		{"xml <primitive", `not well-formed XML`},
		{"primitive x Dummy op monitor interval=1 id=dup op start id=dup", `the id "dup" is already in use`},
	} {
		t.Run(tt.text, func(t *testing.T) {
			d := load(t, site)
			before := d.Configuration()
			err := d.Load("\n\n\n\n\n"+tt.text+"\n", LoadUpdate)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v\nwant …%s…", err, tt.want)
			}
			if d.Configuration() != before {
				t.Error("the configuration was changed all the same")
			}
		})
	}
}

// Ids of many parts are found without trying all that are taken.
func TestLongRule(t *testing.T) {
	const terms = 50_000
	began := time.Now()
	d := load(t, "primitive a Dummy\nlocation l a rule 5: "+strings.Repeat("zone eq north or ", terms-1)+"zone eq south")
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("%d terms took %v", terms, took)
	}
	if text := shown(t, d); strings.Count(text, "north") != terms-1 {
		t.Errorf("%d terms are shown, want %d", strings.Count(text, "north")+1, terms)
	}
}
