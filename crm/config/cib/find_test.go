package cib

import "testing"

// Whatever is done to children that were in order, each is still found by its id.
func TestFindAfterEdits(t *testing.T) {
	item := func(id string) *Element { return New("item", "id", id) }
	ordered := New("list").WithOrdered(item("b"), item("d"), item("f"))
	for what, e := range map[string]*Element{
		"nothing":      ordered,
		"an append":    ordered.Append(item("a")),
		"an insert":    ordered.InsertChild(0, item("z")),
		"a change":     ordered.ReplaceChild(0, item("y")),
		"a removal":    ordered.RemoveChild(1),
		"other items":  ordered.WithChildren(item("x"), item("c")),
		"an attribute": ordered.With("id", "l"),
	} {
		for _, c := range e.Children() {
			if e.Find(c.ID()) != c {
				t.Errorf("after %s, %s is not found", what, c.ID())
			}
		}
		if got := e.Find("e"); got != nil {
			t.Errorf("after %s, e is found: %v", what, got)
		}
	}
}
