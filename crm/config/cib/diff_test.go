package cib

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"systole/crm/api/exit"
)

// Apply(old, Diff(old, new)) is new, also after a trip through XML.
func TestPatchMakesNewOfOld(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		old := drawDocument(t)
		var new *Element
		if rapid.Bool().Draw(t, "unrelated") {
			new = drawDocument(t)
		} else {
			new = mutated(t, old)
		}
		p := Diff(old, new)
		if p.Empty() != Equal(old, new) {
			t.Fatalf("Empty() = %v for\n%s\n%s", p.Empty(), old, new)
		}
		xml, err := Parse(p.XML().AppendXML(nil))
		if err != nil {
			t.Fatal(err)
		}
		read, err := ParsePatch(xml)
		if err != nil {
			t.Fatalf("%v\n%s", err, xml)
		}
		got, err := read.Apply(old)
		if err != nil {
			t.Fatalf("%v\nold %s\nnew %s\npatch %s", err, old, new, xml)
		}
		if !Equal(got, new) {
			t.Fatalf("got %s\nwant %s\nold %s\npatch %s", got, new, old, xml)
		}
	})
}

// What crm_diff prints for the same documents, in the cases where ids tell all siblings apart.
var diffCases = []struct{ name, old, new, want string }{
	{"attribute", `<p id="1" a="x" b="y"/>`, `<p id="1" a="z" c="y"/>`,
		`<change operation="modify" path="/cib/configuration/p[@id='1']"><change-list><change-attr name="a" operation="set" value="z"/>` +
			`<change-attr name="c" operation="set" value="y"/><change-attr name="b" operation="unset"/></change-list>` +
			`<change-result><p id="1" a="z" c="y"/></change-result></change>`},
	{"renamed", `<p id="1"/><p id="2"/>`, `<p id="1"/><p id="3"/>`,
		`<change operation="delete" path="/cib/configuration/p[@id='2']"/><change operation="create" path="/cib/configuration" position="1"><p id="3"/></change>`},
	{"swapped", `<p id="1"/><p id="2"/>`, `<p id="2"/><p id="1"/>`,
		`<change operation="move" path="/cib/configuration/p[@id='2']" position="0"/><change operation="move" path="/cib/configuration/p[@id='1']" position="1"/>`},
	{"shuffled", `<p id="1"/><q id="2"/><p id="3"/><p id="4"/><p id="5"/>`, `<p id="5"/><q id="2"/><p id="4"/><n id="9"/><p id="1"/><p id="3"/>`,
		`<change operation="move" path="/cib/configuration/p[@id='5']" position="0"/><change operation="move" path="/cib/configuration/p[@id='4']" position="2"/>` +
			`<change operation="create" path="/cib/configuration" position="3"><n id="9"/></change>` +
			`<change operation="move" path="/cib/configuration/p[@id='1']" position="4"/><change operation="move" path="/cib/configuration/p[@id='3']" position="5"/>`},
	{"comments", `<!--a--><p id="1"/><!--b--><q id="2"/>`, `<p id="1"/><q id="2"/><!--c-->`,
		`<change operation="delete" path="/cib/configuration/comment" position="0"/><change operation="delete" path="/cib/configuration/comment" position="1"/>` +
			`<change operation="create" path="/cib/configuration" position="2"><!--c--></change>`},
	{"inside before move", `<g id="1"><p id="3"/></g><g id="2"/>`, `<g id="2"/><g id="1"><p id="4"/></g>`,
		`<change operation="delete" path="/cib/configuration/g[@id='1']/p[@id='3']"/><change operation="move" path="/cib/configuration/g[@id='2']" position="0"/>` +
			`<change operation="create" path="/cib/configuration/g[@id='1']" position="0"><p id="4"/></change><change operation="move" path="/cib/configuration/g[@id='1']" position="1"/>`},
}

func diffDocument(t *testing.T, content string) *Element {
	t.Helper()
	return mustParse(t, `<cib crm_feature_set="3.16.1" admin_epoch="1" epoch="1" num_updates="1"><configuration>`+content+`</configuration></cib>`)
}

