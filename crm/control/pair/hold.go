package pair

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/division"
)

// This file lets DRBD be promoted while the peer is gone (rule P21). DRBD's fence-peer handler must first add a
// constraint, the hold, that bans the promoted role from all other nodes. A machine without its peer normally refuses
// new constraints, so the hold is recognised here, granted if that is safe, and later replayed into the shared log.

// HoldPrefix is the prefix of a hold's id.
const HoldPrefix = "drbd-fence-by-handler"

// Hold is a location constraint that keeps the promoted role of a clone from all nodes but Node.
type Hold struct {
	ID           string `json:"id"`
	RuleID       string `json:"rule_id"`
	ExpressionID string `json:"expression_id"`
	Clone        string `json:"clone"`
	Role         string `json:"role"` // the handler's word for the promoted role
	Node         string `json:"node"`
}

// NewHold returns a node's hold on a DRBD resource, the mirror, with the IDs and the form that DRBD's own handlers use.
func NewHold(mirror, clone, node string) Hold {
	id := func(part string) string { return HoldPrefix + "-" + mirror + "-" + part + clone }
	return Hold{ID: id(""), RuleID: id("rule-"), ExpressionID: id("expr-"), Clone: clone, Role: "Master", Node: node}
}

// Holder returns the node that has the hold on a DRBD resource, or "". An unrecognized hold counts as another node's.
func Holder(configuration *cib.Element, mirror, clone string) string {
	for location := range configuration.Child("constraints").Each("rsc_location") {
		if location.ID() != NewHold(mirror, clone, "").ID {
			continue
		}
		others := location.Path("rule", "expression") // "#uname ne HOLDER"
		if others != nil && others.Get("operation") == "ne" && others.Get("value") != "" {
			return others.Get("value")
		}
		return "another node"
	}
	return ""
}

// Element returns the constraint as XML.
func (h Hold) Element() *cib.Element {
	others := cib.New("expression", "attribute", "#uname", "operation", "ne", "value", h.Node, "id", h.ExpressionID)
	rule := cib.New("rule", "role", h.Role, "score", "-INFINITY", "id", h.RuleID).Append(others)
	return cib.New("rsc_location", "rsc", h.Clone, "id", h.ID).Append(rule)
}

// readHold parses a constraint, and returns false unless it is exactly a hold.
func readHold(e *cib.Element) (Hold, bool) {
	rule, others := e.Child("rule"), e.Path("rule", "expression")
	if others == nil || !strings.HasPrefix(e.ID(), HoldPrefix) {
		return Hold{}, false
	}
	h := Hold{
		ID: e.ID(), RuleID: rule.ID(), ExpressionID: others.ID(),
		Clone: e.Get("rsc"), Role: rule.Get("role"), Node: others.Get("value"),
	}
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

// Holds are the holds that a machine has accepted while cut off from its peer.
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

// RequestedHolds returns the holds that a change adds for this machine, or nil if it does anything else. A change that
// only raises the version requests the existing ones again.
func (s Scope) RequestedHolds(before, after *cib.CIB) Holds {
	oldHolds, oldRest := splitHolds(s.Self, before.Configuration())
	newHolds, newRest := splitHolds(s.Self, after.Configuration())
	deletesHold := len(oldHolds.without(newHolds)) > 0
	restIsUnchanged := cib.Equal(oldRest, newRest) && cib.Equal(before.Status(), after.Status())
	switch {
	case deletesHold, !restIsUnchanged:
		return nil
	case len(newHolds) == len(oldHolds): // none was deleted and none added, so only the version has changed
		return newHolds
	}
	return newHolds.without(oldHolds)
}

func (all Holds) without(some Holds) Holds {
	return slices.DeleteFunc(slices.Clone(all), func(h Hold) bool { return slices.Contains(some, h) })
}

// Grant returns all plus the holds that are asked for. It refuses them unless this machine is taking over, and
// two-node-takeover covers data. It also refuses a hold on a clone that was neither promoted here nor is being taken.
func (s Scope) Grant(all, asked Holds, v *effective.View, takeover Reach) (Holds, error) {
	if takeover != Everything || s.Takes == Nothing {
		return nil, ErrNeedsPeer
	}
	_, promoted := s.ownPrimitives(v)
	taken := s.primitivesToTake(readDependencies(v))
	for _, h := range asked {
		if !h.concerns(v, promoted) && !h.concerns(v, taken) {
			return nil, fmt.Errorf("%s may still be promoted on %s", h.Clone, s.Peer)
		}
	}
	return slices.Concat(all.without(asked), asked), nil
}

// concerns reports whether the hold's clone contains one of the primitives.
func (h Hold) concerns(v *effective.View, some ids) bool {
	clone, configured := v.Resource(h.Clone)
	isAmongSome := func(id string) bool { return some[id] }
	return configured && slices.ContainsFunc(division.PrimitivesIn(clone.Resource), isAmongSome)
}

// Replay returns the view's CIB with the holds added. runs is what is active here now, as in [Scope.Own]. A hold
// replaces the peer's hold only if the clone is promoted here. A hold for a deleted clone is dropped.
func (all Holds) Replay(v *effective.View, runs map[string]bool) *cib.Element {
	root := v.Config.Source
	_, promoted := Scope{Own: runs}.ownPrimitives(v)
	for _, h := range all {
		configuration := root.Child("configuration")
		constraints := configuration.Child("constraints")
		_, configured := v.Resource(h.Clone)
		// The two machines' holds have the same id. If both took one, that of the machine with the promoted clone wins.
		keepsExisting := constraints.Find(h.ID) != nil && !h.concerns(v, promoted)
		if !configured || keepsExisting {
			continue
		}
		constraints = prune(constraints, func(e *cib.Element) bool { return e.ID() == h.ID })
		root = withSection(root, withSection(configuration, constraints.Append(h.Element())))
	}
	return root
}
