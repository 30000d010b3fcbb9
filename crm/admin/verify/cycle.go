package verify

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// This file builds a graph of the order constraints, and finds cycles in it by depth-first search.

// step is a vertex: the beginning or the end of a resource's action. A container begins before its members, and ends
// after them.
type step struct {
	rsc, action string
	end         bool
}

// edge leads to a step that must come later. why is the ID of the constraint, or a text such as "group web".
type edge struct {
	to  step
	why string
}

// orders is the graph of order constraints.
type orders map[step][]edge

func (o orders) add(from, to step, why string) { o[from] = append(o[from], edge{to, why}) }

// cycles reports cycles among the order constraints. A cycle of mandatory orders is an error. A cycle that includes an optional
// order is a warning, because it blocks the resources only if they all have to start at the same time.
func (c *checker) cycles() {
	before := len(c.found)
	c.orders("Mandatory").report(c, cib.Error, "the mandatory order constraints form a cycle through %s (%s), so none of these resources can start; delete one of the constraints")
	if len(c.found) == before {
		c.orders("Mandatory", "Optional").report(c, cib.Warning, "the order constraints form a cycle through %s (%s), so these resources will wait for each other forever if they all have to start at the same time; delete one of the constraints")
	}
}

// orders builds the graph from the containers and from the order constraints of the given kinds.
func (c *checker) orders(kinds ...string) orders {
	g := orders{}
	for _, e := range c.order {
		c.addContainerEdges(g, e)
	}
	for e := range c.conf.Child("constraints").Each("rsc_order") {
		kind := cmp.Or(e.Get("kind"), "Mandatory")
		if e.Get("score") == "0" {
			kind = "Optional"
		}
		if slices.ContainsFunc(kinds, func(k string) bool { return strings.EqualFold(k, kind) }) {
			c.addConstraintEdges(g, e)
		}
	}
	return g
}

// reach adds s, and all steps that must come after it, to after.
func (g orders) reach(s step, after map[step]bool) {
	if !after[s] {
		after[s] = true
		for _, e := range g[s] {
			g.reach(e.to, after)
		}
	}
}

// addContainerEdges orders the members of e between its beginning and its end, and a group's members in sequence.
func (c *checker) addContainerEdges(g orders, e *cib.Element) {
	for _, action := range []string{"start", "promote"} {
		begin, end := step{e.ID(), action, false}, step{e.ID(), action, true}
		g.add(begin, end, "")
		last := begin
		for _, m := range e.Children() {
			if !cib.IsResource(m.Name()) {
				continue
			}
			why := e.Name() + " " + e.ID()
			g.add(last, step{m.ID(), action, false}, why)
			g.add(step{m.ID(), action, true}, end, why)
			if e.Name() == "group" {
				last = step{m.ID(), action, true}
			}
		}
	}
	g.add(step{e.ID(), "start", true}, step{e.ID(), "promote", false}, "")
}

func (c *checker) addConstraintEdges(g orders, e *cib.Element) {
	link := func(first, firstAction, then, thenAction string) {
		// A tag may include the other side. A resource is ordered after itself only if it is named on both sides.
		if first != then || first == e.Get("first") && then == e.Get("then") {
			g.add(step{first, firstAction, true}, step{then, thenAction, false}, e.ID())
		}
	}
	if e.Child("resource_set") == nil {
		action := cmp.Or(e.Get("first-action"), "start")
		for _, first := range c.expand(e.Get("first")) {
			for _, then := range c.expand(e.Get("then")) {
				link(first, action, then, cmp.Or(e.Get("then-action"), action))
			}
		}
		return
	}
	var before []string // the members of the previous set that the next set waits for
	beforeAction := ""
	for set := range e.Each("resource_set") {
		var members []string
		for r := range set.Each("resource_ref") {
			members = append(members, c.expand(r.ID())...)
		}
		action := cmp.Or(set.Get("action"), "start")
		sequential := set.Get("sequential") != "false"
		if sequential {
			for i := 1; i < len(members); i++ {
				link(members[i-1], action, members[i], action)
			}
		}
		first, last := members, members
		if sequential && len(members) > 0 {
			first, last = members[:1], members[len(members)-1:]
		}
		for _, b := range before {
			for _, m := range first {
				link(b, beforeAction, m, action)
			}
		}
		if set.Get("require-all") != "false" { // with require-all=false, the next set depends on no particular member
			before, beforeAction = last, action
		} else {
			before = nil
		}
	}
}

// expand returns the resources that a name in a constraint means: itself, or those of a tag or a template.
func (c *checker) expand(name string) (ids []string) {
	if c.rsc[name] != nil {
		return []string{name}
	}
	for _, r := range c.view.Named(name) {
		ids = append(ids, r.ID)
	}
	return ids
}

// report searches the graph, and adds a finding for each edge that closes a cycle.
func (g orders) report(c *checker, severity cib.Severity, format string) {
	const (
		unvisited = iota
		onPath
		done
	)
	state := map[step]int{}
	var path []edge
	var visit func(s step)
	visit = func(s step) {
		state[s] = onPath
		for _, e := range g[s] {
			switch state[e.to] {
			case onPath:
				c.cycle(append(slices.Clone(path), e), severity, format)
			case unvisited:
				path = append(path, e)
				visit(e.to)
				path = path[:len(path)-1]
			}
		}
		state[s] = done
	}
	for _, e := range c.order { // in document order, so that the report is always the same
		for _, action := range []string{"start", "promote"} {
			if s := (step{e.ID(), action, false}); state[s] == unvisited {
				path = nil
				visit(s)
			}
		}
	}
}

// cycle reports a path whose last edge leads back into it.
func (c *checker) cycle(path []edge, severity cib.Severity, format string) {
	last := path[len(path)-1].to
	begin := len(path) - 1
	for begin > 0 && path[begin-1].to != last {
		begin--
	}
	var names, why []string
	for _, e := range path[begin:] {
		if len(names) == 0 || names[len(names)-1] != e.to.rsc {
			names = append(names, e.to.rsc)
		}
		if e.why != "" && !slices.Contains(why, e.why) {
			why = append(why, e.why)
		}
	}
	if len(names) > 1 && names[0] == names[len(names)-1] {
		names = names[1:]
	}
	var constraints []string
	for _, w := range why {
		if !strings.Contains(w, " ") { // a constraint's ID, and not a text such as "group web"
			constraints = append(constraints, w)
			c.reported[w] = c.reported[w] || severity == cib.Error
		}
	}
	object := "order"
	if len(constraints) > 0 {
		object = constraints[0]
	}
	slices.Sort(why)
	c.add(severity, object, format, strings.Join(names, ", "), strings.Join(why, ", "))
}
