package pair

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/control/division"
	"systole/crm/effective"
)

// This file lets a branch take the hold of DRBD's fence-peer handlers (rule P21).

// HoldPrefix begins the id of the constraint with which those handlers keep an outdated disk from being promoted.
const HoldPrefix = "drbd-fence-by-handler"

// Hold is such a constraint: it keeps the promoted role of a clone from all nodes but one.
type Hold struct {
	ID           string `json:"id"`
	RuleID       string `json:"rule_id"`
	ExpressionID string `json:"expression_id"`
	Clone        string `json:"clone"`
	// Role is the handler's word for the promoted role.
	Role string `json:"role"`
	Node string `json:"node"`
}

// Element is the constraint in the CIB.
func (h Hold) Element() *cib.Element {
	others := cib.New("expression", "attribute", "#uname", "operation", "ne", "value", h.Node, "id", h.ExpressionID)
	rule := cib.New("rule", "role", h.Role, "score", "-INFINITY", "id", h.RuleID).Append(others)
	return cib.New("rsc_location", "rsc", h.Clone, "id", h.ID).Append(rule)
}

// readHold returns false for a constraint that says anything more, or anything else.
func readHold(e *cib.Element) (Hold, bool) {
	rule, others := e.Child("rule"), e.Path("rule", "expression")
	if others == nil || !strings.HasPrefix(e.ID(), HoldPrefix) {
		return Hold{}, false
	}
	h := Hold{ID: e.ID(), RuleID: rule.ID(), ExpressionID: others.ID(), Clone: e.Get("rsc"), Role: rule.Get("role"), Node: others.Get("value")}
	return h, effective.ParseRole(h.Role) == effective.RolePromoted && cib.Equal(e, h.Element())
}

func hasHold(configuration *cib.Element) bool {
	for location := range configuration.Child("constraints").Each("rsc_location") {
		if _, ok := readHold(location); ok {
			return true
		}
	}
	return false
}

// Holds are those that a branch has taken.
type Holds []Hold

// splitHolds returns the holds that name a node, and the configuration without them.
func splitHolds(node string, configuration *cib.Element) (own Holds, rest *cib.Element) {
	rest = prune(configuration, func(e *cib.Element) bool {
		h, ok := readHold(e)
		if !ok || h.Node != node {
			return false
		}
		own = append(own, h)
		return true
	})
	return own, rest
}

// RequestedHolds returns the holds that a change asks for; none if it does anything else. A change that only raises the version renews this machine's holds.
func (s Scope) RequestedHolds(before, after *cib.CIB) Holds {
	had, was := splitHolds(s.Self, before.Configuration())
	has, is := splitHolds(s.Self, after.Configuration())
	onlyAdds := len(had.without(has)) == 0 && cib.Equal(was, is) && cib.Equal(before.Status(), after.Status())
	switch {
	case !onlyAdds:
		return nil
	case len(has) == len(had):
		return has
	}
	return has.without(had)
}

func (all Holds) without(some Holds) Holds {
	return slices.DeleteFunc(slices.Clone(all), func(h Hold) bool { return slices.Contains(some, h) })
}

// Grant returns the holds of a branch with those that were asked for, or the reason for which it does not take them.
func (s Scope) Grant(all, asked Holds, v *effective.View, takeover Reach) (Holds, error) {
	if takeover != Everything || s.Takes == Nothing {
		return nil, ErrNeedsPeer
	}
	_, promoted := s.primitives(v)
	taken := s.movable(readDependencies(v))
	for _, h := range asked {
		if !h.concerns(v, promoted) && !h.concerns(v, taken) {
			return nil, fmt.Errorf("%s may still be promoted on %s", h.Clone, s.Peer)
		}
	}
	return slices.Concat(all.without(asked), asked), nil
}

// concerns says whether the clone has one of some primitives.
func (h Hold) concerns(v *effective.View, some ids) bool {
	clone, configured := v.Resource(h.Clone)
	return configured && slices.ContainsFunc(division.PrimitivesIn(clone.Resource), func(id string) bool { return some[id] })
}

// Replay returns the cib element of a view with the holds. runs is what is active here now, as in [Scope.Own]. A hold replaces
// that of the peer only if the clone is promoted here. One of a clone that has been deleted is dropped.
func (all Holds) Replay(v *effective.View, runs map[string]bool) *cib.Element {
	root := v.Config.Source
	_, promoted := Scope{Own: runs}.primitives(v)
	for _, h := range all {
		configuration := root.Child("configuration")
		constraints := configuration.Child("constraints")
		_, configured := v.Resource(h.Clone)
		yields := constraints.Find(h.ID) != nil && !h.concerns(v, promoted)
		if !configured || yields {
			continue
		}
		constraints = prune(constraints, func(e *cib.Element) bool { return e.ID() == h.ID })
		root = withSection(root, withSection(configuration, constraints.Append(h.Element())))
	}
	return root
}
