// Package division divides the primitives of a node that stops answering into those that move at once and those that wait for its
// return. It is pure, and must read only the configuration, so that all nodes come to the same result.
package division

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// IDs is a set of primitives.
type IDs map[string]bool

// Edges is a directed graph: it maps the id of a primitive to the ids that it points to.
type Edges map[string][]string

func (e Edges) add(from, to []string) {
	for _, id := range from {
		e[id] = append(e[id], to...)
	}
}

func (e Edges) join(some, others []string) {
	e.add(some, others)
	e.add(others, some)
}

// Reversed returns the edges that lead the other way.
func (e Edges) Reversed() Edges {
	back := Edges{}
	for _, from := range slices.Sorted(maps.Keys(e)) {
		back.add(e[from], []string{from})
	}
	return back
}

// From returns the primitives that can be reached from start over one edge or more.
func (e Edges) From(start IDs) IDs {
	var queue []string
	for id := range start {
		queue = append(queue, e[id]...)
	}
	found := IDs{}
	for ; len(queue) > 0; queue = queue[1:] {
		if !found[queue[0]] {
			found[queue[0]] = true
			queue = append(queue, e[queue[0]]...)
		}
	}
	return found
}

// Dependencies are the relations among the primitives of a configuration.
type Dependencies struct {
	View *effective.View
	// Prerequisites points to what a primitive depends on by an order, a group or a mandatory colocation. Dependents is the same
	// graph reversed.
	Prerequisites, Dependents Edges
	Needs                     Edges // Prerequisites without optional orders
	// Apart joins primitives that must not share a node, Serialized those that must not start or stop at the same time.
	Apart, Serialized Edges
	// Colocated points from a primitive to those that must run beside it. Anchored is the same without the edges from
	// clones that run on several nodes, because a dependent can use their instance elsewhere.
	Colocated, Anchored Edges
}

// Read builds the dependency graphs from the constraints and groups of a configuration.
func Read(v *effective.View) Dependencies {
	d := Dependencies{View: v, Prerequisites: Edges{}, Dependents: Edges{}, Needs: Edges{}, Apart: Edges{}, Serialized: Edges{}, Colocated: Edges{}, Anchored: Edges{}}
	root := v.Config.Source
	s := status.Unpack(root.WithChildren(root.Child("configuration")), v.Now)
	for _, b := range placement.Eligible(s).Bonds {
		d.readColocation(s, b)
	}
	for _, r := range v.Resources() {
		d.readSequence(r.Members, mandatory)
	}
	for _, constraint := range v.Config.Constraints {
		if o, ok := constraint.(*model.Order); ok {
			d.readOrder(o)
		}
	}
	return d
}

// readColocation adds the edges of a colocation. Only mandatory ones count, for or against.
func (d Dependencies) readColocation(s *status.Status, b placement.Bond) {
	primary := &s.Resources[b.Primary]
	primaries, dependents := PrimitivesIn(primary.Config), PrimitivesIn(s.Resources[b.Dependent].Config)
	if score.Score(b.Score) <= -score.Infinity {
		d.Apart.join(dependents, primaries)
	}
	if score.Score(b.Score) < score.Infinity {
		return
	}
	d.depend(dependents, primaries, mandatory)
	if b.Attribute != "" && b.Attribute != "#uname" {
		return
	}
	d.Colocated.add(primaries, dependents)
	onSeveralNodes := primary.Clone != nil && primary.Clone.Max > 1
	if b.PrimaryRole == status.RolePromoted {
		onSeveralNodes = onSeveralNodes && primary.Clone.PromotedMax > 1
	}
	if !onSeveralNodes {
		d.Anchored.add(primaries, dependents)
	}
}

type orderKind uint8

const (
	mandatory orderKind = iota
	optional
	serializing
)

func kindOf(kind, oldScore string) orderKind {
	switch {
	case strings.EqualFold(kind, "Serialize"):
		return serializing
	case strings.EqualFold(kind, "Optional"), kind == "" && oldScore == "0":
		return optional
	}
	return mandatory
}

// readOrder adds the edges of an order constraint, with its resource sets.
func (d Dependencies) readOrder(o *model.Order) {
	kind := kindOf(o.Kind, o.Score)
	d.depend(PrimitivesIn(d.View.Named(o.Then)...), PrimitivesIn(d.View.Named(o.First)...), kind)
	var before []*model.Resource
	for _, set := range o.Sets {
		var members []*model.Resource
		for _, name := range set.Members {
			members = append(members, d.View.Named(name)...)
		}
		if effective.TruthOr(set.Sequential, true) {
			d.readSequence(members, kindOf(cmp.Or(set.Kind, o.Kind), o.Score))
		}
		d.depend(PrimitivesIn(members...), PrimitivesIn(before...), kind)
		before = members
	}
}

func (d Dependencies) readSequence(members []*model.Resource, kind orderKind) {
	for i := 1; i < len(members); i++ {
		d.depend(PrimitivesIn(members[i]), PrimitivesIn(members[i-1]), kind)
	}
}

func (d Dependencies) depend(dependents, prerequisites []string, kind orderKind) {
	d.Prerequisites.add(dependents, prerequisites)
	d.Dependents.add(prerequisites, dependents)
	switch kind {
	case mandatory:
		d.Needs.add(dependents, prerequisites)
	case serializing:
		d.Serialized.join(dependents, prerequisites)
	}
}

// PrimitivesIn lists the ids of the primitives in some resources.
func PrimitivesIn(all ...*model.Resource) (found []string) {
	for _, r := range all {
		switch {
		case r == nil:
		case r.Kind == model.Primitive:
			found = append(found, r.ID)
		default:
			found = append(found, PrimitivesIn(r.Members...)...)
		}
	}
	return found
}

// Where returns the primitives for which a condition holds.
func (d Dependencies) Where(holds func(effective.Resource) bool) IDs {
	found := IDs{}
	for _, r := range d.View.Resources() {
		if r.Kind == model.Primitive && holds(r) {
			found[r.ID] = true
		}
	}
	return found
}
