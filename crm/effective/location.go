package effective

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/model"
	"systole/crm/rules"
	"systole/crm/score"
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

// indexNames fills v.named: each id and template maps to its resource, or to the clone or bundle around that.
func (v *View) indexNames(list []*model.Resource, around *model.Resource) {
	for _, r := range list {
		meant := cmp.Or(around, r)
		for _, name := range [...]string{r.ID, r.Template} {
			if name != "" && (around == nil || !slices.Contains(v.named[name], meant)) {
				v.named[name] = append(v.named[name], meant)
			}
		}
		if r.Kind == model.Group {
			meant = around
		}
		v.indexNames(r.Members, meant)
	}
}

// InEffect reports whether an element's lifetime, if it has one, covers the present.
func (v *View) InEffect(e *cib.Element) bool {
	lifetime := e.Child("lifetime")
	return lifetime == nil || v.Holds(rules.EvalAll(lifetime, v.Facts(nil)))
}

// Subject holds the details with which a location constraint selects one resource.
type Subject struct {
	Role string
	// Matches are what a pattern found in the resource's id, and its groups.
	Matches []string
}

// Points calls put for each score that a location constraint gives a subject on a node. holds evaluates one of its rules.
func (v *View) Points(l *model.Location, s Subject, node string, on Attributes, holds func(rule *cib.Element) bool, put func(score.Score, Role)) {
	if len(l.Rules) == 0 && strings.EqualFold(node, l.Node) {
		put(score.ParseOr(l.Score, 0), ParseRole(s.Role))
	}
	for _, rule := range l.Rules {
		if rule = v.Resolve(rule); !holds(rule) {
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
	// Alone says that the constraint is about no other primitive.
	Alone bool
}

// Bans finds the bans of a resource, and of the group or clone that it is in, on these nodes.
// Those of a drill do not count, because they lapse in a failover.
func (v *View) Bans(r Resource, nodes []Attributes) (bans []Ban) {
	line := append([]*model.Resource{r.Resource}, r.Within...)
	for _, c := range v.Config.Constraints {
		l, ok := c.(*model.Location)
		if !ok || !v.InEffect(l.Source) || model.ByDrill(l.Source) {
			continue
		}
		primitives, found := 0, len(bans)
		v.subjects(l, func(about *model.Resource, s Subject) {
			Any([]*model.Resource{about}, func(m *model.Resource) bool {
				if m.Kind == model.Primitive && m != r.Resource {
					primitives++
				}
				return false
			})
			i := slices.Index(line, about)
			if i < 0 {
				return
			}
			named := Resource{about, line[i+1:]}
			for _, on := range nodes {
				facts := v.Facts(on)
				facts.Submatches, facts.Meta, facts.Param = s.Matches, Lookup(v.Meta(named)), Lookup(v.Params(named, on))
				v.Points(l, s, on["#uname"], on, func(rule *cib.Element) bool { return v.Holds(rules.Eval(rule, facts)) }, func(points score.Score, role Role) {
					if points <= score.MinusInfinity && role != RolePromoted {
						bans = append(bans, Ban{Node: on["#uname"], Constraint: l.ID, Resource: about.ID})
					}
				})
			}
		})
		for i := found; i < len(bans); i++ {
			bans[i].Alone = primitives == 0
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
