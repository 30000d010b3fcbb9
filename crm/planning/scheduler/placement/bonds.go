package placement

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// Bond is one colocation between two resources: the dependent runs with the primary or, if Score is negative, apart from
// it. Colocation constraints, groups and bundles are all reduced to bonds, so that later stages handle one form.
type Bond struct {
	ID                 string // the constraint's id, or a text that says what implies the bond
	Dependent, Primary status.ResID
	Score              int32
	Attribute          string // the node attribute whose value must match; "" means the same node
	// DependentRole and PrimaryRole are RoleUnknown, RoleUnpromoted or RolePromoted.
	DependentRole, PrimaryRole status.Role
	// Influence lets the dependent's node preferences move a primary that is already active.
	Influence bool
	Implied   bool // the bond comes from a group or bundle, not from a constraint

	number int // in the order of the configuration
}

// factor returns the score as a fraction of INFINITY.
func (b *Bond) factor() float32 { return float32(b.Score) / float32(infinity) }

func (b *Bond) mandatory() bool { return score.Score(b.Score).IsInfinite() }

// These texts are the IDs of the bonds that groups and bundles imply.
const (
	groupBond     = "the group stays together"
	containerBond = "the resource must run with its container"
)

// connectionScore is the colocation score between a bundle's connection and its container.
const connectionScore = 10_000

// buildBonds turns constraints, groups and bundles into bonds. No later stage reads a colocation constraint.
func (p *run) buildBonds() {
	for _, c := range p.s.Config.Constraints {
		if c, ok := c.(*model.Colocation); ok && p.ev.InEffect(c.Source) {
			p.addColocation(c)
		}
	}
	for i := range p.s.Resources {
		p.addImpliedBonds(&p.s.Resources[i])
	}
	asDependent, asPrimary := make([][]*Bond, len(p.s.Resources)), make([][]*Bond, len(p.s.Resources)) // by the resource that they name
	for i := range p.Bonds {
		b := &p.Bonds[i]
		b.number = i
		asDependent[b.Dependent] = append(asDependent[b.Dependent], b)
		asPrimary[b.Primary] = append(asPrimary[b.Primary], b)
	}
	for i := range p.s.Resources {
		toPrimaries := p.effectiveBonds(status.ResID(i), asDependent, true)
		toDependents := p.effectiveBonds(status.ResID(i), asPrimary, false)
		p.asDependent = append(p.asDependent, p.sortBonds(toPrimaries, func(b *Bond) status.ResID { return b.Primary }))
		p.asPrimary = append(p.asPrimary, p.sortBonds(toDependents, func(b *Bond) status.ResID { return b.Dependent }))
	}
}

func (p *run) addColocation(c *model.Colocation) {
	points, sets := int32(score.ParseOr(c.Score, 0)), slices.Clone(c.Sets)
	for i, set := range sets { // in a set, a tag or template is as if its resources were listed
		sets[i].Members = nil
		for _, t := range p.setTargets("", set) {
			sets[i].Members = append(sets[i].Members, p.s.Resources[t.r].ID)
		}
	}
	if len(sets) == 0 {
		if p.s.Config.JoinsTemplates(c) {
			return
		}
		sets = []model.Set{{Members: []string{c.Dependent}, Role: c.DependentRole}, {Members: []string{c.Primary}, Role: c.PrimaryRole}}
	}
	for i, set := range sets {
		p.bindWithinSet(c, set, points)
		if i > 0 { // the previous set (its first member) depends on this set (its last member)
			p.bind(c, representatives(sets[i-1], 0), representatives(set, len(set.Members)-1), points)
		}
	}
}

// representatives narrows a sequential set to the member at index i. An unordered set keeps all its members.
func representatives(set model.Set, i int) model.Set {
	if len(set.Members) > 0 && sequential(set) {
		set.Members = set.Members[i : i+1]
	}
	return set
}

func sequential(set model.Set) bool {
	yes, isSet := cib.ParseBool(set.Sequential)
	return yes || !isSet
}

// bindWithinSet colocates each member of a set with the previous one or, for a negative score, apart from all earlier ones.
func (p *run) bindWithinSet(c *model.Colocation, set model.Set, points int32) {
	if !sequential(set) {
		return
	}
	if set.Score != "" {
		points = int32(score.ParseOr(set.Score, 0))
	}
	if strings.EqualFold(set.Ordering, "listed") { // the old way to write a set: each goes with the one after it
		set.Members = slices.Clone(set.Members)
		slices.Reverse(set.Members)
	}
	for i := 1; i < len(set.Members); i++ {
		before := set
		before.Members = set.Members[:i]
		if points >= 0 {
			before = representatives(set, i-1)
		}
		p.bind(c, representatives(set, i), before, points)
	}
}

// bind adds a bond from each dependent to each primary.
func (p *run) bind(c *model.Colocation, dependents, primaries model.Set, points int32) {
	if points == 0 {
		return
	}
	for _, d := range p.setTargets("", dependents) {
		influence := p.s.Resources[d.r].Critical
		if v, isSet := cib.ParseBool(c.Influence); isSet {
			influence = v
		}
		for _, to := range p.setTargets("", primaries) {
			if d.r != to.r {
				p.Bonds = append(p.Bonds, Bond{ID: c.ID, Dependent: d.r, Primary: to.r, Score: points, Attribute: c.NodeAttribute,
					DependentRole: roleFilter(d.role), PrimaryRole: roleFilter(to.role), Influence: influence})
			}
		}
	}
}

