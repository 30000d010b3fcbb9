package node

import (
	goflag "flag"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"systole/integration/sim/replay"
)

// basicTests are all that "go test -short" runs, unless -run chooses others. The race detector runs them too, so
// together they should take no more than about 20 s.
var basicTests = []func(*testing.T){
	// Failover, restarts and attributes.
	TestOneNodeStartsItsResources, TestLostFollowerMovesOnlyAfterProof, TestLostDC, TestCutOffNodeStops,
	TestRestartWithinTheLease, TestRestartOfTheDCWithinTheLease, TestRestartGrant, TestNotBackInTime,
	TestLateResultsDisturbNothing, TestOrderOfAnOlderTermIsRefused, TestResultsWaitForADC, TestLeave, TestDCLeaves,
	TestFailedStartMovesOn, TestWitnessOfAKnownName, TestAttributeSetThenDeleted, TestAttributeSetWhileTheDCDies,
	TestAttributeSetAtBoot, TestAttributeSetLater, TestSettledIsSeen, TestDCLossLeavesOthersAlone,
	TestLostNodeIsFencedFirst, TestFencingFails, TestExclusiveResourceMovesAfterItsStopTimeout,
	TestLostDCDelaysOnlyWhatItRan, TestReloadFromEveryNode,
	// The API.
	TestAPIOnAFollower, TestDampenedAttribute, TestAllNodesSeePrivateAndWaitingAttributes, TestWatch, TestLostQuorum,
	TestReplacedCIBKeepsQuorum, TestAgentLists, TestForce, TestSettleOutlivesTheDC,
	// Fencing.
	TestPriorityFencingDelay, TestFenceTolerance, TestDCThatHearsNobodyFencesNobody, TestBackBeforeTheDeviceAnswers,
	TestLateBeatOfAFencedRun, TestDeviceFencesAsItIsMonitored, TestPlansDoNotWaitForAFenceDevice,
	TestRequestedFencingKeepsItsCause, TestWatchdogFences, TestWatchdogFencesTheLiving,
	TestWatchdogFencingFailsWithTheDC, TestNoLeaseIsWithheldWithoutAWatchdog, TestWatchdogByHand,
	TestWatchdogProvesNothingOfAnIgnoringNode,
	// Leaving, and the deputy.
	TestLeaveWithoutMajority, TestLeaveSaysWhatItWaitsFor, TestShutdownEscalation, TestLeaveRightAfterARestart,
	TestLeaveWhileProbesRun, TestTwoRequestsToLeave, TestLateRequestToLeaveIsPaced, TestDaemonsThatDieSoon,
	TestDeputyKnowsOfTheLastStart, TestDeputyWhoseStopFails, TestDaemonIsBackDuringTheStop,
	TestDaemonThatKnowsNoDeputies, TestDeputyOfTheOnlyNode, TestDeputyLeavesALivingDaemonAlone,
	// A pair.
	TestLastMachineRidesOutHiccups, TestServingMachineWinsTheMeeting, TestStoppingCopyDoesNotWin,
	TestIsolatedMachineStopsWhileItsPeerReloads, TestWaitingMachineResumesAfterARestart, TestPairAttemptsDoNotPileUp,
	TestPairFailsOverWithASlowDevice, TestPairSurvivesEachPowerCut, TestPairLeavesInGoodOrder,
	TestPairCutIsWonByTheActiveMachine, TestPairWaitsWithoutProof, TestPairDoesNotRunOnAnOldLog,
	TestPairTakesAddresses, TestPairMeetsAgain, TestPairTieBreaker, TestPairAfterAFalseConfirmation,
	TestPairTakesOverAtTheDeadline,
	// Problems.
	TestEveryKindHasTestedAdviceOrAReason,
}

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // clusters in virtual time make much garbage beside a small heap
	goflag.Parse()
	if run := goflag.Lookup("test.run").Value; testing.Short() && run.String() == "" {
		_ = run.Set("^(" + strings.Join(namesOf(basicTests...), "|") + ")$") // it takes any string
	}
	replay.Main(m, "./crm/node")
}

func namesOf(tests ...func(*testing.T)) (names []string) {
	for _, test := range tests {
		qualified := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		names = append(names, path.Ext(qualified)[1:])
	}
	return names
}
