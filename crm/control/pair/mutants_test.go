package pair

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// mutant is the deletion of a rule from the source, and the test that must notice it. "make sim-mutants" tries them all.
type mutant struct {
	name           string
	file, from, to string
	test           string
}

const (
	inTime      = "crm/control/pair.TestEveryStoryInTime"
	inOrder     = "crm/control/pair.TestEveryOrderOfEvents"
	whoFirst    = "crm/control/pair.TestWhoFencesWhen"
	survives    = "crm/control/pair.TestWhoSurvives"
	riding      = "crm/control/pair.TestEveryStoryWithARideOut"
	hiccups     = "crm/control/pair.TestHiccupsDoNoHarm"
	fencesAt    = "crm/control/pair.TestWhoFencesWhenWithARideOut"
	onTime      = "crm/control/pair.TestDataIsTakenAtTheDeadline"
	killsAt     = "crm/control/pair.TestWhenAnIsolatedMachineKills"
	kills       = "crm/node.TestPairKillsBeforeTheDeadline"
	hanging     = "crm/control/pair.TestEveryStoryWithDevicesThatHang"
	migrates    = "crm/node.TestPairPartsDuringALiveMigration"
	holds       = "crm/control/pair.TestWhichHoldsABranchTakes"
	yields      = "crm/control/pair.TestWhoGivesWay"
	onTwo       = "crm/control/pair.TestWhoServesOnTwoNetworks"
	twoNetworks = "crm/control/pair.TestEveryStoryOnTwoNetworks"
	vacates     = "crm/control/pair.TestWhatAVacancyLetsAMachineTake"
	lasts       = "crm/control/pair.TestWhenAVacancyCounts"
	firewall    = "integration/sim.TestPeerTakesWhatAnIsolatedMachineGivesUp"
	blockedPort = "integration/sim.TestBlockedPortIsNoVacancy"
	begins      = "crm/control/pair.TestAttemptBeginsOnlyWithTimeToFinish"
)

const (
	enforcer  = "../../node/leaseholder/"
	loop      = "../../node/pairloop/"
	sbdDevice = "../../../agents/fence/sbd/device.go"
)

