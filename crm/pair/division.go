package pair

import (
	"maps"
	"slices"

	"systole/crm/effective"
	"systole/crm/harm"
	"systole/crm/model"
	"systole/crm/scheduler/placement"
	"systole/crm/score"
	"systole/crm/status"
)

// This file divides the primitives into those that change machines without proof and those that stay. It reads only the
// configuration, so the machine that takes and the one that gives up come to the same result.

// ids is a set of primitives.
type ids map[string]bool

// edges lead from a primitive to others.
type edges map[string][]string

func (e edges) add(from, to []string) {
	for _, id := range from {
		e[id] = append(e[id], to...)
	}
}

// from returns what can be reached from a set in one step or more.
func (e edges) from(start ids) ids {
	var queue []string
	for id := range start {
		queue = append(queue, e[id]...)
	}
	found := ids{}
	for ; len(queue) > 0; queue = queue[1:] {
		if !found[queue[0]] {
			found[queue[0]] = true
			queue = append(queue, e[queue[0]]...)
		}
	}
	return found
}

// dependencies are the relations among the primitives of a configuration.
type dependencies struct {
	view *effective.View
	// prerequisites and dependents are each other's reverse. They come from orders, groups and mandatory colocations.
	prerequisites, dependents edges
	// colocated leads to what must run on the same node, anchored to those of them that no instance on the other node would satisfy.
	colocated, anchored edges
}

func readDependencies(v *effective.View) dependencies {
	d := dependencies{view: v, prerequisites: edges{}, dependents: edges{}, colocated: edges{}, anchored: edges{}}
	root := v.Config.Source
	s := status.Unpack(root.WithChildren(root.Child("configuration")), v.Now)
	for _, b := range placement.Eligible(s).Bonds {
		d.readBond(s, b)
	}
	for _, r := range v.Resources() {
		d.readSequence(r.Members)
	}
	for _, constraint := range v.Config.Constraints {
		if o, ok := constraint.(*model.Order); ok {
			d.readOrder(o)
		}
	}
	return d
}

func (d dependencies) readBond(s *status.Status, b placement.Bond) {
	if score.Score(b.Score) < score.Infinity {
		return
	}
	primary := &s.Resources[b.Primary]
	primaries, dependents := primitivesIn(primary.Config), primitivesIn(s.Resources[b.Dependent].Config)
	d.depend(dependents, primaries)
	if b.Attribute != "" && b.Attribute != "#uname" {
		return
	}
	d.colocated.add(primaries, dependents)
	onBoth := primary.Clone != nil && primary.Clone.Max > 1
	if b.PrimaryRole == status.RolePromoted {
		onBoth = onBoth && primary.Clone.PromotedMax > 1
	}
	if !onBoth {
		d.anchored.add(primaries, dependents)
	}
}

func (d dependencies) readOrder(o *model.Order) {
	d.depend(primitivesIn(d.view.Named(o.Then)...), primitivesIn(d.view.Named(o.First)...))
	var before []*model.Resource
	for _, set := range o.Sets {
		var members []*model.Resource
		for _, name := range set.Members {
			members = append(members, d.view.Named(name)...)
		}
		if effective.TruthOr(set.Sequential, true) {
			d.readSequence(members)
		}
		d.depend(primitivesIn(members...), primitivesIn(before...))
		before = members
	}
}

func (d dependencies) readSequence(members []*model.Resource) {
	for i := 1; i < len(members); i++ {
		d.depend(primitivesIn(members[i]), primitivesIn(members[i-1]))
	}
}

func (d dependencies) depend(dependents, prerequisites []string) {
	d.prerequisites.add(dependents, prerequisites)
	d.dependents.add(prerequisites, dependents)
}

func primitivesIn(all ...*model.Resource) (found []string) {
	for _, r := range all {
		switch {
		case r == nil:
		case r.Kind == model.Primitive:
			found = append(found, r.ID)
		default:
			found = append(found, primitivesIn(r.Members...)...)
		}
	}
	return found
}

// where returns the primitives for which a condition holds.
func (d dependencies) where(holds func(effective.Resource) bool) ids {
	found := ids{}
	for _, r := range d.view.Resources() {
		if r.Kind == model.Primitive && holds(r) {
			found[r.ID] = true
		}
	}
	return found
}

// within returns what a reach covers, except for data that could not be stopped: an unmanaged resource is using it, or one that
// must stay with an unmanaged resource.
func (d dependencies) within(reach Reach) ids {
	fixed := d.where(func(r effective.Resource) bool { return !managed(d.view, r) })
	stuck := ids{}
	for known := 0; known < len(fixed); {
		known = len(fixed)
		maps.Copy(fixed, d.anchored.from(fixed))
		inUse := d.prerequisites.from(fixed)
		stuck = d.where(func(r effective.Resource) bool { return inUse[r.ID] && harm.MayShareData(d.view, r) })
		maps.Copy(fixed, stuck)
	}
	return d.where(func(r effective.Resource) bool { return !stuck[r.ID] && reach.Covers(d.view, r) })
}

// movable returns what a node takes from its peer: all within the reach that can run there without the rest.
func (d dependencies) movable(reach Reach, taker string) ids {
	within := d.within(reach)
	banned := d.where(func(r effective.Resource) bool { return reach == Addresses && d.bannedByName(r, taker) })
	withBanned := d.colocated.from(banned)
	staying := d.where(func(r effective.Resource) bool { return !within[r.ID] || banned[r.ID] || withBanned[r.ID] })
	anchored := d.anchored.from(staying)
	return d.where(func(r effective.Resource) bool { return !staying[r.ID] && !anchored[r.ID] })
}

// bannedByName leaves rules aside, because the two machines may evaluate them differently.
func (d dependencies) bannedByName(r effective.Resource, node string) bool {
	constraints := d.view.Config.Source.Path("configuration", "constraints")
	return slices.ContainsFunc(d.view.Bans(r, []effective.Attributes{d.view.Node(node)}), func(b effective.Ban) bool {
		location := constraints.Find(b.Constraint)
		return location != nil && location.Child("rule") == nil
	})
}

// ceded returns what a machine stops so that its peer can take it. While it keeps data, it also keeps two things that the peer
// can have at the same time: its instance of a clone that runs on both, and a network file system that is still in use.
func (d dependencies) ceded(reach Reach, taker string) ids {
	movable := d.movable(reach, taker)
	inUse := d.prerequisites.from(d.where(func(r effective.Resource) bool { return !movable[r.ID] }))
	return d.where(func(r effective.Resource) bool {
		clone, _ := d.view.Cloned(r)
		onBoth := reach == Addresses && clone.Max > 1 && !clone.Unique && !clone.Promotable
		mounted := inUse[r.ID] && harm.Of(r.Agent()) == harm.Data && !harm.MayShareData(d.view, r)
		return movable[r.ID] && !onBoth && !mounted
	})
}
