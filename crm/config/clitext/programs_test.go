package clitext

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
)

// Programs put quotation marks around whole words, and write truth values in all spellings.
func TestSpellingsOfPrograms(t *testing.T) {
	for text, plain := range map[string]string{
		`primitive p Dummy params 'x=1 2' meta "priority=3"`:                      `primitive p Dummy params x="1 2" meta priority=3`,
		`primitive p Dummy 'description=my p' 'x=a=b'`:                            `primitive p Dummy description="my p" params x="a=b"`,
		`primitive p Dummy op 'monitor' 'interval=5s' 'depth=1'`:                  `primitive p Dummy op monitor interval=5s depth=1`,
		`primitive p Dummy params "a=b"=c`:                                        `primitive p Dummy params 'a=b'="c"`,
		`property '$id=mine' 'x=1 2'`:                                             `property mine: x="1 2"`,
		`location l a '-inf:' 'n'`:                                                `location l a -inf: n`,
		`location l a rule '$role=Promoted' '5:' '#uname' 'eq' 'n'`:               `location l a rule $role=Promoted 5: #uname eq n`,
		`colocation k 'inf:' a b 'node-attribute=rack'`:                           `colocation k inf: a b node-attribute=rack`,
		`order o ( a b sequential=yes ) [ c d require-all=1 ] symmetrical=off`:    `order o ( a b sequential=true ) ( c d ) symmetrical=false`,
		`order o a b sequential=No`:                                               `order o ( a b )`,
		`role r deny ref:a type:nvpair`:                                           `role r deny ref:a deny type:nvpair`,
		`role r read attr:name type:nvpair ref:a xpath://nodes`:                   `role r read xpath://nodes read ref:a read type:nvpair attr:name`,
		`role r write meta:a meta:b`:                                              `role r write meta:a write meta:b`,
		`role r read description="to look" status cib deny 'description=x' ref:a`: `role r read description="to look" status read description="to look" cib deny description=x ref:a`,
	} {
		d := NewDraft(nil)
		if err := d.Load(site+text, LoadUpdate); err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got, want := shown(t, d), shown(t, load(t, site+plain)); got != want || strings.Contains(got, "xml") {
			t.Errorf("%s is\n%s\nwant\n%s", text, got, want)
		}
	}
}

// Quotation marks inside an argument count as such if they enclose a value without blanks.
func TestQuotesInArguments(t *testing.T) {
	for arg, want := range map[string]string{
		`x="1"`: `1`, `x='1'`: `1`, `"x=1"`: `1`, `x="1 2"`: `"1 2"`, `x=1"2"3`: `1"2"3`, `x="1","2"`: `"1","2"`, `x="`: `"`,
	} {
		d := NewDraft(nil)
		if err := d.Define(FromArgs([]string{"op_defaults", `$id="mine"`, arg}), Create); err != nil {
			t.Errorf("%s: %v", arg, err)
		} else if nv := cib.FindID(d.Configuration(), "mine-x"); nv == nil || nv.Get("value") != want {
			t.Errorf("%s makes %v, want the value %s", arg, nv, want)
		}
	}
}

// Hiding a value changes nothing else in the text.
func TestHiddenValuesKeepTheForm(t *testing.T) {
	for _, text := range []string{
		"group g p a\nclone k g",
		"bundle u docker image=i primitive p",
		`xml <group id="g" unknown="1"><primitive id="p" class="lsb" type="x"><instance_attributes id="s"><nvpair id="n" name="passwd" value="sesame"/></instance_attributes></primitive></group>`,
	} {
		d := load(t, site+"primitive p Dummy params passwd=sesame\n"+text)
		got, err := d.Show([]string{"obscure:passw*"}, nil, ShowOptions{})
		want := strings.NewReplacer(`"sesame"`, `"******"`, `sesame`, `"******"`).Replace(shown(t, d))
		if err != nil || got != want {
			t.Errorf("%v:\n%s\nwant\n%s", err, got, want)
		}
	}
}

func TestSelectionByPattern(t *testing.T) {
	d := load(t, "primitive web Dummy\nprimitive web2 Dummy\nprimitive db Dummy\nlocation web-here web 5: n")
	for selection, want := range map[string]string{
		"web*": "web web2 web-here", "web?": "web2", "[dx]b": "db", "web* and type:primitive": "web web2", "d* web": "web db", "x*": "", "[": "",
	} {
		ids, err := d.Select(strings.Fields(selection), nil)
		if got := strings.Join(ids, " "); got != want || (err != nil) != (want == "") {
			t.Errorf("%s selects %q (%v), want %q", selection, got, err, want)
		}
	}
}

// A statement that says what is so already is no error, and changes nothing.
func TestDefineTwice(t *testing.T) {
	for _, text := range []string{
		"primitive p Dummy params x=1 op monitor interval=5s", "group g a b meta priority=1", "clone k a", "location l a rule 5: x eq 1",
		"order o a ( b c )", "tag t a b", "monitor a 5s:20s", "role r read cib", "fencing_topology n: a", `xml <rsc_order id="o" first="a" then="b"/>`,
		"node n attributes rule date gt 2030-01-01 x=1", "node n attributes x=1 utilization y=2", "alert m /bin/true to root",
	} {
		statements, err := Statements(text)
		if err != nil {
			t.Fatal(err)
		}
		d := load(t, site)
		var first *cib.Element
		for range 2 {
			first = d.Configuration()
			if err := d.Define(statements[0], Create); err != nil {
				t.Errorf("%s: %v", text, err)
			}
		}
		if !cib.Equal(first, d.Configuration()) {
			t.Errorf("%s once:\n%s\ntwice:\n%s", text, first, d.Configuration())
		}
	}
}

// Renaming leaves an inner id as it is if the new one is taken, or if another object refers to it.
func TestRenameKeepsInnerIDs(t *testing.T) {
	for _, other := range []string{
		"primitive q Dummy params $id=new-instance_attributes y=1",
		"primitive q Dummy params $id-ref=old-instance_attributes",
	} {
		d := load(t, "primitive old Dummy params x=1 meta priority=1\n"+other)
		if err := d.Rename("old", "new"); err != nil {
			t.Errorf("%s: %v", other, err)
		} else if e := cib.FindID(d.Configuration(), "new"); e.Find("old-instance_attributes") == nil || e.Find("new-meta_attributes") == nil {
			t.Errorf("%s:\n%s", other, e)
		}
	}
}

// param{NAME} and meta{NAME} in a rule stand for a value of the resource, unless they are in quotation marks.
func TestValueSources(t *testing.T) {
	for word, want := range map[string]string{"param{size}": "param size", "meta{size}": "meta size", "literal{size}": "literal size", `"param{size}"`: " param{size}", `"x{size}"`: " x{size}"} {
		text := "location l a \\\n\trule 5: room gt " + word + "\n"
		d := load(t, text)
		x := cib.FindID(d.Configuration(), "l-rule-expression")
		if got := x.Get("value-source") + " " + x.Get("value"); got != want || shown(t, d) != text {
			t.Errorf("%s has source and value %q, want %q; it is shown as\n%s", word, got, want, shown(t, d))
		}
	}
}
