package placement

import (
	"cmp"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// locations adds the scores of all location constraints. Those for role Promoted affect only the choice of whom to promote.
func (p *run) locations() {
	p.Discovery = map[status.ResID]Discovery{}
	for _, c := range p.s.Config.Constraints {
		if l, ok := c.(*model.Location); ok && p.ev.InEffect(l.Source) && !p.suspendedDrill(l) {
			p.location(l)
		}
	}
	for i := range p.s.Resources {
		if d := p.Discovery[status.ResID(i)]; d[status.NoNode] != "" { // only resource-discovery=exclusive sets this entry
			p.restrict(status.ResID(i), d)
		}
	}
}

// restrict bans r and its descendants from every node that has no entry in d.
func (p *run) restrict(r status.ResID, d Discovery) {
	for n := range p.s.Nodes {
		if d[status.NodeID(n)] == "" {
			p.add(r, status.NodeID(n), banned, reason(ExclusiveElsewhere, "resource-discovery=exclusive elsewhere"))
		}
	}
	for _, c := range p.scoreHeirs(r) {
		p.restrict(c, d)
	}
}

// Discovery holds a resource's resource-discovery setting for each node. The entry for NoNode applies to all other nodes.
type Discovery map[status.NodeID]string

// Allows reports whether the resource may be probed on a node.
func (d Discovery) Allows(n status.NodeID) bool { return cmp.Or(d[n], d[status.NoNode]) != "never" }

func (p *run) location(l *model.Location) {
	discovery := strings.ToLower(l.Discovery)
	limitsProbes := discovery != "" && discovery != "always"
	for _, t := range p.locationTargets(l) {
		if limitsProbes && p.Discovery[t.r] == nil {
			p.Discovery[t.r] = Discovery{}
		}
		if discovery == "exclusive" {
			p.Discovery[t.r][status.NoNode] = "never"
		}
		for i := range p.s.Nodes {
			n, node := status.NodeID(i), &p.s.Nodes[i]
			holds := func(rule *cib.Element) bool { return p.ev.RuleHolds(rule, t.r, n, t.matches) }
			p.ev.Points(l, effective.Subject{Role: t.role, Matches: t.matches}, node.Name, node.Attributes, holds, func(points score.Score, role status.Role) {
				if role == status.RolePromoted {
					p.promotedLocations = append(p.promotedLocations, Wish{Resource: t.r, Node: n, Score: int32(points)})
					return
				}
				p.addInherited(t.r, n, int32(points), node.ConfigScore, byConstraint(ByLocation, l.ID))
				if limitsProbes {
					p.Discovery[t.r][n] = discovery
				}
			})
		}
	}
}

// target is a resource, with a role, to which a constraint applies.
type target struct {
	r    status.ResID
	role string
	// matches are the match of rsc-pattern and its capture groups.
	matches []string
}

// setTargets returns the resources that the sets name. role is the default for a set without one.
func (p *run) setTargets(role string, sets ...model.Set) (out []target) {
	for _, set := range sets {
		for _, m := range set.Members {
			for _, r := range p.resolveName(m) {
				out = append(out, target{r: r, role: cmp.Or(set.Role, role)})
			}
		}
	}
	return out
}

func (p *run) locationTargets(l *model.Location) []target {
	out := p.setTargets(l.Role, append([]model.Set{{Members: []string{l.Resource}}}, l.Sets...)...)
	if l.Pattern == "" {
		return out
	}
	match := model.Pattern(l.Pattern)
	for _, r := range p.s.Listing {
		if m, ok := match(p.s.Resources[r].ID); ok {
			out = append(out, target{r: r, role: l.Role, matches: m})
		}
	}
	return out
}
