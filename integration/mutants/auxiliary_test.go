package mutants

const unconfirmed = "integration/sim.TestUnconfirmedCrash/a_farm,_swapped_false"

func farmStory(name string) string { return "integration/sim.TestFarm/" + name + ",_swapped_false" }

// auxiliaryMutants remove the rules for auxiliaries, the machines without a vote beside a pair.
var auxiliaryMutants = []mutant{
	{name: "A1 further machines vote", test: farmStory("all_off_and_a_shutdown"),
		edits: []edit{{"crm/node/voters.go", "peer.Voteless = true", ""}}},
	{name: "A1 a vote comes with the recall", test: "crm/consensus/store.TestNextChange",
		edits: []edit{{"crm/consensus/store/voters.go", "Step: Recall,", "Step: Promote,"}}},
	{name: "A2 nobody prolongs", test: farmStory("the_DC_crashes"),
		edits: []edit{{"crm/node/answer.go", "h.prolongAuxiliaryLease(beat)", ""}}},
	{name: "A2 a bound voter prolongs", test: farmStory("cut_for_good"),
		edits: []edit{{"crm/consensus/store/auxiliary.go", "left == 0 &&", "left >= 0 &&"}}},
	{name: "A2 a booted machine prolongs", test: farmStory("an_old_log"),
		edits: []edit{{"crm/control/pair/mode.go", "d.Actions.Arm || state.Sole()", "true"}}},
	{name: "A3 a gap is no news", test: "crm/consensus/lease.TestProlongedLeaseIsWaitedFor",
		edits: []edit{{"crm/consensus/lease/prolong.go", "n.aliveAt, n.untrackedLeaseFrom = now, now", ""}}},
	{name: "A6 an auxiliary stops by itself", test: unconfirmed,
		edits: []edit{{"crm/node/giveup.go", "b.permit.Defer(b.deferrable(snap.CIB), snap.Logged)", ""}}},
	{name: "A7 nothing is resumed", test: unconfirmed,
		edits: []edit{{"crm/node/auxiliaries.go", "!h.mayResume(beat.Node)", "true"}}},
	{name: "A7 what was taken is resumed", test: farmStory("a_replaced_director"),
		edits: []edit{{"crm/node/auxiliaries.go", "!h.mayResume(beat.Node)", "false"}}},
	{name: "A4 a fork goes unnoticed", test: "crm/consensus/store.TestAuxiliarySavesNoDiscardedConfiguration",
		edits: []edit{{"crm/consensus/store/auxiliary.go", "!s.IsAuxiliary(s.cfg.Node) ||", "true ||"}}},
	{name: "auxiliaries wait for the peer", test: farmStory("a_lone_boot"),
		edits: []edit{{"crm/consensus/store/alone.go", " && !s.IsAuxiliary(nodeOf(from))", ""}}},
	{name: "a branch waits for auxiliaries", test: farmStory("a_takeover"),
		edits: []edit{{"crm/control/controller/nodes.go", "c.apart && slices.Contains(c.auxiliaries, name)", "false"}}},
	{name: "a branch plans for auxiliaries", test: "crm/control/pair.TestBranchLeavesAuxiliariesAlone", edits: []edit{
		{"crm/control/pair/input.go", "append([]string{s.Peer}, auxiliaries...)",
			"append([]string{s.Peer}, auxiliaries[:0]...)"},
	}},
}
