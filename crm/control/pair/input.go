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

// This file rewrites the CIB (the cluster's configuration and status) that the ordinary scheduler gets while a machine
// is cut off from its peer, so that it plans exactly what the [Scope] allows. The rewritten CIB is never stored.
//
// The other nodes appear online and in maintenance, so their resources count as running. Each primitive (a single
// configured resource) is presented according to its part in the scope:
//
//	own       it ran here when contact was lost                 unchanged, but not newly promoted
//	taken     this machine may take it over from the peer       unchanged
//	given up  it must stop, because the peer takes it over      target-role=Stopped
//	hidden    it would make the scheduler wait, or stop others  deleted, with its history
//	the rest  it stays where it is                              is-managed=false

// Input returns the CIB for the scheduler.
func (s Scope) Input(c *cib.CIB, now time.Time) *cib.CIB {
	if c.Section("resources") == nil {
		return c
	}
	d := readDependencies(effective.Read(c.Root(), now))
	givenUp := s.givenUp(d)
	if s.shutsDown(c) { // then it takes nothing, and stops all that is managed
		s.Takes, s.Vacancy = Nothing, Vacancy{}
		givenUp = d.Where(func(r effective.Resource) bool { return Everything.Covers(d.View, r) })
	}
	// What must run beside a resource on another node cannot be taken. Hiding that resource also hides the constraint
	// which says so. The resources that are hidden next are on this node, and so cause no such problem.
	hidden := s.remoteDependents(c, d)
	tiedToOtherNode := d.Colocated.From(hidden)
	maps.Copy(hidden, s.hiddenToKeepDependents(c, d, givenUp))

	configuration := withoutPrimitives(s.restrictedConfiguration(c, d, givenUp, tiedToOtherNode), hidden)
	c = s.withRewrittenStatus(c, d.View, givenUp, hidden, now)
	input, err := cib.FromRoot(withSection(c.Root(), configuration))
	if err != nil {
		return c
	}
	return input
}

func (s Scope) shutsDown(c *cib.CIB) bool {
	return command.RecordOf(c, s.Self).Attribute("shutdown") != ""
}

// restrictedConfiguration returns the configuration with meta attributes and bans that keep the scheduler in the scope.
func (s Scope) restrictedConfiguration(c *cib.CIB, d dependencies, givenUp, tiedToOtherNode ids) *cib.Element {
	own, promoted := s.ownPrimitives(d.View)
	// Taken is all that the option two-node-takeover covers, and what moves with a virtual IP that nobody answers for.
	// The scheduler finds out by itself which of those can run here.
	taken := s.addVacantAndLimit(d, d.withinReach(s.Takes))
	overrides := map[string]metaAttribute{}
	constraints := cmp.Or(c.Section("constraints"), cib.New("constraints"))
	for _, id := range division.PrimitivesIn(d.View.Config.Resources...) {
		r, _ := d.View.Resource(id)
		switch { // the first case that applies wins
		case taken[id] && !tiedToOtherNode[id]: // no restriction
		case givenUp[id]:
			overrides[id] = metaAttribute{"target-role", "Stopped"}
		case !own[id]:
			overrides[id] = metaAttribute{"is-managed", "false"}
		case d.View.Promotable(r) && !promoted[id]: // the peer may have the promoted instance
			constraints = constraints.Append(cib.New("rsc_location", "id", "apart-"+id+"-ban",
				"rsc", r.Outermost().ID, "role", "Promoted", "node", s.Self, "score", "-INFINITY"))
		}
	}
	configuration := withSection(c.Configuration(), withMeta(c.Section("resources"), overrides))
	return withSection(configuration, constraints)
}

// withRewrittenStatus returns the CIB with the other nodes in maintenance, and without the history of what is hidden.
func (s Scope) withRewrittenStatus(c *cib.CIB, v *effective.View, givenUp, hidden ids, now time.Time) *cib.CIB {
	template := command.OwnEntry("", s.Self, now)
	entries := forget(c, v, s.Self, hidden, template)
	for _, node := range s.otherNodes(c) {
		entries = append(entries, freeze(c, node, template)...)
		// Without this, a resource that is given up would be in maintenance with that node, and never stop here.
		entries = append(entries, forget(c, v, node, givenUp, template)...)
		entries = append(entries, forget(c, v, node, hidden, template)...)
	}
	for _, e := range entries {
		c, _ = command.Apply(c, e) // errors are harmless: Scope.Allows checks every operation
	}
	return c
}

