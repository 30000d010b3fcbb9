package mutants

// nodeMutants remove the rules of crm/node and its leaseholder.
var nodeMutants = []mutant{
	{name: "an order has no end", test: provocation + "late_orders", edits: []edit{
		{"crm/node/order.go", "order.Beat)\n\tif err == nil {",
			"order.Beat)\n\tif err == nil || errors.Is(err, lease.ErrStale) {"},
	}},
	{name: "a migration comes unannounced", test: provocation + "lost_moves",
		edits: []edit{{"crm/node/arrival.go", "len(a.fabric.Peer(target).Links) == 0", "true"}}},
	{name: "nobody acts for a dead daemon", test: provocation + "long_kills", edits: []edit{
		{"crm/node/leaseholder/deputy.go", "hadLease := found", "hadLease := false && found"},
	}},
	{name: "a stricter policy is only promised", test: provocation + "a_stricter_policy",
		edits: []edit{{"crm/node/leaseholder/permit.go", "NoPolicy && required == lease.PolicyIgnore", "NoPolicy"}}},
	{name: "a standby misses a short cut", test: "crm/node.TestPairNoticesACutThatIsShorterThanDetectWithin",
		edits: []edit{{"crm/node/pairloop/stale.go", "return peerMayRunServices &&", "return false && peerMayRunServices &&"}}},
	{name: "a voter leaves with its vote", test: provocation + "voters_leave",
		edits: []edit{{"crm/node/voters.go", "peer.Leaving = record.Online && ", "peer.Leaving = false && "}}},
	{name: "nodes that fall silent together are fenced at once", test: "crm/node.TestNodesSilentAtOnceAreAskedAgain",
		edits: []edit{{"crm/control/controller/fencedelay.go", "!c.silenceIsAmbiguous(p.Target, h)", "true"}}},
	{name: "a lapsed DC fences at once", test: "crm/node.TestLapsedDCAsksAgain",
		edits: []edit{{"crm/control/controller/fencedelay.go", "!c.silenceIsAmbiguous(p.Target, h)", "true"}}},
	{name: "a lapsed DC forgets its grants", test: "crm/node.TestLapsedDCCountsItsOwnGrants", edits: []edit{
		{"crm/node/dcterm.go", "if h.term == h.dc.Term {\n\t\t// The DC lease had",
			"if false {\n\t\t// The DC lease had"},
	}},
}
