package mutants

const (
	withheld  = "crm/control/interlock.TestWithhold"
	slowStory = "integration/sim.TestSlowServices"
	migration = "crm/node.TestDisturbedMigration/"
)

// interlockMutants remove the rules for plans that are made while operations still run.
var interlockMutants = []mutant{
	{name: "I1 an action begins twice", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.hold(hold{id, node, anyEffect})", ""}}},
	{name: "I1 a busy node shuts down", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "a.Task == transition.TaskShutdown", "false"}}},
	{name: "I2 a busy resource changes elsewhere", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.holdAll(s.cloneMembers(id), reach, anyChange)", ""}}},
	{name: "I3 dependents start", test: withheld, edits: []edit{
		{"crm/control/interlock/interlock.go", "anyChange)\n\ts.holdDependents(hold{id, reach, up})", "anyChange)"},
	}},
	{name: "I4 prerequisites stop", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.holdPrerequisites(hold{id, anywhere, down})", ""}}},
	{name: "I5 what is apart starts", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.holdAll(s.Apart[id], node, up)", ""}}},
	{name: "I5 nothing is serialized", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "other, anywhere, up | down", "other, anywhere, 0"}}},
	{name: "I6 capacity is given away", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.holdAll(s.consumers, node, up)", ""}}},
	{name: "I7 successors go ahead", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.withholdWithSuccessors(next, then)", ""}}},
	{name: "I8 half a move is made", test: withheld, edits: []edit{
		{"crm/control/interlock/interlock.go", "s.holdAll(s.cloneMembers(id), anywhere, anyChange)", ""},
	}},
	{name: "I8 a dependent moves alone", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.holdDependents(hold{id, s.affectedNode(a), up})", ""}}},
	{name: "I8 a primary moves alone", test: withheld, edits: []edit{
		{"crm/control/interlock/interlock.go", "s.holdPrerequisites(hold{id, anywhere, up | down})", ""},
	}},
	{name: "I9 a node that is being fenced gets work", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.guardNodeAction(r.Action)", ""}}},
	{name: "I9 a fencing begins twice", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.skipDuplicateFencing(r.Action)", ""}}},
	{name: "I10 a fencing waits", test: withheld,
		edits: []edit{{"crm/control/interlock/interlock.go", "s.isLost(next.Node)", "false"}}},
	{name: "I11 no instance is set aside", test: controller + "TestSlowInstanceIsSetAside",
		edits: []edit{{"crm/control/controller/overlap.go", "c.ignoresSlowInstance(r, p)", "r == nil"}}},
	{name: "nothing is withheld", test: slowStory, edits: []edit{
		{"crm/control/controller/overlap.go", "p.Graph, running, c.wasLost", "p.Graph, running[:0], c.wasLost"},
	}},
	{name: "a plan waits for all actions", test: slowStory, edits: []edit{
		{"crm/control/controller/controller.go", "return !outdated &&", "return len(c.runs) == 0 && !outdated &&"},
	}},
	{name: "a late result is no news", test: controller + "TestPlanBesideASlowStop",
		edits: []edit{{"crm/control/controller/runs.go", "c.requestPlan(actionText(a) + \" completed\")", ""}}},
	{name: "earlier actions do not count", test: controller + "TestLimitsCountEarlierActions",
		edits: []edit{{"crm/control/controller/runs.go", "r.Beside(p.Action)", "_ = p"}}},
	{name: "nothing is adopted", test: controller + "TestNewDCAdoptsAStop",
		edits: []edit{{"crm/control/controller/adopt.go", "c.adopt(e.Node, e.Unfinished)", ""}}},
	{name: "a spent migration stays", test: controller + "TestSpentMigrationIsForgotten",
		edits: []edit{{"crm/control/controller/controller.go", "c.forgetStaleMigrations(sent)", "false"}}},
	{name: "news ends a migration halfway", test: migration + "target_banned",
		edits: []edit{{"crm/control/controller/controller.go", "finishMigrations(p.Graph)", ""}}},
	{name: "a guest is not pinned", test: migration + "new_DC_and_back",
		edits: []edit{{"crm/control/controller/controller.go", "c.migrationPins(sent)", "c.migrationPins(nil)"}}},
	{name: "a reload does not wait", test: migration + "source_reloads", edits: []edit{
		{"crm/node/restart.go", "grantWait))", "grantWait))\nif pause > 0 { return d.obtainGrant(ctx, pause) }"},
	}},
}
