package drill

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// This file adds and removes the location constraints with which a drill, a test failover, moves services. A pin allows
// a service on only one node, and a ban keeps it off one.

// Pinned returns a CIB that pins each service to its Node. The constraints of earlier drill steps are removed.
func Pinned(root *cib.Element, services Services) *cib.Element {
	return constrained(root, pins(services))
}

// Moved is [Pinned], and also pins the other services if the scheduler would move them in response.
func Moved(s *status.Status, services Services) *cib.Element {
	return pinOthers(s, Pinned(s.Source, services), services)
}

// Emptied returns a CIB that pins a round's services to their standby nodes, and bans everything else from the round's node.
func Emptied(s *status.Status, r Round) *cib.Element {
	all := pins(r.Away)
	n, known := s.Node(r.Node)
	remains := func(p *status.Resource) bool { return known && p.ActiveOn(n.Index) }
	for _, part := range catalog.Parts(s) {
		if slices.ContainsFunc(part.Primitives, remains) {
			all = append(all, ban(Service{ID: part.ID, Node: r.Node}))
		}
	}
	return pinOthers(s, constrained(s.Source, all), r.Away)
}

// pins returns a location constraint for each service, which bans it from all nodes except its own.
func pins(services Services) (all []*cib.Element) {
	for _, v := range services {
		elsewhere := cib.New("expression", "id", model.DrillPrefix+"node-"+v.ID, "attribute", "#uname", "operation", "ne", "value", v.Node)
		rule := cib.New("rule", "id", model.DrillPrefix+"rule-"+v.ID, "score", "-INFINITY").WithChildren(elsewhere)
		all = append(all, cib.New("rsc_location", "id", model.DrillPinPrefix+v.ID, "rsc", v.ID).WithChildren(v.inRole(rule)))
	}
	return all
}

func ban(v Service) *cib.Element {
	return v.inRole(cib.New("rsc_location", "id", model.DrillPrefix+"ban-"+v.ID, "rsc", v.ID, "node", v.Node, "score", "-INFINITY"))
}

func (v Service) inRole(e *cib.Element) *cib.Element {
	if v.Promoted {
		return e.With("role", "Promoted")
	}
	return e
}

// constrained returns a CIB in which the given constraints replace those of an earlier step of the drill.
func constrained(root *cib.Element, ours []*cib.Element) *cib.Element {
	return replaceIn(root, "constraints", model.ByDrill, ours...)
}

// Constrains reports whether a CIB has any constraint of a drill.
func Constrains(root *cib.Element) bool {
	section := root.Path("configuration", "constraints")
	return section != nil && section.IndexFunc(model.ByDrill) >= 0
}

// replaceIn edits the named section of the configuration: it removes the children that match old, and appends added.
func replaceIn(root *cib.Element, name string, old func(*cib.Element) bool, added ...*cib.Element) *cib.Element {
	configuration := root.Child("configuration")
	section := configuration.Child(name)
	kept := slices.DeleteFunc(slices.Clone(section.Children()), old)
	changed := configuration.ReplaceChild(slices.Index(configuration.Children(), section), section.WithChildren(append(kept, added...)...))
	return root.ReplaceChild(slices.Index(root.Children(), configuration), changed)
}
