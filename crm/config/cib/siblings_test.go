package cib

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"systole/crm/api/exit"
)

// The slow functions here are the operations as logs up to release 1.4.0 mean them. The fast ones must give the same bytes.

func slowCreateIn(e, data *Element) (*Element, error) {
	for _, c := range data.children {
		i := e.indexOf(c)
		switch _, hasID := c.Lookup("id"); {
		case i < 0 || c.name == commentName:
			e = e.Append(c)
		case hasID || len(c.children) == 0:
			return nil, exit.Errorf(exit.Exists, "%s already exists", describe(c))
		default:
			sub, err := slowCreateIn(e.children[i], c)
			if err != nil {
				return nil, err
			}
			e = e.ReplaceChild(i, sub)
		}
	}
	return e, nil
}

func slowMerge(e, data *Element) *Element {
	e = Merge(e, data.WithChildren())
	for _, c := range data.children {
		i := e.indexOf(c)
		if c.name == commentName {
			i = e.IndexFunc(func(o *Element) bool { return o.name == commentName && o.Text() == c.Text() })
		}
		if i < 0 {
			e = e.Append(slowMerge(New(c.name).WithText(c.Text()), c))
		} else {
			e = e.ReplaceChild(i, slowMerge(e.children[i], c))
		}
	}
	return e
}

func slowDelete(section *Element, patterns []*Element, kind OpKind) *Element {
	var found []Path
	for _, pattern := range patterns {
		for p, e := range Walk(section) {
			if hasAttrs(e, pattern) {
				found = append(found, slices.Clone(p))
				if kind == OpDelete {
					break
				}
			}
		}
	}
	sortPaths(found)
	for _, p := range slices.Backward(slices.CompactFunc(found, slices.Equal)) {
		section = p.Set(section, nil)
	}
	return section
}

var wideIDs = strings.Split("a b c d e f g h i j k l m n o p q r s t u v w x y z 1 2 id++ ", " ")

// drawWide draws an element with enough children to get an index.
func drawWide(t *rapid.T, name string) *Element {
	var children []*Element
	for range rapid.IntRange(1, 4*scansBeforeIndex).Draw(t, "width") {
		child := drawTree(t, 1)
		switch rapid.IntRange(0, 7).Draw(t, "kind") {
		case 0:
			child = New(commentName).WithText(rapid.SampledFrom([]string{"a", "b"}).Draw(t, "comment"))
		case 1:
		default:
			child = child.With("id", rapid.SampledFrom(wideIDs).Draw(t, "id"))
		}
		children = append(children, child)
	}
	return New(name).WithChildren(children...)
}

func TestIndexedOperationsKeepTheirMeaning(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		section, data := drawWide(t, "status"), drawWide(t, "status")
		if got, want := Merge(section, data), slowMerge(section, data); got.String() != want.String() {
			t.Fatalf("merge gives\n%s\ninstead of\n%s", got, want)
		}
		creatable := data.WithChildren()
		for _, c := range data.children {
			tried := creatable.Append(c)
			got, err := createIn(section, tried)
			want, wantErr := slowCreateIn(section, tried)
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || !Equal(got, want) {
				t.Fatalf("create gives %v, %v instead of %v, %v", got, err, want, wantErr)
			}
			if err == nil {
				creatable = tried
			}
		}
		patterns := slices.Concat(data.children, section.children[:len(section.children)/2])
		for _, kind := range []OpKind{OpDelete, OpDeleteAll} {
			got, err := Op{Kind: kind, Section: "status", Data: data.WithChildren(patterns...)}.apply(New("cib").Append(section))
			if want := slowDelete(section, patterns, kind); err != nil || !Equal(got.Child("status"), want) {
				t.Fatalf("%s gives %v, %v instead of %v", kind, got, err, want)
			}
		}
	})
}

// A patch of deletions and modifications means the same as its changes one by one, which never use an index.
func TestIndexedPatchKeepsItsMeaning(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		root := drawWide(t, "cib")
		var whole Patch
		want := root
		for range 6 * scansBeforeIndex {
			c := Change{Kind: ChangeDelete, Position: -1, Path: "/cib" + idStep(rapid.SampledFrom(root.children).Draw(t, "target"))}
			if name := rapid.SampledFrom([]string{"", "", "x", "x", "x", "x", "x", "id"}).Draw(t, "attribute"); name != "" {
				c.Kind, c.Set = ChangeModify, []Attr{{name, rapid.SampledFrom(wideIDs).Draw(t, "value")}}
			}
			if next, err := (Patch{Changes: []Change{c}}).Apply(want); err == nil {
				want, whole.Changes = next, append(whole.Changes, c)
			}
		}
		if got, err := whole.Apply(root); err != nil || !Equal(got, want) {
			t.Fatalf("got %v, %v instead of %v", got, err, want)
		}
	})
}

// With quadratic time, each of these took from half a minute to several; now they take a fraction of a second together.
func TestWideOperationsAreLinear(t *testing.T) {
	const n = 50_000
	resources := func(agent string) *Element {
		all := make([]*Element, n)
		for i := range all {
			all[i] = New("primitive", "id", fmt.Sprint("r", i), "class", "systemd", "type", agent)
		}
		return New("resources").WithChildren(all...)
	}
	one, other := resources("one"), resources("other")
	empty := Empty().Root()
	full, _ := Op{Kind: OpReplace, Data: one}.apply(empty)
	changed, _ := Op{Kind: OpReplace, Data: other}.apply(empty)
	for _, c := range []struct {
		what       string
		op         Op
		from, want *Element
	}{
		{"create", Op{Kind: OpCreate, Data: one}, empty, full},
		{"modify", Op{Kind: OpModify, Data: other}, full, changed},
		{"delete", Op{Kind: OpDelete, Data: one}, full, empty},
		{"delete by XPath", Op{Kind: OpDeleteAll, XPath: "//primitive"}, full, empty},
		{"patch that modifies", Op{Kind: OpPatch, Data: Diff(full, changed).XML()}, full, changed},
		{"patch that deletes", Op{Kind: OpPatch, Data: Diff(full, empty).XML()}, full, empty},
	} {
		start := processorTime(t)
		got, err := c.op.apply(c.from)
		if err != nil || c.op.CheckTargets(c.from) != nil || !Equal(got, c.want) {
			t.Errorf("%s: wrong result, %v", c.what, err)
		}
		if used := processorTime(t) - start; used > 8*time.Second {
			t.Errorf("%s took %v", c.what, used)
		}
	}
}

func TestRefusalListsOnlyTheFirstErrors(t *testing.T) {
	junk := make([]*Element, 100_000)
	for i := range junk {
		junk[i] = New("x")
	}
	_, err := Empty().Apply([]Op{{Kind: OpReplace, Data: New("resources").WithChildren(junk...)}}, nil, Stamp{})
	if exit.Of(err) != exit.Config || len(err.Error()) > 4000 || !strings.HasSuffix(err.Error(), "x[20]: <x> is not allowed in <resources>; and more errors") {
		t.Errorf("%.5000v", err)
	}
}
