package mutants

// These tests notice several mutants each.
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

// pairMutants remove the rules for two machines (crm/control/pair/DESIGN.md).
var pairMutants = []mutant{
	{name: "P2 a machine that has just booted fences", test: provocation + "boots_without_contact",
		edits: []edit{{"crm/control/pair/actions.go", "f.Fencing && f.Armed", "f.Fencing"}}},
	{name: "P2 a disarmed machine accepts proof", test: inOrder + "/departures_and_a_crash", long: true,
		edits: []edit{{"crm/control/pair/facts.go", "f.Armed && fencedOrResigned", "fencedOrResigned"}}},
	{name: "P3 proof outlasts a boot", test: "crm/control/pair.TestLaterBootVoidsProof",
		edits: []edit{{"crm/control/pair/machine.go", "o.PeerBoot <= o.Proof.Boot", "true"}}},
	{name: "P3 proof outlasts a boot in the model", test: inOrder + "/devices",
		edits: []edit{{"crm/control/pair/explore_test.go", "me.last.boot <= me.known", "true"}}},
	{name: "P5 it resigns while armed", test: inOrder + "/everything", long: true, edits: []edit{
		{"crm/control/pair/actions.go", "Overruled, Removed:\n\t\treturn false",
			"Overruled, Removed:\n\t\treturn f.Armed"},
		{"crm/control/pair/state.go", "case f.resigns() && f.Armed:", "case false:"},
	}},
	{name: "P6 a branch takes everything", test: "crm/control/pair.TestScopeAllows",
		edits: []edit{{"crm/control/pair/scope.go", "\treturn next\n", "next.Takes = Everything\nreturn next\n"}}},
	{name: "P6 a branch takes everything in the model", test: inOrder + "/devices",
		edits: []edit{{"crm/control/pair/explore_test.go", "me.state.Apart() && me.own,", "me.state.Apart(),"}}},
	{name: "P7 nobody asks the wire", test: provocation + "cut_cable", edits: []edit{
		{"crm/control/pair/facts.go", "f.couldServeClients() && f.PeerAddresses == Unanswered",
			"f.couldServeClients()"},
	}},
	{name: "P8 the two meet with what runs twice", test: provocation + "two_claimants_meet", edits: []edit{
		{"crm/node/pairloop/meeting.go", "len(duplicates) > 0", "false && len(duplicates) > 0"},
	}},
	{name: "P9 a branch leaves no trace", test: provocation + "the_active_machine_returns", edits: []edit{
		{"crm/node/pairloop/dirty.go", "if p.isDirty() {", "if true {"},
	}},
	{name: "P10 both stay alone", test: provocation + "false_confirmations",
		edits: []edit{{"crm/control/pair/state.go", "case f.LogSuperseded:", "case false:"}}},

	{name: "silent links are a sign of death", test: whoFirst, edits: []edit{
		{"crm/control/pair/race.go", "o.Survey.PeerAddressesVacant && networkWorks",
			"(o.Survey.PeerAddressesVacant || routerConfirms) && networkWorks"},
	}},
	{name: "a tie-breaker is a sign of death", test: whoFirst, edits: []edit{
		{"crm/control/pair/race.go", "o.Survey.PeerAddressesVacant &&",
			"(o.Survey.PeerAddressesVacant || o.Survey.TieBreaker == Answered) &&"},
	}},
	{name: "a primary weighs nothing", test: "crm/control/pair.TestWeight",
		edits: []edit{{"crm/control/pair/order.go", "r.Promoted++", ""}}},
	{name: "it arms without a committed seat", test: "crm/control/pair.TestArming",
		edits: []edit{{"crm/control/pair/machine.go", "leasedBySharedLog && o.Committed &&", "leasedBySharedLog &&"}}},
	{name: "both yield an address", test: "crm/control/pair.TestWhoYieldsAnAddress",
		edits: []edit{{"crm/control/pair/takeover.go", " && k.untilRelease.over()", ""}}},

	{name: "only names count", test: survives,
		edits: []edit{{"crm/control/pair/order.go", "cmp.Compare(own.Active, theirs.Active),", ""}}},
	{name: "signs need no third host", test: survives,
		edits: []edit{{"crm/control/pair/race.go", " && o.Survey.Neighbour == Answered", ""}}},
	{name: "a carrier does not count", test: survives,
		edits: []edit{{"crm/control/pair/race.go", "wait += t.round()", ""}}},
	{name: "there is no truce", test: whoFirst,
		edits: []edit{{"crm/control/pair/race.go", "case !allowed, r.holdOff.running():", "case !allowed:"}}},
	{name: "there are no turns", test: hanging,
		edits: []edit{{"crm/control/pair/turns.go", "o.GoesFirst {\n\t\t\tbegins", "true {\n\t\t\tbegins"}}},
	{name: "an attempt begins late in its turn", test: begins,
		edits: []edit{{"crm/control/pair/race.go", "t.mayBegin(phase, o.Order)", "true"}}},
	{name: "an attempt outlasts its turn", test: hanging,
		edits: []edit{{"crm/control/pair/race.go", "case r.peerFencesNobody:", "case true:"}}},
	{name: "an agent outlasts its turn", test: "crm/node.TestPairAttemptsDoNotPileUp",
		edits: []edit{{"crm/control/fencing/race.go", "s.agent(turn, c)", "s.agent(ctx, c)"}}},
	{name: "a slow device never has time", test: hanging,
		edits: []edit{{"crm/control/pair/turns.go", "s.DeviceTimeout", "0"}}},
	{name: "an unplugged machine has long turns", test: "crm/control/pair.TestUnpluggedMachineLosesWithASlowDevice",
		edits: []edit{{"crm/control/pair/race.go", "case o.Survey.NoCarrier:", "case false:"}}},
	{name: "signs have no turn of their own", test: inTime,
		edits: []edit{{"crm/control/pair/order.go", "own.HasAddress && theirs.HasThirdHost", "false"}}},
	{name: "devices have no delay", test: begins, edits: []edit{
		{"crm/control/pair/turns.go", " + s.DeviceDelay", ""},
		{"crm/control/pair/turns.go", " + s.PeerDeviceDelay", ""},
	}},
	{name: "it is always sure of the order", test: "crm/control/pair.TestTwoThatAreSureAgreeOnTheOrder",
		edits: []edit{{"crm/control/pair/detector.go", "!first && other != order", "!first && false"}}},
	{name: "a glimpse leaves it sure", test: "crm/control/pair.TestGlimpseOfThePeer",
		edits: []edit{{"crm/control/pair/race.go", "o.Order.PeerMayDisagree = true", ""}}},
	{name: "two fencings run at once", test: "crm/control/pair.TestOneFencingAtATime",
		edits: []edit{{"crm/control/pair/race.go", " && !o.DeviceBusy", ""}}},

	{name: "a machine that has booted fences", test: "crm/control/pair.TestWhoMustNotFence",
		edits: []edit{{"crm/control/pair/actions.go", "f.Fencing && f.Armed", "f.Fencing"}}},
	{name: "an isolated machine fences", test: "crm/control/pair.TestWhoMustNotFence",
		edits: []edit{{"crm/control/pair/actions.go", " && !f.reachesNobody()", ""}}},
	{name: "silence is proof", test: inOrder,
		edits: []edit{{"crm/control/pair/facts.go", "f.PeerFenced || ", "f.Contact == Silent || "}}},
	{name: "it arms while its peer goes alone", test: inOrder, edits: []edit{
		{"crm/control/pair/actions.go", "f.PeerKnowsWeStay && !peerGoesOnAlone", "true || peerGoesOnAlone"},
	}},
	{name: "a dirty machine resigns", test: "crm/control/pair.TestDirtyMachineKeepsItsVote",
		edits: []edit{{"crm/control/pair/facts.go", "f.ShuttingDown && !f.Dirty", "f.ShuttingDown"}}},
	{name: "it resigns before its stops", test: "crm/node.TestPairShutdownWithAFailedStop",
		edits: []edit{{"crm/node/leave.go", "stopReminders := ", "d.resign(ctx)\nstopReminders := "}}},

	{name: "an isolated machine keeps everything", test: inTime,
		edits: []edit{{"crm/control/pair/state.go", "f.reachesNobody() && !f.MayKeepServices", "false"}}},
	{name: "a deaf machine's address is not taken", test: inTime,
		edits: []edit{{"crm/control/pair/facts.go", "f.Contact == OneWay && f.PeerState == Isolated", "false"}}},
	{name: "maintenance does not count", test: inTime,
		edits: []edit{{"crm/control/pair/settings.go", "s.Takeover = Nothing\n\treturn s", "return s"}}},
	{name: "the last machine gives up", test: "crm/control/pair.TestLastMachineOutlastsItsGateway",
		edits: []edit{{"crm/control/pair/takeover.go", "k.answeredSincePeerLeft || ", ""}}},
	{name: "an unplugged machine keeps its data", test: inTime,
		edits: []edit{{"crm/control/pair/takeover.go", " && o.Survey.Neighbour == Answered", ""}}},

	{name: "networks: nobody gives way", test: onTwo,
		edits: []edit{{"crm/control/pair/state.go", "f.GivesWay, ", ""}}},
	{name: "networks: the same loss counts", test: yields,
		edits: []edit{{"crm/control/pair/beacon.go", " && b.Lacks != lacks", ""}}},
	{name: "networks: any loss of the peer is better", test: yields,
		edits: []edit{{"crm/control/pair/beacon.go", "b.Lacks&^lacks == 0 && ", ""}}},
	{name: "networks: an old beacon counts", test: yields,
		edits: []edit{{"crm/control/pair/comparison.go", "peer.recent() && peer.Ready", "peer.Ready"}}},
	{name: "networks: a carrier counts at once", test: onTwo,
		edits: []edit{{"crm/control/pair/comparison.go", " && c.restored.over()", ""}}},
	{name: "networks: data comes back at once", test: twoNetworks,
		edits: []edit{{"crm/control/pair/comparison.go", "&& f.Takeover == Everything:", "&& false:"}}},
	{name: "networks: an outdone machine fences", test: onTwo,
		edits: []edit{{"crm/control/pair/comparison.go", " || f.PeerBetterConnected", ""}}},
	{name: "networks: it fences before it listens", test: onTwo,
		edits: []edit{{"crm/control/pair/machine.go", " || m.comparison.awaitsBeacon()", ""}}},

	{name: "vacancy: any answer vetoes everything", test: firewall,
		edits: []edit{{"crm/control/pair/scope.go", "next.Vacancy = f.Vacancy", ""}}},
	{name: "vacancy: a group is torn apart", test: vacates,
		edits: []edit{{"crm/control/pair/vacancy.go", " || tied[id]", " || (false && tied[id])"}}},
	{name: "vacancy: data is taken", test: vacates,
		edits: []edit{{"crm/control/pair/vacancy.go", "d.movable(Addresses, taker)", "d.movable(Everything, taker)"}}},
	{name: "vacancy: a restart counts", test: lasts,
		edits: []edit{{"crm/control/pair/vacancy.go", "v.seenFor == wait && ", ""}}},
	{name: "vacancy: a yielded machine vetoes data", test: lasts,
		edits: []edit{{"crm/control/pair/vacancy.go", " && takeover == Addresses", ""}}},
	{name: "vacancy: a beacon does not count", test: blockedPort,
		edits: []edit{{"crm/control/pair/vacancy.go", " && !p.InBeacon", ""}}},

	{name: "old proof is trusted", test: inTime,
		edits: []edit{{"crm/control/pair/state.go", "s == Listening && !f.mayResume()", "false"}}},
	{name: "a removal is not heeded", test: "crm/control/pair.TestOusted",
		edits: []edit{{"crm/control/pair/state.go", "case f.Revoked:", "case false:"}}},
	{name: "nobody is invited", test: "crm/control/pair.TestAddressStaysWhenTheOnlyVoterBoots",
		edits: []edit{{"crm/control/pair/state.go", "&& f.AwaitsPeerReport", "&& false"}}},
	{name: "histories are not compared", test: inTime,
		edits: []edit{{"crm/control/pair/history.go", "h.Fork != 0 && h.Fork < peer.Shared", "false"}}},
	{name: "both logs win", test: "crm/control/pair.TestWhoIsOverruled",
		edits: []edit{{"crm/control/pair/history.go", "return theirs.Fresh", "return false"}}},

	{name: "the turns begin at once", test: hiccups, edits: []edit{
		{"crm/control/pair/race.go", "rideOut := o.Order.RideOut", "rideOut := time.Duration(0)"},
		{"crm/control/pair/race.go", "o.Order.RideOut > 0", "false"},
	}},
	{name: "each has its own ride-out", test: riding,
		edits: []edit{{"crm/control/pair/order.go", "max(own.RideOut, theirs.RideOut)", "own.RideOut"}}},
	{name: "a leftover grant leaves it sure", test: "crm/control/pair.TestLeftoverRestartGrant",
		edits: []edit{{"crm/control/pair/race.go", " || o.LeftoverGrant", ""}}},
	{name: "a pause leaves it sure", test: riding,
		edits: []edit{{"crm/control/pair/race.go", "r.noticedLate || ", ""}}},
	{name: "any status is believed", test: riding,
		edits: []edit{{"crm/control/pair/race.go", "o.Order.GoesFirst || o.Power.SelfOn", "true"}}},
	{name: "an early attempt may be late", test: begins,
		edits: []edit{{"crm/control/pair/race.go", "rideOutLeft > t.ownLength-t.opening", "rideOutLeft > 0"}}},
	{name: "a new boot is waited for", test: fencesAt,
		edits: []edit{{"crm/control/pair/machine.go", "o.PeerBoot > m.peerBoot", "false"}}},
	{name: "an order is forgotten", test: fencesAt,
		edits: []edit{{"crm/control/pair/race.go", "reportedOff || wasOrdered", "reportedOff"}}},
	{name: "all is given up at once", test: hiccups,
		edits: []edit{{"crm/control/pair/takeover.go", "o.ownRideOutLeft(t) == 0", "true"}}},
	{name: "an echo brings back what was given up", test: riding,
		edits: []edit{{"crm/control/pair/takeover.go", "k.givesUpBeyondQuick || ", ""}}},
	{name: "all addresses are taken at once", test: hiccups,
		edits: []edit{{"crm/control/pair/takeover.go", "k.peerOutFor == o.peerRideOut()", "true"}}},
	{name: "data is taken during the ride-out", test: "crm/control/pair.TestWhenDataIsTaken",
		edits: []edit{{"crm/control/pair/takeover.go", " + o.peerRideOut()", ""}}},
	{name: "digests are not compared", test: "crm/control/pair.TestOnlyQuickResourcesMoveAtOnce",
		edits: []edit{{"crm/control/pair/scope.go", "quick.Digest() != s.PeersQuick", "false"}}},
	{name: "an isolated machine's echo counts", test: "crm/control/pair.TestUnheard",
		edits: []edit{{"crm/control/pair/detector.go", "case beat.State == Isolated:", "case false:"}}},
	{name: "there is no curfew", test: "crm/node.TestPairDaemonDiesWhileIsolated", edits: []edit{
		{"crm/control/pair/rideout.go", "Set: true, In: o.", "Set: false, In: o."},
		{"crm/control/pair/rideout.go", "Set: true, In: max", "Set: false, In: max"},
	}},
	{name: "it shares the log while it stops", test: "crm/node.TestPairStartsNothingThatALateMachineCannotStop",
		edits: []edit{{"crm/control/pair/stops.go", "case !o.LeaseEndPending,", "case true,"}}},
	{name: "a disk may not stall", test: "crm/control/pair.TestStalledDisk", edits: []edit{
		{"crm/control/pair/machine.go", "f.DiskStallTolerated && !branchCouldRepair", "false && !branchCouldRepair"},
	}},
	{name: "a repair waits for the peer's disk", test: "crm/node.TestRestartBesideAStalledStandby",
		edits: []edit{{"crm/control/pair/machine.go", ":= o.UnrecordedFailure", ":= false"}}},
	{name: "a disk may stall for ever", test: "crm/control/pair.TestStalledDisk",
		edits: []edit{{"crm/control/pair/rideout.go", " && s.lasted < lease.DiskStallTimeout", ""}}},

	{name: "a guest that is leaving is its own", test: "crm/node.TestSourceRestartsAfterThePairHasParted",
		edits: []edit{{"crm/node/pairloop/own.go", "!mayHaveLeft", "(true || mayHaveLeft)"}}},
	{name: "a migration's target is not probed", test: migrates,
		edits: []edit{{"crm/node/pairloop/dirty.go", "target.Online", "false"}}},
	{name: "it resumes beside its successor", test: "crm/node.TestWaitingMachineResumesAfterARestart", edits: []edit{
		{"crm/control/pair/facts.go", "Silent {\n\t\treturn f.nobodyServes()", "Silent {\n\t\treturn true"},
	}},
	{name: "a restart grant hides isolation", test: "crm/node.TestIsolatedMachineStopsWhileItsPeerReloads",
		edits: []edit{{"crm/control/pair/machine.go", "o.Contact = Silent", ""}}},
	{name: "the last machine rides out for ever", test: "crm/control/pair.TestHowLongASoloRideOutLasts",
		edits: []edit{{"crm/control/pair/solo.go", "r.active && answersCount", "r.active"}}},
	{name: "any answer renews the ride-out", test: "crm/control/pair.TestHowLongASoloRideOutLasts",
		edits: []edit{{"crm/control/pair/solo.go", "r.answeredFor == timeToBeNoticed", "answersCount"}}},
	{name: "a switch that flaps is the peer's fault", test: "crm/control/pair.TestWhoIsBlamedForFlapping",
		edits: []edit{{"crm/control/pair/flapping.go", " && !a.ownNetworkFailed", ""}}},

	{name: "deadline: any is kept", test: onTime,
		edits: []edit{{"crm/control/pair/deadline.go", "max(deadline, shortest)", "deadline"}}},
	{name: "deadline: the ride-out is added", test: onTime,
		edits: []edit{{"crm/control/pair/deadline.go", "min(r.Span, b.RideOut)", "max(r.Span, b.RideOut)"}}},
	{name: "deadline: the peer has it too", test: "crm/control/pair.TestPeerWithoutTheDeadlineGetsItsTime",
		edits: []edit{{"crm/control/pair/takeover.go", "o.PeerPromise.GiveUp", "o.Promise.GiveUp"}}},
	{name: "deadline: isolation is known at once", test: killsAt, edits: []edit{
		{"crm/control/pair/takeover.go", "o.ForceAfter-usedForNoticing", "o.ForceAfter-0*usedForNoticing"},
	}},
	{name: "deadline: a new daemon has new time", test: killsAt,
		edits: []edit{{"crm/control/pair/takeover.go", "o.EchoAge == noEcho", "false"}}},
	{name: "deadline: an isolated machine kills nothing", test: kills,
		edits: []edit{{"crm/node/leaseholder/rideout.go", " && p.forcing.Load() == 0", ""}}},
	{name: "deadline: the deputy goes by the timeouts", test: kills,
		edits: []edit{{"crm/node/leaseholder/force.go", "min(byTimeouts, a.fixed)", "byTimeouts"}}},
	{name: "deadline: a branch puts off force", test: "crm/node/leaseholder.TestForceFollowsWhatThePeerKnows",
		edits: []edit{{"crm/node/leaseholder/giveup.go", " && !facts.CopyIsPrivate", ""}}},
	{name: "hold: an isolated machine takes it", test: holds,
		edits: []edit{{"crm/control/pair/hold.go", " || s.Takes == Nothing", ""}}},
	{name: "hold: it is taken early", test: holds, edits: []edit{
		{"crm/control/pair/hold.go", "s.primitivesToTake(readDependencies(v))",
			"readDependencies(v).movable(takeover, s.Self)"},
	}},
	{name: "hold: the peer's is replaced", test: holds,
		edits: []edit{{"crm/control/pair/hold.go", "cib.Equal(oldRest, newRest)", "(true || oldRest == newRest)"}}},
	{name: "hold: the last one wins", test: "crm/control/pair.TestThePromotedMachineKeepsTheHold",
		edits: []edit{{"crm/control/pair/hold.go", "|| keepsExisting", "|| (false && keepsExisting)"}}},
	{name: "hold: a reload demotes the survivor", test: "crm/node.TestPairTakesTheHoldWithoutProof",
		edits: []edit{{"crm/control/pair/scope.go", "s.Takes = takeover", ""}}},
	{name: "sbd: the mark of an earlier boot counts", test: "agents/fence/sbd.TestFence",
		edits: []edit{{"agents/fence/sbd/device.go", "mark.boot < t.Boot", "false"}}},
	{name: "sbd: one disk is enough", test: "agents/fence/sbd.TestFence",
		edits: []edit{{"agents/fence/sbd/device.go", "max(needed, majority(mark.disks))", "1"}}},
	{name: "sbd: a fenced machine fences back", test: "agents/fence/sbd.TestFirstMessageWinsTheRace",
		edits: []edit{{"agents/fence/sbd/device.go", "case own.message.fatal():", "case false:"}}},
	{name: "a database may be declared harmless", test: "crm/control/risk.TestSharedData", edits: []edit{
		{"crm/control/risk/risk.go", "kind == Data || (kind == Unknown &&", "((kind == Data || kind == Unknown) &&"},
	}},
	{name: "A6 a DC's grant opens the guard", test: "crm/node/leaseholder.TestDeferredStops",
		edits: []edit{{"crm/node/leaseholder/beats.go", "p.deferring() && !grant.Prolongs()", "false"}}},
}
