package pair

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/division"
	"systole/resources"
)

// This file rewrites the CIB that the ordinary scheduler gets while a machine is cut off from its peer, so that it plans
// exactly what the Scope allows. The rewritten CIB is never stored.

// Input returns the CIB for the scheduler. The peer and the auxiliaries appear online and in maintenance, so their
// resources count as running. Resources outside the scope are unmanaged, and those that are given up are disabled.
func (s Scope) Input(c *cib.CIB, now time.Time) *cib.CIB {
	if c.Section("resources") == nil {
		return c
	}
	d := readDependencies(effective.Read(c.Root(), now))
	own, promoted := s.primitives(d.View)
	givenUp := s.givenUp(d)
	if command.RecordOf(c, s.Self).Attribute("shutdown") != "" { // at a shutdown, everything must stop
		s.Takes, s.Vacancy = Nothing, Vacancy{}
		givenUp = d.Where(func(r effective.Resource) bool { return Everything.Covers(d.View, r) })
	}
	hidden := s.remoteDependents(c, d)   // the scheduler will not see these at all
	stranded := d.Colocated.From(hidden) // these need a hidden resource on their node, so they must not start
	maps.Copy(hidden, s.localConflicts(c, d, givenUp))

	startable := s.withVacated(d, d.covered(s.Takes))
	meta := map[string][2]string{}
	constraints := cmp.Or(c.Section("constraints"), cib.New("constraints"))
	for _, id := range division.PrimitivesIn(d.View.Config.Resources...) {
		r, _ := d.View.Resource(id)
		switch {
		case startable[id] && !stranded[id]:
		case givenUp[id]:
			meta[id] = [2]string{"target-role", "Stopped"}
		case !own[id]:
			meta[id] = [2]string{"is-managed", "false"}
		case d.View.Promotable(r) && !promoted[id]:
			constraints = constraints.Append(cib.New("rsc_location", "id", "apart-"+id+"-ban",
				"rsc", r.Outermost().ID, "role", "Promoted", "node", s.Self, "score", "-INFINITY"))
		}
	}
	configuration := withSection(c.Configuration(), withMeta(c.Section("resources"), meta))
	configuration = leaveOut(withSection(configuration, constraints), hidden)

	template := command.OwnEntry("", s.Self, now)
	entries := forget(c, d.View, s.Self, hidden, template)
	for _, node := range s.otherNodes(c) {
		entries = append(entries, freeze(c, node, template)...)
		// Without this, a resource that is given up would be in maintenance with that node, and never stop here.
		entries = append(entries, forget(c, d.View, node, givenUp, template)...)
		entries = append(entries, forget(c, d.View, node, hidden, template)...)
	}
	for _, e := range entries {
		c, _ = command.Apply(c, e) // errors are harmless: Scope.Allows checks every operation
	}
	input, err := cib.FromRoot(withSection(c.Root(), configuration))
	if err != nil {
		return c
	}
	return input
}

// otherNodes returns the peer and the auxiliaries (extra nodes without a vote). A cut-off machine controls none of them.
func (s Scope) otherNodes(c *cib.CIB) []string {
	auxiliaries := slices.DeleteFunc(command.NodeNames(c), func(node string) bool { return node == s.Self || node == s.Peer })
	return append([]string{s.Peer}, auxiliaries...)
}

// remoteDependents returns the resources on other nodes that depend on one here. The scheduler would wait for ever for them
// to stop, so they are hidden from it.
func (s Scope) remoteDependents(c *cib.CIB, d dependencies) ids {
	here, _ := s.primitives(d.View)
	maps.Copy(here, s.movable(d))
	dependents, there := d.Dependents.From(here), ids{}
	for _, node := range s.otherNodes(c) {
		maps.Copy(there, mayRun(c, d.View, node))
	}
	return d.Where(func(r effective.Resource) bool {
		_, cloned := d.View.Cloned(r)
		return dependents[r.ID] && there[r.ID] && !here[r.ID] && !cloned && mayHide(r)
	})
}

// localConflicts returns what to hide if a resource that stays here depends on one that this machine gives up. The scheduler
// would stop both. So the dependent is hidden until the prerequisite has stopped, and after that the prerequisite is hidden.
func (s Scope) localConflicts(c *cib.CIB, d dependencies, givenUp ids) ids {
	own, _ := s.primitives(d.View)
	dependents := d.Dependents.From(givenUp)
	kept := d.Where(func(r effective.Resource) bool { return own[r.ID] && dependents[r.ID] && !givenUp[r.ID] && mayHide(r) })
	switch {
	case command.RecordOf(c, s.Self).Attribute("shutdown") != "":
		return nil
	case s.stillRuns(c, d.View, givenUp):
		return kept
	}
	prerequisites := d.Prerequisites.From(kept)
	return d.Where(func(r effective.Resource) bool {
		disabled := effective.TargetRole(d.View.Meta(r)) == effective.RoleStopped // then its dependents are meant to stop
		return givenUp[r.ID] && prerequisites[r.ID] && !disabled && mayHide(r)
	})
}

// mayHide is false for a fence device, because the scheduler plans nothing without one.
func mayHide(r effective.Resource) bool { return r.Agent().Class != resources.ClassStonith }

