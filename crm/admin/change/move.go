package change

import (
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
)

// This file creates and removes the location constraints of "move" and "ban". They are recognized by their ID prefixes.

// Location describes the constraint for a move or a ban.
type Location struct {
	Resource, Node string
	// Promoted limits the constraint to the promoted role.
	Promoted bool
	// Until is when the constraint expires; zero means never.
	Until time.Time
}

func (l Location) roleName() string {
	if l.Promoted {
		return "Promoted"
	}
	return "Started"
}

// PreferID returns the ID of the constraint that a move creates.
func PreferID(rsc string) string { return model.MovePrefix + rsc }

// BanID returns the ID of the constraint that a ban creates.
func BanID(rsc, node string) string { return model.BanPrefix + rsc + "-on-" + node }

// Prefer adds the constraint of a move: a score of INFINITY for the node.
func Prefer(root *cib.Element, l Location) *cib.Element {
	return addConstraint(root, l.element(PreferID(l.Resource), "INFINITY", "cli-prefer-rule-"+l.Resource, "cli-prefer-expr-"+l.Resource, "cli-prefer-lifetime-end-"+l.Resource))
}

// Ban adds the constraint of a ban: a score of -INFINITY for the node.
func Ban(root *cib.Element, l Location) *cib.Element {
	id := BanID(l.Resource, l.Node)
	return addConstraint(root, l.element(id, "-INFINITY", id+"-rule", id+"-expr", id+"-lifetime"))
}

// UntilFormat is the time format of a constraint's expiry.
const UntilFormat = "2006-01-02 15:04:05Z"

func (l Location) element(id, score, ruleID, exprID, dateID string) *cib.Element {
	e := cib.New("rsc_location", "id", id, "rsc", l.Resource, "role", l.roleName())
	if l.Until.IsZero() {
		return e.With("node", l.Node).With("score", score)
	}
	return e.WithChildren(cib.New("rule", "id", ruleID, "score", score, "boolean-op", "and").WithChildren(
		cib.New("expression", "id", exprID, "attribute", "#uname", "operation", "eq", "value", l.Node, "type", "string"),
		cib.New("date_expression", "id", dateID, "operation", "lt", "end", l.Until.UTC().Format(UntilFormat)),
	))
}

// addConstraint adds the constraint e. A new move replaces the resource's previous move, and a new ban replaces the resource's
// previous ban from the same node.
func addConstraint(root, e *cib.Element) *cib.Element {
	root, section := ensure(root, "configuration", "constraints")
	previous := ClearFilter{Resource: e.Get("rsc"), kind: model.MovePrefix}
	if strings.HasPrefix(e.ID(), model.BanPrefix) {
		previous.kind, previous.Node = model.BanPrefix, model.NodeOf(e)
	}
	at := section.IndexFunc(previous.matches)
	if at < 0 {
		return replace(root, section, section.Append(WithFreeIDs(e, root.Child("configuration"))))
	}
	configWithoutPrevious := replace(root, section, section.RemoveChild(at)).Child("configuration")
	return replace(root, section, section.ReplaceChild(at, WithFreeIDs(e, configWithoutPrevious)))
}

// ClearFilter selects the constraints that [Clear] removes.
type ClearFilter struct {
	Resource string
	// Node, if not empty, selects only constraints for this node.
	Node string
	// Promoted selects only constraints for the promoted role.
	Promoted bool
	// AnyPrefer selects the constraint of a move even if it is for another node than Node.
	AnyPrefer bool
	// Expired, if not nil, selects only constraints with a rule for which the function returns true.
	Expired func(rule *cib.Element) bool
	// ReleaseBans selects the release bans instead, which are otherwise left alone.
	ReleaseBans bool

	kind string // the ID prefix to select, model.MovePrefix or model.BanPrefix; "" selects both
}

// Clear removes the selected constraints of move and ban, and returns their IDs.
func Clear(root *cib.Element, c ClearFilter) (*cib.Element, []string) {
	section := root.Path("configuration", "constraints")
	if section == nil {
		return root, nil
	}
	var ids []string
	kept := slices.DeleteFunc(slices.Clone(section.Children()), func(e *cib.Element) bool {
		if !c.matches(e) {
			return false
		}
		ids = append(ids, e.ID())
		return true
	})
	if ids == nil {
		return root, nil
	}
	return replace(root, section, section.WithChildren(kept...)), ids
}

func (c ClearFilter) matches(e *cib.Element) bool {
	if !model.ByHand(e) || e.Get("rsc") != c.Resource || !strings.HasPrefix(e.ID(), c.kind) {
		return false
	}
	if model.IsReleaseBan(e) != c.ReleaseBans {
		return false
	}
	matchesAnyNode := c.Node == "" || c.AnyPrefer && strings.HasPrefix(e.ID(), model.MovePrefix)
	if !matchesAnyNode && model.NodeOf(e) != c.Node {
		return false
	}
	if c.Promoted && effective.ParseRole(e.Get("role")) != effective.RolePromoted {
		return false
	}
	if c.Expired != nil {
		rule := e.Child("rule")
		return rule != nil && c.Expired(rule)
	}
	return true
}

// ManualConstraints returns the constraints that move and ban have created for a resource.
func ManualConstraints(root *cib.Element, rsc string) []*cib.Element {
	var out []*cib.Element
	for e := range root.Path("configuration", "constraints").Each("rsc_location") {
		if (ClearFilter{Resource: rsc}).matches(e) {
			out = append(out, e)
		}
	}
	return out
}

// WithReleaseBansOf returns root with the release bans of current instead of its own, as far as it has their resources.
// These bans describe the data and the machines, which an old configuration does not bring back.
func WithReleaseBansOf(root, current *cib.Element) *cib.Element {
	root, section := ensure(root, "configuration", "constraints")
	kept := slices.DeleteFunc(slices.Clone(section.Children()), model.IsReleaseBan)
	view := effective.Read(root, time.Time{})
	for e := range current.Path("configuration", "constraints").Each("rsc_location") {
		if _, exists := view.Resource(e.Get("rsc")); exists && model.IsReleaseBan(e) {
			kept = append(kept, e)
		}
	}
	return replace(root, section, section.WithChildren(kept...))
}

// Moved reports whether a move without an expiry pins the resource to the node.
func Moved(root *cib.Element, rsc, node string) bool {
	return slices.ContainsFunc(ManualConstraints(root, rsc), func(e *cib.Element) bool {
		return strings.HasPrefix(e.ID(), model.MovePrefix) && e.Get("node") == node
	})
}
