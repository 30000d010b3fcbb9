package command

import (
	"fmt"
	"strconv"
	"strings"
)

// This file stores which servers a node's release knows (crm/control/risk/DESIGN.md).

const attrRiskEdition = "risk-edition"

// RiskEdition is an edition, and the run of the daemon that has recorded it. It is zero if there is none.
type RiskEdition struct {
	Number      int
	Incarnation uint64
}

// RiskEdition returns the one that the node has recorded.
func (r NodeRecord) RiskEdition() RiskEdition {
	first, second, _ := strings.Cut(r.state.Get(attrRiskEdition), " ")
	number, _ := strconv.Atoi(first)
	incarnation, _ := strconv.ParseUint(second, 10, 64)
	return RiskEdition{max(number, 0), incarnation}
}

// SetRiskEdition returns the content of the entry that records an edition.
func SetRiskEdition(node string, e RiskEdition) *Node {
	return &Node{Name: node, Set: map[string]string{attrRiskEdition: choose(e.Number == 0, "", fmt.Sprint(e.Number, e.Incarnation))}}
}
