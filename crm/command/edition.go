package command

import (
	"fmt"
	"strconv"
	"strings"

	"systole/crm/cib"
)

// This file records in a node's state which version ("edition") of the built-in table of agent risks its release has. The table
// says which agents handle shared data; during an upgrade, all nodes must classify resources alike (crm/control/risk).

const (
	attrRiskEdition = "risk-edition"
	// attrAuxiliaries is set by releases that know the option voting-nodes. Its value is the incarnation, the ID of the daemon's
	// run. Release 1.2.0 updates only attrRiskEdition, so after a downgrade the two incarnations differ, and this attribute is
	// ignored.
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