var mutants = []mutant{
	{"silent links are a sign of death", "race.go", "Neighbour == Answered && o.Survey.Vacant", "Neighbour == Answered", whoFirst},
	{"a tie-breaker is a sign of death", "race.go", "TieBreaker == Answered && o.Survey.Vacant", "TieBreaker == Answered", whoFirst},
	{"a primary weighs nothing", "race.go", "s.Promoted++", "", "crm/control/pair.TestWeight"},
	{"it arms without a committed seat", "machine.go", "leased && o.Committed &&", "leased &&", "crm/control/pair.TestArming"},
	{"both yield an address", "takeover.go", " && k.claim.over()", "", "crm/control/pair.TestWhoYieldsAnAddress"},

	{"only names count", "race.go", "cmp.Compare(own.Active, theirs.Active), ", "", survives},
	{"signs need no third host", "race.go", " && o.Survey.Neighbour == Answered", "", survives},
	{"a carrier does not count", "race.go", "wait += t.round()", "", survives},
	{"there is no truce", "race.go", "case !may, !r.holdOff.over():", "case !may:", whoFirst},
	{"there are no turns", "turns.go", "if o.Opens {\n\t\t\tbegins = 0", "if true {\n\t\t\tbegins = 0", hanging},
	{"an attempt begins late in its turn", "race.go", "t.open(phase, o.Order)", "true", begins},
	{"an attempt outlasts its turn", "race.go", "case r.unopposed:", "case true:", hanging},
	{"an agent outlasts its turn", "../fencing/race.go", "s.agent(turn, c)", "s.agent(ctx, c)", "crm/node.TestPairAttemptsDoNotPileUp"},
	{"a slow device never has time", "turns.go", "timeout: s.DeviceTimeout", "timeout: 0", hanging},
	{"an unplugged machine has long turns", "race.go", "case o.Survey.NoCarrier:", "case false:", "crm/control/pair.TestUnpluggedMachineLosesWithASlowDevice"},
	{"signs have no turn of their own", "race.go", "Opens: !own.HasAddress || !theirs.HasThirdHost", "Opens: true", inTime},
	{"devices have no delay", "turns.go", "ownLength: delay + s.DeviceDelay, peerLength: delay + s.PeerDeviceDelay", "ownLength: delay, peerLength: delay", begins},
	{"it is always sure of the order", "detector.go", "!first && other != order", "!first && false", "crm/control/pair.TestTwoThatAreSureAgreeOnTheOrder"},
	{"a glimpse leaves it sure", "race.go", "o.Order.Unsure = true", "", "crm/control/pair.TestGlimpseOfThePeer"},
	{"two fencings run at once", "race.go", " && !o.DeviceBusy", "", "crm/control/pair.TestOneFencingAtATime"},

	{"a machine that has booted fences", "actions.go", "f.Armed || f.DisabledRule == ArmedFences", "true", "crm/control/pair.TestWhoMustNotFence"},
	{"an isolated machine fences", "actions.go", " && !f.cutOff()", "", "crm/control/pair.TestWhoMustNotFence"},
	{"silence is proof", "facts.go", "(f.Fenced || ", "(f.Contact == Silent || ", inOrder},
	{"it arms while its peer goes alone", "actions.go", "(f.Current && !f.Peer.Sole())", "true", inOrder},
	{"a dirty machine resigns", "facts.go", "f.Leaving && !f.Dirty", "f.Leaving", "crm/control/pair.TestDirtyMachineKeepsItsVote"},
	{"it resigns before its stops", "../../node/leave.go", "quiet := d.remind(", "d.resign(ctx)\nquiet := d.remind(", "crm/node.TestPairShutdownWithAFailedStop"},

	{"an isolated machine keeps everything", "state.go", "f.cutOff() && !f.Spared", "false", inTime},
	{"a deaf machine's address is not taken", "facts.go", " || (f.Contact == OneWay && f.Peer == Isolated)", "", inTime},
	{"maintenance does not count", "settings.go", "s.Takeover = Nothing\n\treturn s", "return s", inTime},
	{"the last machine gives up", "takeover.go", "k.answeredSince || o.PeerHeartbeat", "o.PeerHeartbeat", "crm/control/pair.TestLastMachineOutlastsItsGateway"},
	{"an unplugged machine keeps its data", "takeover.go", " && o.Survey.Neighbour == Answered", "", inTime},

	{"networks: nobody gives way", "state.go", "f.GivesWay, ", "", onTwo},
	{"networks: the same loss counts", "beacon.go", " && b.Lacks != lacks", "", yields},
	{"networks: any loss of the peer is better", "beacon.go", "b.Lacks&^lacks == 0 && ", "", yields},
	{"networks: an old beacon counts", "comparison.go", "peer.recent() && peer.Ready", "peer.Ready", yields},
	{"networks: a carrier counts at once", "comparison.go", " && c.restored.over()", "", onTwo},
	{"networks: data comes back at once", "comparison.go", "&& f.Takeover == Everything:", "&& false:", twoNetworks},
	{"networks: an outdone machine fences", "comparison.go", " || f.PeerBetterConnected", "", onTwo},
	{"networks: it fences before it listens", "machine.go", " || m.comparison.listens()", "", onTwo},

	{"vacancy: any answer vetoes everything", "scope.go", "base.Vacancy = f.Vacancy", "", firewall},
	{"vacancy: a group is torn apart", "vacancy.go", " || tied[id]", " || (false && tied[id])", vacates},
	{"vacancy: data is taken", "vacancy.go", "d.movable(Addresses, taker)", "d.movable(Everything, taker)", vacates},
	{"vacancy: a restart counts", "vacancy.go", "v.lasted == wait && ", "", lasts},
	{"vacancy: a yielded machine vetoes data", "vacancy.go", " && takeover == Addresses", "", lasts},
	{"vacancy: a beacon does not count", "vacancy.go", " && !p.InBeacon", "", blockedPort},

	{"old proof is trusted", "state.go", "s == Listening && !f.mayResume()", "false", inTime},
	{"a removal is not heeded", "state.go", "case f.Revoked:", "case false:", "crm/control/pair.TestOusted"},
	{"nobody is invited", "state.go", "&& f.PeerReturns", "&& false", "crm/control/pair.TestAddressStaysWhenTheOnlyVoterBoots"},
	{"histories are not compared", "history.go", "h.Fork != 0 && h.Fork < peer.Shared", "false", inTime},
	{"both logs win", "history.go", "return theirs.History.Fresh", "return false", "crm/control/pair.TestWhoIsOverruled"},

	{"the turns begin at once", "race.go", "span := o.Order.RideOut", "span := time.Duration(0)", hiccups},
	{"each has its own ride-out", "race.go", "max(own.RideOut, theirs.RideOut)", "own.RideOut", riding},
	{"a leftover grant leaves it sure", "race.go", " || o.LeftoverGrant", "", "crm/control/pair.TestLeftoverRestartGrant"},
	{"a pause leaves it sure", "race.go", "r.noticedLate || ", "", riding},
	{"any status is believed", "race.go", " && (o.Order.Opens || o.Power.SelfOn)", "", riding},
	{"an early attempt may be late", "race.go", "left > t.ownLength-t.opening", "left > 0", begins},
	{"a new boot is waited for", "machine.go", "o.PeerBoot > m.peerBoot", "false", fencesAt},
	{"an order is forgotten", "race.go", "credible || ordered", "credible", fencesAt},
	{"all is given up at once", "takeover.go", "o.ownRideOutLeft(t) == 0", "true", hiccups},
	{"an echo brings back what was given up", "takeover.go", "(k.cedesAll || ", "(", riding},
	{"all addresses are taken at once", "takeover.go", "k.peerOutFor == o.peerRideOut()", "true", hiccups},
	{"data is taken during the ride-out", "takeover.go", " + o.peerRideOut()", "", "crm/control/pair.TestWhenDataIsTaken"},
	{"digests are not compared", "scope.go", "quick.Digest() != s.PeersQuick", "false", "crm/control/pair.TestOnlyQuickResourcesMoveAtOnce"},
	{"an isolated machine's echo counts", "detector.go", "case p.State == Isolated:", "case false:", "crm/control/pair.TestUnheard"},
	{"there is no curfew", "rideout.go", "Set: true", "Set: false", "crm/node.TestPairDaemonDiesWhileIsolated"},
	{"it shares the log while it stops", "stops.go", "case !o.MustSettle,", "case true,", "crm/node.TestPairStartsNothingThatALateMachineCannotStop"},
	{"a disk may not stall", "machine.go", "(!f.DiskStalls || repairWaits) && m.stalled", "(true || repairWaits) && m.stalled", "crm/control/pair.TestStalledDisk"},
	{"a repair waits for the peer's disk", "machine.go", ":= o.UnrecordedFailure", ":= false", "crm/node.TestRestartBesideAStalledStandby"},
	{"a disk may stall for ever", "rideout.go", " && s.lasted < lease.StallPatience", "", "crm/control/pair.TestStalledDisk"},

	{"a guest that is leaving is its own", loop + "own.go", "!mayHaveLeft", "(true || mayHaveLeft)", "crm/node.TestSourceRestartsAfterThePairHasParted"},
	{"a migration's target is not probed", loop + "branch.go", "target.Online", "false", migrates},
	{"it resumes beside its successor", "facts.go", "\t\treturn f.nobodyServes()", "\t\treturn true", "crm/node.TestWaitingMachineResumesAfterARestart"},
	{"a restart grant hides isolation", "machine.go", "o.Contact = Silent", "", "crm/node.TestIsolatedMachineStopsWhileItsPeerReloads"},
	{"the last machine rides out for ever", "solo.go", "(r.active && connected)", "r.active", "crm/control/pair.TestHowLongASoloRideOutLasts"},
	{"any answer renews the ride-out", "solo.go", "r.steady == surveyed", "connected", "crm/control/pair.TestHowLongASoloRideOutLasts"},
	{"a switch that flaps is the peer's fault", "flapping.go", " && !a.disconnected", "", "crm/control/pair.TestWhoIsBlamedForFlapping"},

	{"deadline: any is kept", "deadline.go", "max(deadline, shortest)", "deadline", onTime},
	{"deadline: the ride-out is added", "deadline.go", "min(r.Span, b.RideOut)", "max(r.Span, b.RideOut)", onTime},
	{"deadline: the peer has it too", "takeover.go", "o.PeerPromise.GiveUp", "o.Promise.GiveUp", "crm/control/pair.TestPeerWithoutTheDeadlineGetsItsTime"},
	{"deadline: isolation is known at once", "takeover.go", "o.ForceAfter-late", "o.ForceAfter-0*late", killsAt},
	{"deadline: a new daemon has new time", "takeover.go", " || o.EchoAge == noEcho", "", killsAt},
	{"deadline: an isolated machine kills nothing", enforcer + "rideout.go", " && r.forcing.Load() == 0", "", kills},
	{"deadline: the deputy goes by the timeouts", enforcer + "force.go", "min(grace, a.fixed())", "grace", kills},
	{"deadline: a branch puts off force", enforcer + "giveup.go", " && !f.Apart", "", "crm/node/leaseholder.TestForceFollowsWhatThePeerKnows"},
	{"hold: an isolated machine takes it", "hold.go", " || s.Takes == Nothing", "", holds},
	{"hold: it is taken early", "hold.go", "s.movable(readDependencies(v))", "readDependencies(v).movable(takeover, s.Self)", holds},
	{"hold: the peer's is replaced", "hold.go", " && cib.Equal(was, is)", " && (true || was == is)", holds},
	{"hold: the last one wins", "hold.go", "|| yields", "|| (false && yields)", "crm/control/pair.TestThePromotedMachineKeepsTheHold"},
	{"hold: a reload demotes the survivor", "scope.go", "s.Takes = takeover", "", "crm/node.TestPairTakesTheHoldWithoutProof"},
	{"sbd: the mark of an earlier boot counts", sbdDevice, "mark.boot < t.Boot", "false", "agents/fence/sbd.TestFence"},
	{"sbd: one disk is enough", sbdDevice, "max(needed, majority(mark.disks))", "1", "agents/fence/sbd.TestFence"},
	{"sbd: a fenced machine fences back", sbdDevice, "case own.message.fatal():", "case false:", "agents/fence/sbd.TestFirstMessageWinsTheRace"},
	{"a database may be declared harmless", "../risk/risk.go", "kind == Data || (kind == Unknown &&", "((kind == Data || kind == Unknown) &&", "crm/control/risk.TestSharedData"},
	{"A6 a DC's grant opens the guard", "../../node/leaseholder/permit.go", "r.deferring() && !g.Prolongs()", "false", "crm/node/leaseholder.TestDeferredStops"},
}

// source returns the mutant's version of its file.
func (m mutant) source(t *testing.T) string {
	text, err := os.ReadFile(m.file)
	if n := strings.Count(string(text), m.from); err != nil || n != 1 {
		t.Errorf("%s: %s has %q %d times (%v); adapt the mutant", m.name, m.file, m.from, n, err)
	}
	return strings.Replace(string(text), m.from, m.to, 1)
}

func TestEveryGuaranteeHasAMutant(t *testing.T) {
	for _, m := range mutants {
		m.source(t)
	}
	page, err := os.ReadFile(filepath.Join("..", "..", "SAFETY.md"))
	_, section, _ := strings.Cut(string(page), "## Two machines\n")
	_, table, _ := strings.Cut(section, "---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	if err != nil || table == "" {
		t.Fatalf("crm/SAFETY.md has no guarantees for two machines: %v", err)
	}
	for row := range strings.Lines(table) {
		if !slices.ContainsFunc(mutants, func(m mutant) bool { return strings.Contains(row, "`"+m.test+"`") }) {
			t.Errorf("no mutant turns a test of this guarantee red: %s", row)
		}
	}
}