func TestDiffIsWrittenAsCrmDiffDoes(t *testing.T) {
	for _, c := range diffCases {
		t.Run(c.name, func(t *testing.T) {
			p := Diff(diffDocument(t, c.old), diffDocument(t, c.new))
			p.Source, p.Target = nil, nil
			want := mustParse(t, `<diff format="2">`+c.want+`</diff>`).String()
			if got := p.XML().String(); got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

// The genuine crm_diff and we read each other's patches. It needs the program
// that this package replaces, so it says so where there is none.
func TestCrmDiffAgrees(t *testing.T) {
	tool, err := exec.LookPath("/usr/sbin/crm_diff")
	if err != nil {
		t.Skip("no /usr/sbin/crm_diff (Debian: pacemaker-cli-utils) to compare with; the cases above hold its recorded output")
	}
	for _, c := range diffCases {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			old, new := diffDocument(t, c.old), diffDocument(t, c.new)
			oldFile, newFile := filepath.Join(dir, "old"), filepath.Join(dir, "new")
			writeFile(t, oldFile, old.String())
			writeFile(t, newFile, new.String())
			out, err := exec.CommandContext(t.Context(), tool, "-u", "-o", oldFile, "-n", newFile).Output()
			if code := err.(*exec.ExitError).ExitCode(); code != 1 {
				t.Fatalf("crm_diff ended with %d", code)
			}
			ours := Diff(old, new)
			ours.Source, ours.Target = nil, nil
			theirs := mustParse(t, string(out))
			if !Equal(theirs, ours.XML()) {
				t.Errorf("theirs\n%s\nours\n%s", theirs, ours.XML())
			}
			patchFile := filepath.Join(dir, "patch")
			writeFile(t, patchFile, ours.XML().String())
			out, err = exec.CommandContext(t.Context(), tool, "-o", oldFile, "-p", patchFile).Output()
			if err != nil {
				t.Fatal(err)
			}
			if got := mustParse(t, string(out)); !Equal(got, new) {
				t.Errorf("crm_diff -p made\n%s\nwant\n%s", got, new)
			}
		})
	}
}

func TestPatchThatDoesNotFit(t *testing.T) {
	root := diffDocument(t, `<p id="1"/>`)
	for path, change := range map[string]string{
		"modify missing": `<change operation="modify" path="/cib/configuration/p[@id='9']"><change-list/></change>`,
		"move missing":   `<change operation="move" path="/cib/configuration/p[@id='9']" position="0"/>`,
		"create nowhere": `<change operation="create" path="/cib/nowhere" position="0"><x/></change>`,
		"bad path":       `<change operation="modify" path="cib"/>`,
		"all":            `<change operation="delete" path="/cib"/>`,
	} {
		p, err := ParsePatch(mustParse(t, `<diff format="2">`+change+`</diff>`))
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if _, err := p.Apply(root); exit.Of(err) != exit.Error || !strings.Contains(err.Error(), "does not apply") {
			t.Errorf("%s: error %v", path, err)
		}
	}
	p, err := ParsePatch(mustParse(t, `<diff format="2"><change operation="delete" path="/cib/configuration/p[@id='9']"/></diff>`))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := p.Apply(root); err != nil || !Equal(got, root) {
		t.Errorf("deleting what is not there: %v, %v", got, err)
	}
}

// Two people's patches to different attributes of one element merge.
func TestPatchesMerge(t *testing.T) {
	base := diffDocument(t, `<p id="1" a="0" b="0"/>`)
	one := Diff(base, diffDocument(t, `<p id="1" a="1" b="0"/>`))
	two := Diff(base, diffDocument(t, `<p id="1" a="0" b="1"/>`))
	got, err := one.Apply(base)
	if err == nil {
		got, err = two.Apply(got)
	}
	if want := diffDocument(t, `<p id="1" a="1" b="1"/>`); err != nil || !Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// FuzzPatch: any patch either fits or is refused, without panic, and leaves its input alone.
func FuzzPatch(f *testing.F) {
	for _, c := range diffCases {
		f.Add([]byte(`<diff format="2">` + c.want + `</diff>`))
	}
	f.Add([]byte(`<diff format="2"><change operation="move" path="/cib/configuration/p[2]" position="9"/><change operation="create" path="/" position="-1"><x/></change></diff>`))
	root, err := Parse([]byte(`<cib><configuration><!--a--><p id="1" a="x"><p id="3"/></p><p id="2"/><g id="1"/><g/><comment/></configuration></cib>`))
	if err != nil {
		f.Fatal(err)
	}
	before := root.String()
	f.Fuzz(func(t *testing.T, doc []byte) {
		diff, err := Parse(doc)
		if err != nil {
			return
		}
		p, err := ParsePatch(diff)
		if err != nil {
			return
		}
		if got, err := p.Apply(root); err == nil {
			if again, err := Parse(got.AppendXML(nil)); err != nil || !Equal(again, got) {
				t.Fatalf("%s made %s, which is read as %s, %v", doc, got, again, err)
			}
		}
		if root.String() != before {
			t.Fatalf("%s changed its input", doc)
		}
	})
}
