package mutants

const rounds = "crm/service/lockspace.TestRounds"

// lockspaceMutants remove the rules L1 to L9 for GFS2 (crm/service/lockspace/DESIGN.md).
var lockspaceMutants = []mutant{
	{name: "L1 a member starts before all have stopped", test: rounds, long: true, shows: "still runs", edits: []edit{
		{"crm/service/lockspace/next.go", "case len(s.Nodes(StopRequested)) > 0: // wait", "case false: // wait"},
	}},
	{name: "L2 an orderly leave is proof", test: rounds, long: true, shows: "lives",
		edits: []edit{{"crm/service/lockspace/next.go", "m.Off && m.Fenced != n.Fenced", "m.Off"}}},
	{name: "L3 no comm is removed", test: rounds, long: true, shows: "no sign",
		edits: []edit{{"crm/service/lockspace/next.go", "if v.Node(id).ID != 0 {", "if true {"}}},
	{name: "L4 a node joins at any time", test: rounds, long: true, shows: "missed", edits: []edit{
		{"crm/service/lockspace/next.go", "case slices.ContainsFunc(v.Spaces, func(s Space) bool { return len(",
			"case false && slices.ContainsFunc(v.Spaces, func(s Space) bool { return len("},
		{"crm/service/lockspace/next.go", "case s.Settled():", "case true:"},
	}},
	{name: "L5 the other kernels are not asked", test: "crm/service/lockspace.TestNext",
		edits: []edit{{"crm/service/lockspace/next.go", "[]int{v.me.ID}), Space: l.Name}", "[]int{v.me.ID})}"}}},
	{name: "L6 a member leaves without stopping", test: rounds, long: true, shows: "still runs",
		edits: []edit{{"crm/service/lockspace/next.go", "case leaving && !l.IsStopped:", "case false:"}}},
	{name: "L7 a withdrawn member leaves", test: rounds, long: true, shows: "no sign",
		edits: []edit{{"crm/service/lockspace/next.go", "l.Unmounting && !l.Withdrawn", "l.Unmounting"}}},
	{name: "L8 a new daemon starts the lockspace again", test: rounds, long: true, shows: "twice", edits: []edit{
		{"crm/service/lockspace/next.go", "case l.Round != s.Round:", "case false:"},
		{"crm/service/lockspace/next.go", "case l.IsStopped:", "case l.IsStopped || l.Round != s.Round:"},
	}},
	{name: "L9 lost journals do not count", test: rounds, long: true, shows: "forgotten", edits: []edit{
		{"crm/service/lockspace/next.go", "v.member(space) && v.Space(space).Journals == JournalsLost", "false"},
	}},
}
