package command

import (
	"slices"
	"strings"

	"systole/crm/cib"
)

// Ban keeps a resource off a node that has missed an order for it.
type Ban struct{ Resource, Node string }

// WithBans returns a CIB with a location constraint for each ban. It is input for the scheduler, and is never committed.
func WithBans(c *cib.CIB, bans []Ban) *cib.CIB {
	var added []*cib.Element
	for _, b := range bans {
		id := "missed-order-" + b.Resource + "-on-" + b.Node
		added = append(added, cib.New("rsc_location", "id", id, "rsc", b.Resource, "node", b.Node, "score", "-INFINITY"))
	}
	return withConstraints(c, added)
}

// WithPreferences is like [WithBans], but gives each resource one point for a node.
func WithPreferences(c *cib.CIB, nodes map[string]string) *cib.CIB {
	var added []*cib.Element
	for resource, node := range nodes {
		added = append(added, cib.New("rsc_location", "id", "ride-out-keeps-"+resource, "rsc", resource, "node", node, "score", "1"))
	}
	return withConstraints(c, added)
}

func withConstraints(c *cib.CIB, added []*cib.Element) *cib.CIB {
	slices.SortFunc(added, func(a, b *cib.Element) int { return strings.Compare(a.ID(), b.ID()) })
	changed, err := cib.FromRoot(editChild(c.Root(), "configuration", func(configuration *cib.Element) *cib.Element {
		return editChild(configuration, "constraints", func(constraints *cib.Element) *cib.Element { return constraints.Append(added...) })
	}))
	if err != nil { // not for a root that was a CIB's
		return c
	}
	return changed
}
