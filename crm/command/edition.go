package command

import (
	"fmt"
	"strconv"
	"strings"

	"systole/crm/cib"
)

// This file records in a node's state which edition of the table of agent risks its release has, so that nodes of
// different releases classify resources alike (crm/control/risk/DESIGN.md).

const (
	attrRiskEdition = "risk-edition"
	// attrAuxiliaries repeats the incarnation of the edition. Release 1.2.0 renews only the edition, so a downgrade voids it.
	attrAuxiliaries = "knows-auxiliaries"
)

// RiskEdition is the version of that table, and the run of the daemon that has recorded it. It is zero if there is none.
type RiskEdition struct {
	Number      int
	Incarnation uint64
	// Auxiliaries says that the release knows the option voting-nodes.
	Auxiliaries bool
}

// RiskEdition returns the edition that the node has recorded.
func (r NodeRecord) RiskEdition() RiskEdition {
	first, second, _ := strings.Cut(r.state.Get(attrRiskEdition), " ")
	number, _ := strconv.Atoi(first)
	incarnation, _ := strconv.ParseUint(second, 10, 64)
	auxiliaries := second != "" && r.state.Get(attrAuxiliaries) == second
	return RiskEdition{Number: max(number, 0), Incarnation: incarnation, Auxiliaries: auxiliaries}
}

// SetRiskEdition returns the content of the entry that records an edition.
func SetRiskEdition(node string, e RiskEdition) *Node {
	return &Node{Name: node, Set: map[string]string{
		attrRiskEdition: choose(e.Number == 0, "", fmt.Sprint(e.Number, e.Incarnation)),
		attrAuxiliaries: choose(e.Auxiliaries, fmt.Sprint(e.Incarnation), ""),
	}}
}

// Outdated lists the nodes that have joined, and have not recorded a release that knows the option voting-nodes.
func Outdated(c *cib.CIB) (names []string) {
	for r := range Records(c) {
		if r.Incarnation != 0 && !r.RiskEdition().Auxiliaries {
			names = append(names, r.Name)
		}
	}
	return names
}
