package model

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// Constraints are the configured constraints in document order, mixed as written.
type Constraints []Constraint

// Constraint is one of *Location, *Colocation, *Order, *Ticket.
type Constraint interface{ ConstraintID() string }

// Location prefers or bans nodes for resources.
type Location struct {
	ID string
	// Resource, Pattern or Sets say which resources.
	Resource, Pattern string
	Sets              []Set
	// Role narrows the constraint, "" for none.
	Role string
	// A constraint has either Node and Score, or Rules.
	Node, Score string
	Rules       []*cib.Element
	// Discovery is resource-discovery, "" for always.
	Discovery string
	Source    *cib.Element
}

// These are the id prefixes of the constraints that "crm resource move" and "ban" create. The rest of the id does not identify
// the resource, which may have been renamed since.
const (
	MovePrefix = "cli-prefer-"
	BanPrefix  = "cli-ban-"
)

// ReleaseBanPrefix is the id prefix of a release ban: the daemon's ban of a resource from a node whose release of a server
// is older than one that has run on the data. See crm/readiness/DESIGN.md.
const ReleaseBanPrefix = BanPrefix + "older-release-"

// IsReleaseBan reports whether a constraint is a release ban. [ByHand] is true for it too, as it is temporary.
func IsReleaseBan(e *cib.Element) bool {
	return ByHand(e) && strings.HasPrefix(e.ID(), ReleaseBanPrefix)
}

// These are the id prefixes of the constraints of "crm cluster drill", a failover test. A pin bans a resource from all nodes
// except the one that [NodeOf] returns.
const (
	DrillPrefix    = "systole-drill-"
	DrillPinPrefix = DrillPrefix + "pin-"
)

// ByDrill reports whether a drill has made a constraint.
func ByDrill(e *cib.Element) bool { return strings.HasPrefix(e.ID(), DrillPrefix) }

// ByHand reports whether "crm resource move" or "ban" has made a constraint.
func ByHand(e *cib.Element) bool {
	return e.Name() == "rsc_location" && (strings.HasPrefix(e.ID(), MovePrefix) || strings.HasPrefix(e.ID(), BanPrefix))
}

// NodeOf returns the node that a move or ban constraint names, in its node attribute or in its rule; "" if it names none.
func NodeOf(e *cib.Element) string {
	if n, ok := e.Lookup("node"); ok {
		return n
	}
	for x := range e.Child("rule").Each("expression") {
		if x.Get("attribute") == "#uname" {
			return x.Get("value")
		}
	}
	return ""
}

// Colocation places the dependent in relation to the primary.
type Colocation struct {
	ID                                      string
	Dependent, DependentRole, DependentInst string // DependentInst and PrimaryInst select a clone instance
	Primary, PrimaryRole, PrimaryInst       string
	NodeAttribute, Score, Influence         string
	Sets                                    []Set
	Source                                  *cib.Element
}

// Order sequences the action of First before the action of Then.
type Order struct {
	ID                          string
	First, FirstAction, FirstIn string // FirstIn and ThenIn select a clone instance
	Then, ThenAction, ThenIn    string
	Kind, Symmetrical, Score    string
	RequireAll                  string
	Sets                        []Set
	Source                      *cib.Element
}

// Ticket makes resources depend on a ticket.
type Ticket struct {
	ID                                 string
	Resource, Role, Ticket, LossPolicy string
	Sets                               []Set
	Source                             *cib.Element
}

// Set is one resource_set of a constraint.
type Set struct {
	ID                                                string
	Members                                           []string
	Sequential, RequireAll, Action, Role, Score, Kind string
	Ordering                                          string
	Source                                            *cib.Element
}

// ConstraintID returns the id in the CIB.
func (l *Location) ConstraintID() string { return l.ID }

// ConstraintID returns the id in the CIB.
func (c *Colocation) ConstraintID() string { return c.ID }

// ConstraintID returns the id in the CIB.
func (o *Order) ConstraintID() string { return o.ID }

// ConstraintID returns the id in the CIB.
func (t *Ticket) ConstraintID() string { return t.ID }

func (c *Config) decodeConstraints(constraints *cib.Element) {
	if constraints == nil {
		return
	}
	sets := newIDIndex(constraints)
	for _, e := range constraints.Children() {
		id := e.ID()
		if id == "" && e.Name() != "#comment" {
			c.problem("%s on line %d is ignored: it has no id", e.Name(), e.Line())
			continue
		}
		switch e.Name() {
		case "rsc_location":
			l := &Location{ID: id, Resource: e.Get("rsc"), Pattern: e.Get("rsc-pattern"), Sets: decodeSets(e, sets),
				Role: e.Get("role"), Node: e.Get("node"), Score: e.Get("score"), Discovery: e.Get("resource-discovery"), Source: e}
			l.Rules = slices.Collect(e.Each("rule"))
			c.Constraints = append(c.Constraints, l)
		case "rsc_colocation":
			c.Constraints = append(c.Constraints, &Colocation{ID: id,
				Dependent: e.Get("rsc"), DependentRole: e.Get("rsc-role"), DependentInst: e.Get("rsc-instance"),
				Primary: e.Get("with-rsc"), PrimaryRole: e.Get("with-rsc-role"), PrimaryInst: e.Get("with-rsc-instance"),
				NodeAttribute: e.Get("node-attribute"), Score: e.Get("score"), Influence: e.Get("influence"),
				Sets: decodeSets(e, sets), Source: e})
		case "rsc_order":
			c.Constraints = append(c.Constraints, &Order{ID: id,
				First: e.Get("first"), FirstAction: e.Get("first-action"), FirstIn: e.Get("first-instance"),
				Then: e.Get("then"), ThenAction: e.Get("then-action"), ThenIn: e.Get("then-instance"),
				Kind: e.Get("kind"), Symmetrical: e.Get("symmetrical"), Score: e.Get("score"), RequireAll: e.Get("require-all"),
				Sets: decodeSets(e, sets), Source: e})
		case "rsc_ticket":
			c.Constraints = append(c.Constraints, &Ticket{ID: id, Resource: e.Get("rsc"), Role: e.Get("rsc-role"),
				Ticket: e.Get("ticket"), LossPolicy: e.Get("loss-policy"), Sets: decodeSets(e, sets), Source: e})
		}
	}
}

func decodeSets(e *cib.Element, ids *idIndex) []Set {
	var sets []Set
	for s := range e.Each("resource_set") {
		s = ids.resolve(s)
		set := Set{ID: s.ID(), Sequential: s.Get("sequential"), RequireAll: s.Get("require-all"), Action: s.Get("action"),
			Role: s.Get("role"), Score: s.Get("score"), Kind: s.Get("kind"), Ordering: s.Get("ordering"), Source: s}
		for ref := range s.Each("resource_ref") {
			set.Members = append(set.Members, ref.ID())
		}
		sets = append(sets, set)
	}
	return sets
}

// Attribute returns an attribute of the set's element that has no field of its own.
func (s Set) Attribute(name string) string {
	if s.Source == nil {
		return ""
	}
	return s.Source.Get(name)
}

// JoinsTemplates reports whether a colocation has a template on both sides. Pacemaker gives such a constraint no effect.
func (c *Config) JoinsTemplates(k *Colocation) bool {
	return c.Templates[k.Dependent] != nil && c.Templates[k.Primary] != nil
}
