//go:build mutants

package node

import (
	"fmt"

	"systole/crm/control/pair"
)

// Break switches off one safety rule of the node. "make sim-mutants" uses it to check that the simulation notices the
// missing rule. It exists only in builds with the tag mutants, never in the product.
func Break(cfg *Config, rule string) {
	switch rule {
	case "an order has no end":
		cfg.rules.ordersNeverExpire = true
	case "a late DC fences at once":
		cfg.rules.fencesAtOnce = true
	case "a migration comes unannounced":
		cfg.rules.unannounced = true
	case "nobody acts for a dead daemon":
		cfg.rules.permit.NoDeputy = true
	case "a lapsed DC forgets its grants":
		cfg.rules.forgetsGrants = true
	case "a stricter policy is only promised":
		cfg.rules.permit.Once = true
	case "a voter leaves with its vote":
		cfg.rules.keepsVote = true
	case "a machine that has just booted fences":
		cfg.rules.pair = pair.ArmedFences
	case "nobody asks the wire":
		cfg.rules.pair = pair.AskTheWire
	case "the two meet with what runs twice":
		cfg.rules.pair = pair.SettleFirst
	case "a branch leaves no trace":
		cfg.rules.pair = pair.ProbeAgain
	case "both stay alone":
		cfg.rules.pair = pair.NewerProof
	default:
		panic(fmt.Sprintf("no such rule: %q", rule))
	}
}
