package mutants

const (
	hiccupStory = "integration/sim.TestHiccups/"
	handovers   = "integration/sim.TestHandovers/"
	controller  = "crm/control/controller."
	leaseClaim  = "crm/consensus/lease.TestProofComesAfterTheLease"
)

// rideOutMutants remove the rules of the ride-out (crm/consensus/lease/DESIGN.md), of witnesses and proofs,
// and of retries.
var rideOutMutants = []mutant{
	{name: "R1 the policy is due with the lease", test: hiccupStory + "pause",
		edits: []edit{{"crm/node/leaseholder/permit.go", "s.end + s.rideOut.Span", "s.end"}}},
	{name: "R1 quick resources ride out", test: hiccupStory + "cut",
		edits: []edit{{"crm/node/leaseholder/rideout.go", " && !quick.Has(instance)", ` && !quick.Has("")`}}},
	{name: "R1 the deputy does not wait", test: hiccupStory + "killed", edits: []edit{
		{"crm/node/leaseholder/deputy.go",
			"e := newDeputyEnforcer(",
			"saved.RideOut.Span, policyDue = 0, firstStop\ne := newDeputyEnforcer("},
	}},
	{name: "R2 a stricter request does not bind", test: leaseClaim,
		edits: []edit{{"crm/consensus/lease/rideout.go", "n.rideOut = n.rideOut.stricter(r)", ""}}},
	{name: "R2 an interim grant confirms", test: leaseClaim,
		edits: []edit{{"crm/consensus/lease/rideout.go", " && !g.Interim", ""}}},
	{name: "R3 a grant opens the guard at once", test: hiccupStory + "shedding",
		edits: []edit{{"crm/node/leaseholder/permit.go", "s.end = p.quickStop.leaseEnd", ""}}},
	{name: "R4 a suspect is lost", test: leaseClaim,
		edits: []edit{{"crm/consensus/lease/deadlines.go", "suspectAt+n.committed.RideOut.Span", "suspectAt"}}},
	{name: "R4 proofs do not wait", test: leaseClaim,
		edits: []edit{{"crm/consensus/lease/deadlines.go", " + Stretch(n.committed.RideOut.Span)", ""}}},
	{name: "R4 quick resources move before the lease ends", test: leaseClaim,
		edits: []edit{
			{"crm/consensus/lease/deadlines.go", "lapsedAt := leaseEnd +", "lapsedAt := min(leaseEnd, n.aliveAt) +"},
		}},
	{name: "R4 any digest will do", test: hiccupStory + "untied",
		edits: []edit{{"crm/control/controller/rideout.go", "promised != c.quick.ids.Digest()", "false"}}},
	{name: "R4 the plan is not frozen", test: hiccupStory + "refreshed",
		edits: []edit{{"crm/control/controller/controller.go", "c.withSuspectsFrozen()", "c.cib"}}},
	{name: "R5 a node stops in silence", test: hiccupStory + "stopping",
		edits: []edit{{"crm/node/heartbeater.go", "beat.Stopping = h.permit.Stopping()", ""}}},
	{name: "W7 absences do not add up", test: hiccupStory + "flapping",
		edits: []edit{{"crm/consensus/lease/flapping.go", "n.absences = sum", "_ = sum"}}},
	{name: "W7 a node is blamed for the switch", test: "crm/consensus/lease.TestSomeAbsencesAreNotTheFaultOfTheNode",
		edits: []edit{{"crm/consensus/lease/flapping.go", "h.leaderImpairedAt = now", ""}}},
	{name: "W2 no patience after a boot", test: "crm/node.TestStallJustAfterABoot",
		edits: []edit{{"crm/node/hiccup.go", "return !isLeader", "return !isLeader && false"}}},
	{name: "a witness needs fencing", test: "integration/sim.TestDeadWitness",
		edits: []edit{{"crm/consensus/command/nodes.go", "if !onlyVotes(root, name) {", "if true {"}}},
	{name: "a witness is taken for idle", test: "crm/node.TestWitnessWithAResourceNeedsFencing",
		edits: []edit{{"crm/consensus/command/nodes.go", " || len(r.MayRun()) > 0", ""}}},
	{name: "proof: a node with data is excused", test: controller + "TestWhoIsExcused",
		edits: []edit{{"crm/control/controller/activeresources.go", "h.replica && !h.sharesData", "h.replica"}}},
	{name: "proof: data needs no confirmation", test: controller + "TestWhoWaitsForConfirmation",
		edits: []edit{{"crm/control/controller/proof.go", "return ByConfirmation", "return ByTimeout"}}},
	{name: "proof: a migration brings nothing", test: controller + "TestWhoIsExcused",
		edits: []edit{{"crm/control/controller/activeresources.go", "range c.migratedTo(r.Name)", "range []string{}"}}},
	{name: "a failed stop has demoted", test: "crm/consensus/command.TestActivity",
		edits: []edit{{"crm/consensus/command/activity.go", "return unknown\n}", "return MayRun\n}"}}},
	{name: "what is not probed is stopped", test: "crm/control/planner.TestSchedule",
		edits: []edit{{"crm/control/activity/activity.go", "!recorded[id] && ", "false && "}}},
	{name: "a promotion has no rivals", test: handovers + "cleaned_up", edits: []edit{
		{"crm/control/audit/promotion.go", "range a.mayBePromoted(promotion.rsc.BaseID)", `range a.mayBePromoted("")`},
	}},
	{name: "an action outlives its boot", test: controller + "TestActionsEndWithTheirBoot",
		edits: []edit{{"crm/control/controller/nodes.go", "if rebooted {", "if false {"}}},
	{name: "a silent node's start is done", test: controller + "TestUnansweredStartHoldsItsDependents",
		edits: []edit{{"crm/control/controller/rideout.go", "last.Pending() && activates", "false && activates"}}},
	{name: "a retry moves what works", test: "crm/planning/scheduler.TestRetryMovesNothing",
		edits: []edit{{"crm/planning/scheduler/placement/placement.go", "s.WithOnly(t.allowed)", "s"}}},
	{name: "a fencing is not checked again", test: hiccupStory + "delay",
		edits: []edit{{"crm/node/driver.go", "if order.ForSilence {", "if false {"}}},
	{name: "what was taken is not probed", test: hiccupStory + "standstill",
		edits: []edit{{"crm/control/controller/nodes.go", "c.reprobePresumedStops(e.Node)", ""}}},
	{name: "an early loss ends the ride-out", test: hiccupStory + "lie",
		edits: []edit{{"crm/control/controller/run.go", "c.holdForLostNode(r, a), ", ""}}},
	{name: "a hiccup changes the balance", test: hiccupStory + "spread", edits: []edit{
		{"crm/control/controller/failback.go", "command.WithPreferences(input, preferredNodes)", "input"},
	}},
	{name: "a guest that migrates runs twice", test: hiccupStory + "pair_migrates",
		edits: []edit{{"crm/node/pairloop/meeting.go", "case active.Leaving:", "case false:"}}},
	{name: "an overtaken order counts", test: "crm/consensus/lease.TestOvertakenOrderIsStale",
		edits: []edit{{"crm/consensus/lease/nodelease.go", "n.newestOrderSeq = seq", ""}}},
}
