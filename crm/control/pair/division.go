package pair

import (
	"maps"
	"slices"

	"systole/crm/control/division"
	"systole/crm/control/risk"
	"systole/crm/effective"
)

// This file divides the primitives into those that change machines without proof and those that stay. It reads only the
// configuration, so the machine that takes and the one that gives up come to the same result.

type ids = division.IDs

// dependencies adds the pair's questions.
type dependencies struct{ division.Dependencies }

func readDependencies(v *effective.View) dependencies { return dependencies{division.Read(v)} }

// covered returns what a reach covers, except for data that could not be stopped: an unmanaged resource is using it, or one that
// must stay with an unmanaged resource.
func (d dependencies) covered(reach Reach) ids {
	immobile := d.Where(func(r effective.Resource) bool { return !managed(d.View, r) })
	busyData := ids{}
	for known := 0; known < len(immobile); {
		known = len(immobile)
		maps.Copy(immobile, d.Anchored.From(immobile))
		inUse := d.Prerequisites.From(immobile)
		busyData = d.Where(func(r effective.Resource) bool { return inUse[r.ID] && risk.MayShareData(d.View, r) })
		maps.Copy(immobile, busyData)
	}
	return d.Where(func(r effective.Resource) bool { return !busyData[r.ID] && reach.Covers(d.View, r) })
}

// movable returns what a node takes from its peer: all within the reach that can run there without the rest.
func (d dependencies) movable(reach Reach, taker string) ids {
	covered := d.covered(reach)
	banned := d.Where(func(r effective.Resource) bool { return reach == Addresses && d.bannedByName(r, taker) })
	withBanned := d.Colocated.From(banned)
	staying := d.Where(func(r effective.Resource) bool { return !covered[r.ID] || banned[r.ID] || withBanned[r.ID] })
	anchored := d.Anchored.From(staying)
	return d.Where(func(r effective.Resource) bool { return !staying[r.ID] && !anchored[r.ID] })
}

// bannedByName leaves rules aside, because the two machines may evaluate them differently.
func (d dependencies) bannedByName(r effective.Resource, node string) bool {
	constraints := d.View.Config.Source.Path("configuration", "constraints")
	return slices.ContainsFunc(d.View.Bans(r, []effective.Attributes{d.View.Node(node)}), func(b effective.Ban) bool {
		location := constraints.Find(b.Constraint)
		return location != nil && location.Child("rule") == nil
	})
}

// ceded returns what a machine stops so that its peer can take it. While it keeps data, it also keeps two things that the peer
// can have at the same time: its instance of a clone that runs on both, and a network file system that is still in use.
func (d dependencies) ceded(reach Reach, taker string) ids {
	movable := d.movable(reach, taker)
	inUse := d.Prerequisites.From(d.Where(func(r effective.Resource) bool { return !movable[r.ID] }))
	return d.Where(func(r effective.Resource) bool {
		onBoth := reach == Addresses && d.Replicated(r)
		mounted := inUse[r.ID] && risk.Agreed(d.View, r.Agent()) == risk.Data && !risk.MayShareData(d.View, r)
		return movable[r.ID] && !onBoth && !mounted
	})
}

// UsersOf returns the managed primitives that must stop before the data among some instances does.
func UsersOf(v *effective.View, instances []string) division.IDs {
	data := ids{}
	for _, instance := range instances {
		if r, ok := v.Resource(instance); ok && risk.MayShareData(v, r) {
			data[r.ID] = true
		}
	}
	d := readDependencies(v)
	dependents := d.Dependents.From(data)
	return d.Where(func(r effective.Resource) bool { return dependents[r.ID] && managed(v, r) })
}
