package division

import (
	"maps"
	"slices"
	"strings"

	"systole/crm/control/risk"
	"systole/crm/effective"
	"systole/crm/lease"
	"systole/resources"
)

// This file decides which resources of a silent node are quick: they move as soon as its lease ends, like a lone virtual
// IP. The others, like a database and its address, wait for the ride-out, in case the node returns.

// Layout is the kind of cluster, as far as it decides what may move without fencing.
type Layout uint8

const (
	Majority Layout = iota
	Pair
)

// RideOut returns the ride-out that a configuration asks for, with its quick resources. There is none if no machine would
// be fenced, and nothing is costly to stop.
func RideOut(v *effective.View, layout Layout) lease.Reprieve {
	d := Dependencies{View: v}
	cheap := d.Where(func(r effective.Resource) bool { return !isDevice(r) && isCheap(v, r, layout) })
	costly := d.Where(func(r effective.Resource) bool { return !isDevice(r) && !cheap[r.ID] })
	span := v.Options().RideOut()
	switch {
	case span == 0, len(costly) == 0 && !v.Options().Fencing():
		return lease.Reprieve{}
	case len(cheap) == 0:
		return lease.Reprieve{Span: span}
	}
	quick := Read(v).quick(cheap, costly)
	return lease.Reprieve{Span: span, Quick: lease.PrimitivesOf(slices.Collect(maps.Keys(quick))...)}
}

func isDevice(r effective.Resource) bool { return r.Agent().Class == resources.ClassStonith }

// isCheap reports whether a primitive may start elsewhere as soon as its node's lease has ended.
func isCheap(v *effective.View, r effective.Resource, layout Layout) bool {
	o := v.Options()
	switch {
	case !effective.Managed(v.Meta(r), o.All()), risk.MayShareData(v, r):
		return false
	case layout == Pair:
		return isOneOf(o.Text("two-node-takeover"), "addresses", "everything") && !holdsState(v, r)
	case o.Fencing():
		return isOneOf(v.Meta(r)["requires"], "quorum", "nothing") && !holdsState(v, r)
	}
	kind := risk.Agreed(v, r.Agent())
	return kind == risk.None || kind == risk.Address
}

// holdsState is true of a database or a mount even if no other node writes its data.
func holdsState(v *effective.View, r effective.Resource) bool {
	kind := risk.Agreed(v, r.Agent())
	return kind == risk.Data || kind == risk.Unknown
}

func isOneOf(value string, choices ...string) bool {
	return slices.Contains(choices, strings.ToLower(value))
}

// quick returns the cheap primitives whose move serves somebody, and restarts nothing costly.
func (d Dependencies) quick(cheap, costly IDs) IDs {
	staying := d.tiedTo(costly)
	return d.Where(func(r effective.Resource) bool { return cheap[r.ID] && !staying[r.ID] && !d.Replicated(r) })
}

// tiedTo adds to a set what its members depend on, and what must run beside them.
func (d Dependencies) tiedTo(some IDs) IDs {
	tied := maps.Clone(some)
	for known := 0; known < len(tied); {
		known = len(tied)
		maps.Copy(tied, d.Prerequisites.From(tied))
		maps.Copy(tied, d.Anchored.From(tied))
	}
	return tied
}

// TiedToData returns the primitives whose failure may restart or move a resource that holds data.
func TiedToData(v *effective.View) IDs {
	d := Read(v)
	return d.tiedTo(d.Where(func(r effective.Resource) bool { return !isDevice(r) && holdsState(v, r) }))
}

// Replicated reports whether other nodes have instances of a primitive that do the same work.
func (d Dependencies) Replicated(r effective.Resource) bool {
	clone, _ := d.View.Cloned(r)
	return clone.Max > 1 && !clone.Unique && !clone.Promotable
}