// roleFilter parses the role to which a constraint is limited. It returns RoleUnknown (any role) for Started.
func roleFilter(role string) status.Role {
	if r := effective.ParseRole(role); r > status.RoleStarted {
		return r
	}
	return status.RoleUnknown
}

// addImpliedBonds colocates a resource with its container, the members of a group, and the parts of a bundle's replicas.
func (p *run) addImpliedBonds(r *status.Resource) {
	if c := r.Container; c != status.NoRes && (r.Orphan || !p.s.Resources[c].ReplicaContainer) && p.containerNode(r) == status.NoNode {
		if stuck := r.Blocked || !r.Managed && r.IsActive() && p.s.Resources[c].Managed; !stuck {
			p.addImpliedBond(containerBond, r.Index, c, infinity, true)
		} else if here := p.s.CurrentNode(c); here != status.NoNode { // r cannot move, so pin its container
			p.add(c, here, infinity, reason(OtherReason, p.s.Resources[c].ID+" contains "+r.ID+", which the cluster is not allowed to move"))
		}
	}
	switch r.Kind {
	case model.Group:
		for i := 1; i < len(r.Children) && isColocatedGroup(r); i++ {
			m := r.Children[i]
			p.addImpliedBond(groupBond, m, r.Children[i-1], infinity, p.s.Resources[m].Critical)
		}
	case model.Bundle:
		for _, rep := range r.Bundle.Replicas {
			p.addImpliedBond(containerBond, rep.IP, rep.Container, infinity, true)
			p.addImpliedBond(containerBond, rep.Remote, rep.Container, connectionScore, false)
		}
	}
}

// isColocatedGroup reports whether r is a group whose members share a node.
func isColocatedGroup(r *status.Resource) bool {
	if r.Kind != model.Group {
		return false
	}
	value, set := r.Meta["collocated"]
	return !set || cib.True(value)
}

func (p *run) addImpliedBond(why string, dependent, primary status.ResID, points int32, influence bool) {
	if dependent != status.NoRes {
		p.Bonds = append(p.Bonds, Bond{ID: why, Dependent: dependent, Primary: primary, Score: points, Influence: influence, Implied: true})
	}
}

// resolveName returns the resources to which a name in a constraint refers.
func (p *run) resolveName(name string) (out []status.ResID) {
	if p.byConfig == nil {
		p.byConfig = map[*model.Resource]status.ResID{}
		for i := range p.s.Resources {
			if r := &p.s.Resources[i]; !r.Orphan && !r.Internal && r.Instance == "" {
				p.byConfig[r.Config] = r.Index
			}
		}
	}
	for _, c := range p.ev.Named(name) {
		if r, ok := p.byConfig[c]; ok {
			out = append(out, r)
		}
	}
	return out
}

// effectiveBonds returns the bonds that affect r as a dependent, or else as a primary: those that name r, and those that
// it inherits from its group, clone or bundle. A group's first member acts as the dependent for the whole group, and its
// last member as the primary.
func (p *run) effectiveBonds(r status.ResID, named [][]*Bond, dependent bool) []*Bond {
	own, parent := slices.Clone(named[r]), p.s.Resources[r].Parent
	if parent == status.NoRes {
		return own
	}
	inherited := p.effectiveBonds(parent, named, dependent)
	switch members := p.s.Resources[parent].Children; {
	case p.s.Resources[parent].Kind == model.Clone || p.s.Resources[r].ReplicaContainer:
		return append(own, inherited...)
	case p.s.Resources[parent].Kind == model.Bundle: // in a bundle, only the containers inherit bonds
	case r == p.groupEnd(parent, !dependent): // r acts for its group, so it also takes the other members' constraints
		own = append(own, inherited...)
		for _, m := range members {
			for _, b := range named[m] {
				if m != r && !b.Implied {
					own = append(own, b)
				}
			}
		}
	case dependent && slices.ContainsFunc(members[:slices.Index(members, r)], func(m status.ResID) bool { return !p.Managed(m) }):
		// A member behind an unmanaged one must still satisfy the group's mandatory colocations.
		return append(own, slices.DeleteFunc(inherited, func(b *Bond) bool { return b.Score < infinity })...)
	}
	return own
}

// sortBonds sorts bonds by the importance of the resource at their other end, highest priority first. [run.choose]
// additionally applies the mandatory bonds before the optional ones.
func (p *run) sortBonds(bonds []*Bond, otherEnd func(*Bond) status.ResID) []*Bond {
	slices.SortFunc(bonds, func(a, b *Bond) int {
		x, y := &p.s.Resources[otherEnd(a)], &p.s.Resources[otherEnd(b)]
		return cmp.Or(cmp.Compare(y.Priority, x.Priority), cmp.Compare(y.Kind, x.Kind), status.FalseFirst(y.Promotable, x.Promotable),
			strings.Compare(x.ID, y.ID), cmp.Compare(b.number, a.number))
	})
	return bonds
}