// Released returns a function that reports whether every given-up resource has stopped. The caller must then plan again.
func (s Scope) Released(v *effective.View) func(*cib.CIB) bool {
	givenUp := s.givenUp(readDependencies(v))
	return func(c *cib.CIB) bool { return !s.stillRuns(c, v, givenUp) }
}

// stillRuns reports whether any of the primitives may be running here. That includes one in s.Own that is not probed yet.
func (s Scope) stillRuns(c *cib.CIB, v *effective.View, some ids) bool {
	unprobed, _ := s.primitives(v)
	for h := range command.RecordOf(c, s.Self).Histories() {
		if r, ok := v.Resource(h.Resource()); ok && h.Last().Exists() {
			delete(unprobed, r.ID)
		}
	}
	running := mayRun(c, v, s.Self)
	for id := range some {
		if running[id] || unprobed[id] {
			return true
		}
	}
	return false
}

func mayRun(c *cib.CIB, v *effective.View, node string) ids {
	found := ids{}
	for _, instance := range command.RecordOf(c, node).MayRun() {
		if r, ok := v.Resource(instance); ok {
			found[r.ID] = true
		}
	}
	return found
}

// freeze returns the entries that put a node online and into maintenance.
func freeze(c *cib.CIB, node string, template command.Entry) []command.Entry {
	record := command.RecordOf(c, node)
	if record.Silent() {
		return nil
	}
	frozen := template
	frozen.Kind = command.KindAttrs
	frozen.Attrs = &command.Attrs{Node: node, Changes: []command.AttrChange{
		{Name: "maintenance", Value: "true"}, {Name: "shutdown", Delete: true}, {Name: "terminate", Delete: true}}}
	online := command.NodeUpdate{Node: node, NodeID: record.ID, Standing: command.Standing{Online: true, Expected: true}}
	return append([]command.Entry{frozen}, online.Entries(template)...)
}

// forget returns the entries that delete the histories of some primitives on a node.
func forget(c *cib.CIB, v *effective.View, node string, some ids, template command.Entry) (entries []command.Entry) {
	record := command.RecordOf(c, node)
	for h := range record.Histories() {
		if r, ok := v.Resource(h.Resource()); ok && some[r.ID] {
			entries = append(entries, command.ForgetHistory(record.ID, h.Resource(), template))
		}
	}
	return entries
}

// withSection replaces the child that has the same tag, or adds one.
func withSection(parent, section *cib.Element) *cib.Element {
	if parent.Child(section.Name()) == nil {
		return parent.Append(section)
	}
	return parent.ReplaceChild(slices.Index(parent.Children(), parent.Child(section.Name())), section)
}

// withMeta gives primitives one more meta attribute each, which wins over all others.
func withMeta(e *cib.Element, meta map[string][2]string) *cib.Element {
	if pair, ok := meta[e.ID()]; ok && e.Name() == "primitive" {
		id := "apart-" + e.ID()
		set := cib.New("meta_attributes", "id", id, "score", "INFINITY")
		return e.InsertChild(0, set.Append(cib.New("nvpair", "id", id+"-"+pair[0], "name", pair[0], "value", pair[1])))
	}
	for i, child := range e.Children() {
		e = e.ReplaceChild(i, withMeta(child, meta))
	}
	return e
}

// leaveOut returns a configuration without some primitives, the collectives that they leave empty, and the references to either.
// Their attribute sets and operations stay in templates that nothing uses, because other resources may refer to them by id-ref.
func leaveOut(configuration *cib.Element, primitives ids) *cib.Element {
	if len(primitives) == 0 {
		return configuration
	}
	gone := ids{}
	var templates []*cib.Element
	section := prune(configuration.Child("resources"), func(e *cib.Element) bool {
		collective := slices.Contains([]string{"group", "clone", "master"}, e.Name())
		emptied := collective && e.Child("primitive") == nil && e.Child("group") == nil
		if emptied || e.Name() == "primitive" && primitives[e.ID()] {
			gone[e.ID()] = true
			template := cib.New("template", "id", "apart-"+e.ID()+"-sets", "class", "ocf", "provider", "pacemaker", "type", "Dummy")
			templates = append(templates, template.WithChildren(e.Children()...))
		}
		return gone[e.ID()]
	})
	return prune(withSection(configuration, section.Append(templates...)), func(e *cib.Element) bool {
		switch e.Name() {
		case "resource_ref", "obj_ref":
			return gone[e.ID()]
		case "resource_set":
			return e.Child("resource_ref") == nil && e.Get("id-ref") == ""
		case "rsc_order", "rsc_colocation":
			emptied := e.Get("rsc") == "" && e.Get("first") == "" && e.Child("resource_set") == nil
			return emptied || gone[e.Get("rsc")] || gone[e.Get("with-rsc")] || gone[e.Get("first")] || gone[e.Get("then")]
		}
		return false
	})
}

// prune removes the descendants for which drop is true. It asks about an element after its children.
func prune(e *cib.Element, drop func(*cib.Element) bool) *cib.Element {
	var kept []*cib.Element
	for _, child := range e.Children() {
		pruned := prune(child, drop)
		if !drop(pruned) {
			kept = append(kept, pruned)
		}
	}
	if slices.Equal(kept, e.Children()) {
		return e
	}
	return e.WithChildren(kept...)
}
