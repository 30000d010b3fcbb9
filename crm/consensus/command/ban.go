package command

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// This file adds temporary location constraints to a copy of the CIB, to steer one run of the scheduler.

// Ban keeps a resource off a node.
type Ban struct{ Resource, Node string }

// WithBans returns a CIB with a location constraint for each ban. It is input for the scheduler, and is never committed.
func WithBans(c *cib.CIB, bans []Ban) *cib.CIB { return withBans(c, "missed-order-", bans...) }

// WithBusyInstance is like [WithBans], for a clone whose instance on a node has a slow operation.
func WithBusyInstance(c *cib.CIB, b Ban) *cib.CIB { return withBans(c, "slow-operation-", b) }

// WithPins is like [WithBans], for resources that must first finish a live migration. These three functions differ only in the
// ids of the constraints, which show the reason.
func WithPins(c *cib.CIB, bans []Ban) *cib.CIB { return withBans(c, "unfinished-migration-", bans...) }

// WithoutPromotions is like [WithBans], but only keeps clones from being promoted on the nodes.
func WithoutPromotions(c *cib.CIB, bans []Ban) *cib.CIB {
	var added []*cib.Element
	for _, b := range bans {
		added = append(added, b.location("promoted-elsewhere-").With("role", "Promoted"))
	}
	return withConstraints(c, added)
}

func (b Ban) location(prefix string) *cib.Element {
	return cib.New("rsc_location", "id", prefix+b.Resource+"-on-"+b.Node, "rsc", b.Resource, "node", b.Node, "score", "-INFINITY")
}

func withBans(c *cib.CIB, prefix string, bans ...Ban) *cib.CIB {
	if len(bans) == 0 {
		return c
	}
	var added []*cib.Element
	for _, b := range bans {
		added = append(added, b.location(prefix))
	}
	return withConstraints(c, added)
}

// WithPreferences is like [WithBans], but gives each resource (the map's key) a score of 1 for a node.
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
	if err != nil { // cannot happen: the root comes from a valid CIB
		return c
	}
	return changed
}
