package cib

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	_ "systole/integration/structure/seeded"
)

// Each child that differs is named once with what it was, in whatever order the lists are.
func TestChanges(t *testing.T) {
	version := func(t *rapid.T, name string) *Element {
		ids := rapid.SliceOfNDistinct(rapid.IntRange(0, 12), 0, 8, rapid.ID).Draw(t, name)
		if rapid.Bool().Draw(t, "sorted") {
			slices.Sort(ids)
		}
		e := New("list")
		for _, id := range ids {
			e = e.Append(shared[id][rapid.IntRange(0, 1).Draw(t, "version")])
		}
		return e
	}
	rapid.Check(t, func(t *rapid.T) {
		before, after := version(t, "before"), version(t, "after")
		want := map[string]string{}
		for _, e := range before.Children() {
			want[e.ID()] = e.String() + " gone"
		}
		for _, e := range after.Children() {
			if i := before.IndexFunc(func(b *Element) bool { return b.ID() == e.ID() }); i < 0 {
				want[e.ID()] = "new " + e.String()
			} else if was := before.Children()[i]; was != e {
				want[e.ID()] = was.String() + e.String()
			} else {
				delete(want, e.ID())
			}
		}
		for was, is := range Changes(before, after) {
			got, id := "", ""
			switch {
			case was == nil:
				got, id = "new "+is.String(), is.ID()
			case is == nil:
				got, id = was.String()+" gone", was.ID()
			default:
				got, id = was.String()+is.String(), is.ID()
			}
			if want[id] != got {
				t.Fatalf("child %s: %q, want %q\nbefore %s\nafter %s", id, got, want[id], before, after)
			}
			delete(want, id)
		}
		if len(want) > 0 {
			t.Fatalf("not named: %v\nbefore %s\nafter %s", want, before, after)
		}
	})
}

// shared has two versions of each child.
var shared = func() (out [13][2]*Element) {
	for i := range out {
		for v := range out[i] {
			out[i][v] = New("child", "id", fmt.Sprint(i), "version", fmt.Sprint(v))
		}
	}
	return out
}()