// otherNodes returns the peer and the auxiliaries (extra nodes without a vote). A cut-off machine controls none of
// them.
func (s Scope) otherNodes(c *cib.CIB) []string {
	isInPair := func(node string) bool { return node == s.Self || node == s.Peer }
	auxiliaries := slices.DeleteFunc(command.NodeNames(c), isInPair)
	return append([]string{s.Peer}, auxiliaries...)
}

// remoteDependents returns the resources on other nodes that depend on one that runs here, or is about to. Example: a
// backup job on the peer is ordered after a web server here. To restart the server, the scheduler would wait for ever
// for the job to stop, so the job is hidden from it.
func (s Scope) remoteDependents(c *cib.CIB, d dependencies) ids {
	here, _ := s.ownPrimitives(d.View)
	maps.Copy(here, s.primitivesToTake(d))
	dependents, there := d.Dependents.From(here), ids{}
	for _, node := range s.otherNodes(c) {
		maps.Copy(there, mayRun(c, d.View, node))
	}
	return d.Where(func(r effective.Resource) bool {
		_, cloned := d.View.Cloned(r)
		return dependents[r.ID] && there[r.ID] && !here[r.ID] && !cloned && mayHide(r)
	})
}

// hiddenToKeepDependents returns what to hide if a resource that stays here depends on one that is given up. Example:
// postgres stays, and is ordered after web-ip, which goes. A scheduler that saw both would stop both, so it sees one:
//
//	while web-ip runs     postgres is hidden, and the scheduler stops web-ip alone
//	after it has stopped  web-ip is hidden, and the scheduler manages postgres again
func (s Scope) hiddenToKeepDependents(c *cib.CIB, d dependencies, givenUp ids) ids {
	kept := s.keptDependents(d, givenUp)
	switch {
	case s.shutsDown(c): // the dependents must stop too
		return nil
	case s.stillRuns(c, d.View, givenUp):
		return kept
	}
	return d.givenUpPrerequisites(kept, givenUp)
}

// keptDependents returns the primitives that stay here although they depend on one that is given up.
func (s Scope) keptDependents(d dependencies, givenUp ids) ids {
	own, _ := s.ownPrimitives(d.View)
	dependents := d.Dependents.From(givenUp)
	return d.Where(func(r effective.Resource) bool {
		return own[r.ID] && dependents[r.ID] && !givenUp[r.ID] && mayHide(r)
	})
}

// givenUpPrerequisites returns the given-up primitives on which the kept ones depend.
func (d dependencies) givenUpPrerequisites(kept, givenUp ids) ids {
	prerequisites := d.Prerequisites.From(kept)
	return d.Where(func(r effective.Resource) bool {
		// If the user has disabled the prerequisite, its dependents are meant to stop.
		disabled := effective.TargetRole(d.View.Meta(r)) == effective.RoleStopped
		return givenUp[r.ID] && prerequisites[r.ID] && !disabled && mayHide(r)
	})
}

// mayHide is false for a fence device, because the scheduler plans nothing without one.
func mayHide(r effective.Resource) bool { return r.Agent().Class != resources.ClassStonith }

// Released returns a function that reports whether every given-up resource has stopped. The caller must then plan
// again.
func (s Scope) Released(v *effective.View) func(*cib.CIB) bool {
	givenUp := s.givenUp(readDependencies(v))
	return func(c *cib.CIB) bool { return !s.stillRuns(c, v, givenUp) }
}

// stillRuns reports whether any of the primitives may be running here. One in s.Own may, until it has been probed.
func (s Scope) stillRuns(c *cib.CIB, v *effective.View, some ids) bool {
	unprobed, _ := s.ownPrimitives(v)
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

// mayRun returns the primitives that may be running on a node, according to the CIB.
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
	state := command.Standing{Online: true, Expected: true}
	online := command.NodeUpdate{Node: node, NodeID: record.ID, Standing: state}
	return append([]command.Entry{frozen}, online.Entries(template)...)
}

// forget returns the entries that delete the histories of some primitives on a node.
func forget(c *cib.CIB, v *effective.View, node string, some ids, template command.Entry) []command.Entry {
	var entries []command.Entry
	record := command.RecordOf(c, node)
	for h := range record.Histories() {
		if r, ok := v.Resource(h.Resource()); ok && some[r.ID] {
			entries = append(entries, command.ForgetHistory(record.ID, h.Resource(), template))
		}
	}
	return entries
}
