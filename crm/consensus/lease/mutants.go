//go:build mutants

package lease

import "fmt"

// Break switches off one safety rule. "make sim-mutants" uses it to check that the simulation notices the
// missing rule. It exists only in builds with the tag mutants, never in the product.
func Break(t *Timing, rule string) {
	switch rule {
	case "a late grant outlasts the newest beat":
		t.rules.lateGrants = true
	case "a deaf node is alive":
		t.rules.oneWayIsAlive = true
	case "a node that does no work is alive":
		t.rules.neverBroken = true
	case "a DC never steps down":
		t.rules.neverStepsDown = true
	default:
		panic(fmt.Sprintf("no such rule: %q", rule))
	}
}
