package risk

import (
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/effective"
	"systole/resources"
)

// This file keeps nodes of different releases from classifying an agent differently, which could let both run a resource.
// Each version of the tables is an edition, and the cluster uses the oldest one that any of its nodes has.

// Edition is a version of the tables that give each agent its [Kind].
type Edition int

const (
	first  Edition = 0 // up to release 1.1.0, which records none
	Newest Edition = 2 // raise it with the first change to the kinds after a release
)

// Common returns the newest edition that is known to all nodes that have ever joined the cluster.
func Common(root *cib.Element) Edition {
	common := Newest
	for r := range command.RecordsIn(root) {
		if r.Incarnation != 0 {
			common = min(common, Edition(r.RiskEdition().Number))
		}
	}
	return common
}

// Agreed returns the kind of an agent in the [Common] edition. Use it for any decision on which two nodes must agree.
func Agreed(v *effective.View, id resources.AgentID) Kind {
	kind := Newest.kindOf(id)
	for e := first; e < Newest; e++ {
		if e.kindOf(id) != kind { // only then is it worth reading the nodes' records
			return Common(v.Config.Source).kindOf(id)
		}
	}
	return kind
}

// kindOf returns an agent's kind in this edition. A released edition uses its frozen table, never today's.
func (e Edition) kindOf(id resources.AgentID) Kind {
	if int(e) >= len(released) {
		return Of(id)
	}
	return released[max(e, first)].kindOf(id)
}
