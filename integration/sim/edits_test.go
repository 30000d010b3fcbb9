package sim

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// edit is a mutant that needs no switch in the product: a change of one file below crm, and the test that must notice it.
type edit struct {
	name           string
	file, from, to string
	test           string
}

const (
	hiccupStory = "integration/sim.TestHiccups/"
	handovers   = "integration/sim.TestHandovers/"
	slowStory   = "integration/sim.TestSlowServices"
	withheld    = "crm/control/interlock.TestWithhold"
	control     = "crm/control/controller."
	migration   = "crm/node.TestDisturbedMigration/"
	interlock   = "control/interlock/interlock.go"
	unconfirmed = "integration/sim.TestUnconfirmedCrash/a_farm,_swapped_false"
	leaseClaim  = "crm/consensus/lease.TestProofComesAfterTheLease"
)

// edits break the rules of the ride-out (crm/consensus/lease/DESIGN.md), of witnesses and proofs, of retries, and of plans beside running operations.
var edits = []edit{
	{"R1 the policy is due with the lease", "node/leaseholder/permit.go", "over := end + rideOut.Span", "over := end", hiccupStory + "pause"},
	{"R1 quick resources ride out", "node/leaseholder/rideout.go", " && !quick.Has(instance)", ` && !quick.Has("")`, hiccupStory + "cut"},
	{"R1 the deputy does not wait", "node/leaseholder/deputy.go", "r := New(", "kept.RideOut.Span, due = 0, firstStop\nr := New(", hiccupStory + "killed"},
	{"R2 a stricter request does not bind", "consensus/lease/rideout.go", "n.rideOut = n.rideOut.stricter(r)", "", leaseClaim},
	{"R2 an interim grant confirms", "consensus/lease/rideout.go", " && !g.Interim", "", leaseClaim},
	{"R3 a grant opens the guard at once", "node/leaseholder/permit.go", "end = r.lapse.end", "", hiccupStory + "shedding"},
	{"R4 a suspect is lost", "consensus/lease/deadlines.go", "suspectAt+n.record.RideOut.Span", "suspectAt", leaseClaim},
	{"R4 proofs do not wait", "consensus/lease/deadlines.go", " + Stretch(n.record.RideOut.Span)", "", leaseClaim},
	{"R4 quick resources move before the lease ends", "consensus/lease/deadlines.go", "lapsedAt := leaseEnd +", "lapsedAt := min(leaseEnd, n.last) +", leaseClaim},
	{"R4 any digest will do", "control/controller/rideout.go", "promised != c.quick.ids.Digest()", "false", hiccupStory + "untied"},
	{"R4 the plan is not frozen", "control/controller/controller.go", "c.withSuspectsFrozen()", "c.cib", hiccupStory + "refreshed"},
	{"R5 a node stops in silence", "node/heartbeater.go", "b.Stopping = h.permit.Stopping()", "", hiccupStory + "stopping"},
	{"W7 absences do not add up", "consensus/lease/flapping.go", "n.absences = sum", "_ = sum", hiccupStory + "flapping"},
	{"W7 a node is blamed for the switch", "consensus/lease/flapping.go", "h.cutOff = now", "", "crm/consensus/lease.TestSomeAbsencesAreNotTheFaultOfTheNode"},
	{"W2 no patience after a boot", "node/hiccup.go", "return h.dc.Elected == 0", "return false", "crm/node.TestStallJustAfterABoot"},
	{"a witness needs fencing", "consensus/command/nodes.go", "if !onlyVotes(root, name) {", "if true {", "integration/sim.TestDeadWitness"},
	{"a witness is taken for idle", "consensus/command/nodes.go", " || len(r.MayRun()) > 0", "", "crm/node.TestWitnessWithAResourceNeedsFencing"},
	{"proof: a node with data is excused", "control/controller/activeresources.go", "h.replica && !h.sharesData", "h.replica", control + "TestWhoIsExcused"},
	{"proof: data needs no confirmation", "control/controller/proof.go", "return ByConfirmation", "return ByTimeout", control + "TestWhoWaitsForConfirmation"},
	{"proof: a migration brings nothing", "control/controller/activeresources.go", "range c.migratedTo(r.Name)", "range []string{}", control + "TestWhoIsExcused"},
	{"a failed stop has demoted", "consensus/command/activity.go", "return unknown\n}", "return MayRun\n}", "crm/consensus/command.TestActivity"},
	{"what is not probed is stopped", "control/activity/activity.go", "!recorded[id] && ", "false && ", "crm/control/planner.TestSchedule"},
	{"a promotion has no rivals", "control/audit/promotion.go", "range a.mayBePromoted(promotion.rsc.BaseID)", `range a.mayBePromoted("")`, handovers + "cleaned_up"},
	{"an action outlives its boot", "control/controller/nodes.go", "if rebooted {", "if false {", control + "TestActionsEndWithTheirBoot"},
	{"a silent node's start is done", "control/controller/rideout.go", "last.Pending() && activates", "false && activates", control + "TestUnansweredStartHoldsItsDependents"},
	{"a retry moves what works", "planning/scheduler/placement/placement.go", "s.WithOnly(t.allowed)", "s", "crm/planning/scheduler.TestRetryMovesNothing"},
	{"a fencing is not checked again", "node/driver.go", "if f.ForSilence {", "if false {", hiccupStory + "delay"},
	{"what was taken is not probed", "control/controller/nodes.go", "c.reprobePresumedStops(e.Node)", "", hiccupStory + "standstill"},
	{"an early loss ends the ride-out", "control/controller/run.go", "c.holdForLostNode(r, a), ", "", hiccupStory + "lie"},
	{"a hiccup changes the balance", "control/controller/failback.go", "command.WithPreferences(input, preferredNodes)", "input", hiccupStory + "spread"},
	{"a guest that migrates runs twice", "node/pairloop/meeting.go", "case a.Leaving:", "case false:", hiccupStory + "pair_migrates"},
	{"an overtaken order counts", "consensus/lease/nodelease.go", "n.ordered = beat", "", "crm/consensus/lease.TestOvertakenOrderIsStale"},

	{"A1 further machines vote", "node/voters.go", "p.Voteless = true", "", farmStory("all_off_and_a_shutdown")},
	{"A1 a vote comes with the recall", "consensus/store/voters.go", "Step: Recall,", "Step: Promote,", "crm/consensus/store.TestNextChange"},
	{"A2 nobody prolongs", "node/answer.go", "h.prolong(b)", "", farmStory("the_DC_crashes")},
	{"A2 a bound voter prolongs", "consensus/store/auxiliary.go", "left == 0 &&", "left >= 0 &&", farmStory("cut_for_good")},
	{"A2 a booted machine prolongs", "control/pair/mode.go", "d.Actions.Arm || s.Sole()", "true", farmStory("an_old_log")},
	{"A3 a gap is no news", "consensus/lease/prolong.go", "n.last, n.restartEnded = now, now", "", "crm/consensus/lease.TestProlongedLeaseIsWaitedFor"},
	{"A6 an auxiliary stops by itself", "node/giveup.go", "b.permit.Defer(b.deferrable(snap.CIB), snap.Logged)", "", unconfirmed},
	{"A7 nothing is resumed", "node/auxiliaries.go", "!h.mayResume(b.Node)", "true", unconfirmed},
	{"A7 what was taken is resumed", "node/auxiliaries.go", "!h.mayResume(b.Node)", "false", farmStory("a_replaced_director")},
	{"A4 a fork goes unnoticed", "consensus/store/auxiliary.go", "!s.IsAuxiliary(s.cfg.Node) ||", "true ||", "crm/consensus/store.TestAuxiliarySavesNoDiscardedConfiguration"},
	{"auxiliaries wait for the peer", "consensus/store/alone.go", " && !s.IsAuxiliary(nodeOf(from))", "", farmStory("a_lone_boot")},
	{"a branch waits for auxiliaries", "control/controller/nodes.go", "c.apart && slices.Contains(c.auxiliaries, name)", "false", farmStory("a_takeover")},
	{"a branch plans for auxiliaries", "control/pair/input.go", "append([]string{s.Peer}, auxiliaries...)", "append([]string{s.Peer}, auxiliaries[:0]...)", "crm/control/pair.TestBranchLeavesAuxiliariesAlone"},

	{"I1 an action begins twice", interlock, "s.hold(hold{id, node, anyEffect})", "", withheld},
	{"I1 a busy node shuts down", interlock, "a.Task == transition.TaskShutdown", "false", withheld},
	{"I2 a busy resource changes elsewhere", interlock, "s.holdAll(s.cloneMembers(id), reach, anyChange)", "", withheld},
	{"I3 dependents start", interlock, "anyChange)\n\ts.holdDependents(hold{id, reach, up})", "anyChange)", withheld},
	{"I4 prerequisites stop", interlock, "s.holdPrerequisites(hold{id, anywhere, down})", "", withheld},
	{"I5 what is apart starts", interlock, "s.holdAll(s.Apart[id], node, up)", "", withheld},
	{"I5 nothing is serialized", interlock, "other, anywhere, up | down", "other, anywhere, 0", withheld},
	{"I6 capacity is given away", interlock, "s.holdAll(s.consumers, node, up)", "", withheld},
	{"I7 successors go ahead", interlock, "s.withholdWithSuccessors(next, then)", "", withheld},
	{"I8 half a move is made", interlock, "s.holdAll(s.cloneMembers(id), anywhere, anyChange)", "", withheld},
	{"I8 a dependent moves alone", interlock, "s.holdDependents(hold{id, s.affectedNode(a), up})", "", withheld},
	{"I8 a primary moves alone", interlock, "s.holdPrerequisites(hold{id, anywhere, up | down})", "", withheld},
	{"I9 a node that is being fenced gets work", interlock, "s.guardNodeAction(r.Action)", "", withheld},
	{"I9 a fencing begins twice", interlock, "s.skipDuplicateFencing(r.Action)", "", withheld},
	{"I10 a fencing waits", interlock, "s.isLost(next.Node)", "false", withheld},
	{"I11 no instance is set aside", "control/controller/overlap.go", "c.ignoresSlowInstance(r, p)", "r == nil", control + "TestSlowInstanceIsSetAside"},
	{"nothing is withheld", "control/controller/overlap.go", "p.Graph, running, c.wasLost", "p.Graph, running[:0], c.wasLost", slowStory},
	{"a plan waits for all actions", "control/controller/controller.go", "return !outdated &&", "return len(c.runs) == 0 && !outdated &&", slowStory},
	{"a late result is no news", "control/controller/runs.go", "c.requestPlan(actionText(a) + \" completed\")", "", control + "TestPlanBesideASlowStop"},
	{"earlier actions do not count", "control/controller/runs.go", "r.Beside(p.Action)", "_ = p", control + "TestLimitsCountEarlierActions"},
	{"nothing is adopted", "control/controller/adopt.go", "c.adopt(e.Node, e.Unfinished)", "", control + "TestNewDCAdoptsAStop"},
	{"a spent migration stays", "control/controller/controller.go", "c.forgetStaleMigrations(sent)", "false", control + "TestSpentMigrationIsForgotten"},
	{"news ends a migration halfway", "control/controller/controller.go", "finishMigrations(p.Graph)", "", migration + "target_banned"},
	{"a guest is not pinned", "control/controller/controller.go", "c.migrationPins(sent)", "c.migrationPins(nil)", migration + "new_DC_and_back"},
	{"a reload does not wait", "node/restart.go", "grantWait))", "grantWait))\nif pause > 0 { return d.obtainGrant(ctx, pause) }", migration + "source_reloads"},
}

func farmStory(name string) string { return "integration/sim.TestFarm/" + name + ",_swapped_false" }

func (e edit) path() string { return filepath.Join("..", "..", "crm", e.file) }

// source returns the changed file.
func (e edit) source(t *testing.T) string {
	text, err := os.ReadFile(e.path())
	n := strings.Count(string(text), e.from)
	if err != nil || n != 1 {
		t.Errorf("%s: %s has %q %d times (%v); adapt the mutant", e.name, e.file, e.from, n, err)
	}
	return strings.Replace(string(text), e.from, e.to, 1)
}

func TestEditsApply(t *testing.T) {
	for _, e := range edits {
		e.source(t)
	}
}
