package scheduler_test

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/integration/scheduler/world"
)

// TestPropMemory: what is kept from one run to the next changes no answer, whatever happens to the cluster in between.
func TestPropMemory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := world.Draw(t)
		root, at, memory := located(ruled(parseWorld(t, text))), now, &status.Memory{}
		for range 6 {
			want, got := scheduler.Schedule(root, at, scheduler.Options{}), scheduler.Schedule(root, at, scheduler.Options{Memory: memory})
			if a, b := graphText(t, want)+lines(want), graphText(t, got)+lines(got); a != b {
				t.Fatalf("%s\nwith a memory:\n%s\nwithout:\n%s", text, b, a)
			}
			if !reflect.DeepEqual(want.Plan, got.Plan) || !slices.Equal(want.Placement.Scores(), got.Placement.Scores()) || want.RecheckBy != got.RecheckBy {
				t.Fatalf("%s\nwith a memory the actions, the scores or the next recheck are others: %v, %v", text, got.RecheckBy, want.RecheckBy)
			}
			if rapid.Bool().Draw(t, "carried out") {
				root = simulate.Execute(root, want.Graph, simulate.ExecuteOptions{At: at}).CIB
			}
			root = happen(t, root, at)
			at = at.Add(rapid.SampledFrom([]time.Duration{0, time.Second, 90 * time.Second, -time.Minute, time.Hour}).Draw(t, "later"))
		}
	})
}

// located adds constraints for all resources that depend on a node's attribute, on the time, and on what a resource says of itself.
func located(root *cib.Element) *cib.Element {
	all := cib.New("resource_set", "id", "all")
	for _, r := range root.Path("configuration", "resources").Children() {
		all = all.Append(cib.New("resource_ref", "id", r.ID()))
	}
	var added []*cib.Element
	for i, e := range []*cib.Element{
		cib.New("expression", "attribute", "rack", "operation", "eq", "value", "1"),
		cib.New("expression", "attribute", "rack", "operation", "eq", "value", "priority", "value-source", "meta"),
		cib.New("date_expression", "operation", "lt", "end", now.Add(time.Minute).Format(time.RFC3339)),
	} {
		id := fmt.Sprint("at-", i)
		added = append(added, cib.New("rsc_location", "id", id).Append(all.With("id", id+"-all"),
			cib.New("rule", "id", id+"-rule", "score", strconv.Itoa(10<<i)).Append(e.With("id", id+"-expression"))))
	}
	return editFirst(root, "constraints", func(e *cib.Element) *cib.Element { return e.Append(added...) })
}

// ruled gives every primitive parameters that depend on a node's attribute and on the time, and lets failures expire.
func ruled(e *cib.Element) *cib.Element {
	rule := func(name string, condition *cib.Element) *cib.Element {
		return cib.New("instance_attributes", "id", e.ID()+"-"+name).Append(
			cib.New("rule", "id", e.ID()+"-"+name+"-rule", "score", "0").Append(condition), cib.New("nvpair", "id", e.ID()+"-"+name+"-value", "name", name, "value", "1"))
	}
	if e.Name() == "primitive" {
		return e.Append(rule("place", cib.New("expression", "id", e.ID()+"-rack", "attribute", "rack", "operation", "eq", "value", "1")),
			rule("late", cib.New("date_expression", "id", e.ID()+"-date", "operation", "gt", "start", now.Add(time.Minute).Format(time.RFC3339))),
			cib.New("meta_attributes", "id", e.ID()+"-more").Append(cib.New("nvpair", "id", e.ID()+"-expires", "name", "failure-timeout", "value", "30min")))
	}
	children := slices.Clone(e.Children())
	for i, c := range children {
		children[i] = ruled(c)
	}
	return e.WithChildren(children...)
}

// happen changes one thing of a cluster, or none.
func happen(t *rapid.T, root *cib.Element, at time.Time) *cib.Element {
	set := func(e *cib.Element, name, value string) *cib.Element {
		return e.Append(cib.New("nvpair", "id", "new-"+name, "name", name, "value", value))
	}
	edit := func(name string, f func(*cib.Element) *cib.Element) *cib.Element { return editFirst(root, name, f) }
	switch rapid.IntRange(0, 5).Draw(t, "event") {
	case 0: // the first parameter changes
		return edit("primitive", func(e *cib.Element) *cib.Element {
			return e.Append(set(cib.New("instance_attributes", "id", "new"), "fake", rapid.SampledFrom([]string{"1", "2"}).Draw(t, "fake")))
		})
	case 1: // an operation is not configured any more
		return edit("op", func(e *cib.Element) *cib.Element { return e.With("interval", "1h") })
	case 2:
		return edit("transient_attributes", func(e *cib.Element) *cib.Element {
			return e.Append(set(cib.New("instance_attributes", "id", "new"), rapid.SampledFrom([]string{"rack", "standby"}).Draw(t, "attribute"), "1"))
		})
	case 3:
		next, _, err := simulate.Inject(root, []simulate.Change{{Kind: simulate.NodeFail, Value: "n1"}}, at)
		if err != nil {
			t.Fatal(err)
		}
		return next
	case 4: // an operation was not done after all
		return edit("lrm_rsc_op", func(e *cib.Element) *cib.Element { return e.With("op-status", "2") })
	}
	return root
}

// editFirst changes the first element with a tag.
func editFirst(e *cib.Element, tag string, f func(*cib.Element) *cib.Element) *cib.Element {
	for i, c := range e.Children() {
		if c.Name() == tag {
			return e.ReplaceChild(i, f(c))
		}
		if next := editFirst(c, tag, f); next != c {
			return e.ReplaceChild(i, next)
		}
	}
	return e
}
