package effective

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/rules"
	"systole/crm/config/score"
)

// Named returns the resources to which a name in a constraint refers; it may be a tag or a template. The name of a
// resource inside a clone or bundle refers to that clone or bundle.
func (v *View) Named(name string) []*model.Resource {
	if v.named == nil {
		v.named = map[string][]*model.Resource{}
		v.indexNames(v.Config.Resources, nil)
	}
	if found := v.named[name]; found != nil {
		return found
	}
	var out []*model.Resource
	for _, tagged := range v.Config.Tags[name] {
		out = append(out, v.named[tagged]...)
	}
	return out
}

// indexNames fills v.named: each id and template maps to its resource, or to the enclosing clone or bundle (nil if none).
func (v *View) indexNames(list []*model.Resource, enclosing *model.Resource) {
	for _, r := range list {
		target := cmp.Or(enclosing, r)
		for _, name := range [...]string{r.ID, r.Template} {
			if name != "" && (enclosing == nil || !slices.Contains(v.named[name], target)) {
				v.named[name] = append(v.named[name], target)
			}
		}
		if r.Kind == model.Group { // unlike a clone, a group does not stand in for its members
			target = enclosing
		}
		v.indexNames(r.Members, target)
	}
}

// InEffect reports whether an element's lifetime, if it has one, covers the present.
func (v *View) InEffect(e *cib.Element) bool {
	lifetime := e.Child("lifetime")
	return lifetime == nil || v.Holds(rules.EvalAll(lifetime, v.Facts(nil)))
}

// Subject holds what a location constraint says about one of the resources that it selects: the role, and pattern matches.
type Subject struct {
	Role string
	// Matches are the match of rsc-pattern in the resource's id and its capture groups, for %0 to %9.
	Matches []string
}

// Points calls put with each score that location constraint l gives a resource on a node, whose attributes are on. A score comes
// from the constraint itself, or from each rule for which holds is true. A rule may take it from a node attribute.
func (v *View) Points(l *model.Location, s Subject, node string, on Attributes, holds func(rule *cib.Element) bool, put func(score.Score, Role)) {
	if len(l.Rules) == 0 && strings.EqualFold(node, l.Node) {
		put(score.ParseOr(l.Score, 0), ParseRole(s.Role))
	}
	for _, rule := range l.Rules {
		rule = v.Resolve(rule)
		if !holds(rule) {
			continue
		}
		role, name := ParseRole(cmp.Or(rule.Get("role"), s.Role)), rule.Get("score-attribute")
		if name == "" {
			put(score.ParseOr(rule.Get("score"), 0), role)
			continue
		}
		for i, m := range s.Matches {
			name = strings.ReplaceAll(name, "%"+string(rune('0'+i)), m)
		}
		if points, err := score.Parse(on[name]); err == nil {
			put(points, role)
		}
	}
}

// Ban is a location constraint that gives a resource -INFINITY on a node.
type Ban struct {
	Node string
	// Constraint is the id of the constraint, and Resource that of the resource which it names.
	Constraint, Resource string
	// Alone is true if the constraint affects no other primitive than the one that was passed to Bans.
	Alone bool
}

// Bans finds the bans of a resource, and of the group or clone that it is in, on these nodes. It leaves out the bans made by "crm
// cluster drill" (a failover test), because they lapse in a failover.
func (v *View) Bans(r Resource, nodes []Attributes) (bans []Ban) {
	lineage := append([]*model.Resource{r.Resource}, r.Within...)
	for _, c := range v.Config.Constraints {
		l, ok := c.(*model.Location)
		if !ok || !v.InEffect(l.Source) || model.ByDrill(l.Source) {
			continue
		}
		otherPrimitives, firstNew := 0, len(bans)
		v.subjects(l, func(selected *model.Resource, s Subject) {
			Any([]*model.Resource{selected}, func(m *model.Resource) bool { // never true, so it visits all descendants
				if m.Kind == model.Primitive && m != r.Resource {
					otherPrimitives++
				}
				return false
			})
			i := slices.Index(lineage, selected)
			if i < 0 {
				return
			}
			named := Resource{selected, lineage[i+1:]}
			for _, on := range nodes {
				facts := v.Facts(on)
				facts.Submatches, facts.Meta, facts.Param = s.Matches, Lookup(v.Meta(named)), Lookup(v.Params(named, on))
				holds := func(rule *cib.Element) bool { return v.Holds(rules.Eval(rule, facts)) }
				v.Points(l, s, on["#uname"], on, holds, func(points score.Score, role Role) {
					if points <= score.MinusInfinity && role != RolePromoted {
						bans = append(bans, Ban{Node: on["#uname"], Constraint: l.ID, Resource: selected.ID})
					}
				})
			}
		})
		for i := firstNew; i < len(bans); i++ {
			bans[i].Alone = otherPrimitives == 0
		}
	}
	return bans
}

// subjects visits the configured resources that a location constraint is about.
func (v *View) subjects(l *model.Location, visit func(*model.Resource, Subject)) {
	for _, r := range v.Named(l.Resource) {
		visit(r, Subject{Role: l.Role})
	}
	for _, set := range l.Sets {
		for _, name := range set.Members {
			for _, r := range v.Named(name) {
				visit(r, Subject{Role: cmp.Or(set.Role, l.Role)})
			}
		}
	}
	if l.Pattern == "" {
		return
	}
	match := model.Pattern(l.Pattern)
	for _, r := range v.Config.Resources {
		if matches, ok := match(r.ID); ok {
			visit(r, Subject{l.Role, matches})
		}
	}
}
