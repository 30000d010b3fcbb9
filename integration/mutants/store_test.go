package mutants

import "slices"

// These edits are part of several mutants each.
var (
	// noStartWait lets a restarted voter vote at once.
	noStartWait = []edit{
		{"crm/consensus/store/gate.go", "boundFor := longestPromise()", "boundFor := time.Duration(0)"},
	}
	// fastPath lets heartbeats bypass raft's main loop.
	fastPath = []edit{
		{"crm/consensus/store/gate.go", "SetHeartbeatHandler(func(raft.RPC)) {}",
			"SetHeartbeatHandler(f func(raft.RPC)) { g.NetworkTransport.SetHeartbeatHandler(f) }"},
		{"crm/consensus/store/gatevoter.go",
			"!g.storeFailed && g.voter.Heard(g.clock(), request.Leader, request.Term, promise)",
			"true"},
	}
	// countArrival counts the DC lease from the arrival of a voter's answer.
	countArrival = []edit{
		{"crm/consensus/store/gateleader.go", "request.Term, sent)", "request.Term, g.clock())"},
		{"crm/consensus/store/gateleader.go",
			"g.leader.Granted(answer.Voter,",
			"answer.Sent = now\ng.leader.Granted(answer.Voter,"},
	}
	// sendAll sends every message of raft on a stream. Otherwise the gate answers the heartbeats itself.
	sendAll = []edit{
		{"crm/consensus/store/gateleader.go", "if isHeartbeat(request) {", "if false {"},
		{"crm/consensus/store/idle.go", "if len(q.Entries) > 0 {", "if true {"},
	}
	// noStall lets a leader with a hanging disk keep its lease.
	noStall = []edit{
		{"crm/consensus/store/store.go", "s.disk.stalled() > s.cfg.Timing.Stall", "false"},
	}
	// pipeline sends appends without waiting for the answers.
	pipeline = []edit{
		{"crm/consensus/store/gate.go", "Pipeline(raft.ServerID, raft.ServerAddress)",
			"Pipeline(id raft.ServerID, a raft.ServerAddress)"},
		{"crm/consensus/store/gate.go", "nil, raft.ErrPipelineReplicationNotSupported",
			"g.NetworkTransport.AppendEntriesPipeline(id, target(id, a))"},
	}
	// keepStaleLog leaves the log as it is when a snapshot is installed.
	keepStaleLog = []edit{
		{"crm/consensus/store/installed.go", "err != nil || end.index == 0", "true"},
	}
)

// storeMutants remove the rules that the store adds to raft (crm/consensus/store/DESIGN.md).
var storeMutants = []mutant{
	{name: "D1 lead without a lease", test: provocation + "all_faults", edits: []edit{
		{"crm/consensus/store/gateleader.go", "voters []string) time.Duration {",
			"voters []string) time.Duration {\nreturn g.clock() + time.Hour"},
	}},
	{name: "act without a barrier", test: provocation + "power_cuts_in_bad_weather",
		edits: []edit{{"crm/consensus/store/dc.go", "go s.passBarrier(own)", "s.barrierPassed(own.term)"}}},
	{name: "V3 vote right after a restart", test: provocation + "restarted_voters",
		edits: noStartWait},
	{name: "heartbeat fast path", test: provocation + "slow_votes",
		edits: slices.Concat(fastPath, sendAll)},
	{name: "D1 a grant counts from its arrival", test: provocation + "late_answers",
		edits: slices.Concat(countArrival, sendAll)},

	{name: "hole 1: a restarted voter votes at once", test: "crm/consensus/store.TestHoleRestartedVoter",
		edits: noStartWait},
	{name: "hole 2: TimeoutNow is obeyed", test: "crm/consensus/store.TestHoleTimeoutNow", edits: []edit{
		{"crm/consensus/store/gatevoter.go", "released := ",
			"released := true || "},
	}},
	{name: "hole 2: the transfer flag breaks a promise", test: "crm/consensus/store.TestHoleTransferFlag",
		edits: []edit{
			{"crm/consensus/store/gatevoter.go", "g.voter.Vote(now, string(candidate), request.Term)\n",
				`g.voter.Vote(now, string(candidate), request.Term)
			if !mayVote && request.LeadershipTransfer {
				leader, term, _ := g.voter.Bound()
				g.voter.Release(leader, term)
				mayVote = g.voter.Vote(now, string(candidate), request.Term)
			}
		`},
		}},
	{name: "hole 3: heartbeats take the fast path", test: "crm/consensus/store.TestHoleHeartbeatFastPath",
		edits: fastPath},
	{name: "hole 4: an answer counts from its arrival", test: "crm/consensus/store.TestHoleLateAnswer",
		edits: countArrival},
	{name: "hole 5: a hanging disk keeps the lease", test: "crm/consensus/store.TestHoleHungDisk",
		edits: noStall},
	{name: "hole 5: the same with a pipeline", test: "crm/consensus/store.TestHoleHungDisk",
		edits: slices.Concat(noStall, pipeline)},
	{name: "hole 7: stale entries outlive a snapshot", test: "crm/consensus/store.TestHoleStaleLog",
		edits: keepStaleLog},
	{name: "hole 7: stale entries follow a snapshot", test: "crm/consensus/store.TestHoleStaleEntriesAfterSnapshot",
		edits: keepStaleLog},
	{name: "hole 7: a crash leaves stale entries",
		test:  "crm/consensus/store.TestHoleStaleLog/crash_before_answer_with_a_log_up_to_20",
		edits: []edit{{"crm/consensus/store/store.go", "err := s.adoptSnapshot();", "err := error(nil);"}}},
	{name: "hole 8: a leader that refuses entries stays", test: "crm/consensus/store.TestHoleRefusedBarrier",
		edits: []edit{
			{"crm/consensus/store/barrier.go", "case !errors.Is(err, raft.ErrLeadershipTransferInProgress):",
				"case true, errors.Is(err, raft.ErrLeadershipTransferInProgress):"},
		}},

	{name: "D1 a DC votes for others", test: "crm/consensus/store.TestDCIsBoundToItself",
		edits: []edit{{"crm/consensus/store/gatevoter.go", "candidate == g.self ||", "true ||"}}},
	{name: "D3 a DC that hands over leaves its mark", test: "crm/consensus/store.TestHandOverTakesTheMarkBack",
		edits: []edit{{"crm/consensus/store/handover.go", "s.mark(ctx, \"\")", "error(nil)"}}},
	{name: "no candidate lets another go first", test: "crm/consensus/store.TestSlowCandidates", tries: 50,
		edits: []edit{{"crm/consensus/store/gatevoter.go", "ok && preVote.Granted {", "false && ok {"}}},
	{name: "a vote is asked for only once", test: "crm/consensus/store.TestFailover", tries: 300,
		edits: []edit{{"crm/consensus/store/gatecandidate.go", "failedAtOnce := ", "failedAtOnce := false && "}}},
}
