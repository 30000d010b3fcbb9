package mutants

// withTiming gives the simulated nodes a timing that lease.Derive would never return.
func withTiming(assignment string) []edit {
	const anchor = "if o.timing != nil {"
	return []edit{{"integration/sim/cluster.go", anchor, "c.timing." + assignment + "\n" + anchor}}
}

// leaseMutants remove the rules of node leases and of the health checks (crm/consensus/lease/DESIGN.md).
var leaseMutants = []mutant{
	{name: "start before proof", test: provocation + "all_faults",
		edits: withTiming("DetectWithin = 3 * c.timing.Beat")},
	{name: "the former DC's services are forgotten", test: provocation + "lost_DCs",
		edits: withTiming("FormerDC = 0")},
	{name: "node lease longer than the detection", test: provocation + "all_faults",
		edits: withTiming("NodeLease = 4 * c.timing.DetectWithin")},
	{name: "a late grant outlasts the newest beat", test: "crm/consensus/lease.TestLateGrantOfAWithdrawnRestart",
		edits: []edit{
			{"crm/consensus/lease/nodelease.go", "min(g.Length, max(n.usualLength, answered.shortestRestart))", "g.Length"},
		}},
	{name: "W1 a deaf node is alive", test: provocation + "a_deaf_node",
		edits: []edit{{"crm/consensus/lease/detector.go", "d.isHeardBy(b) || !n.hasSentBeat()", "true"}}},
	{name: "W2 a node that does no work is alive", test: provocation + "a_node_without_streams",
		edits: []edit{
			{"crm/consensus/lease/health.go", "faultyFor >= h.timing.NoProgressTimeout && ", "false && "},
		}},
	{name: "W5 a DC never steps down", test: provocation + "a_DC_without_streams",
		edits: []edit{
			{"crm/consensus/lease/health.go", "now-h.unfitSince < tolerated", "true || now-h.unfitSince < tolerated"},
		}},
}
