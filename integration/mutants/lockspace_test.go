package mutants

const rounds = "crm/service/lockspace.TestRounds"

// lockspaceMutants remove the rules L1 to L9 for GFS2 (crm/service/lockspace/DESIGN.md).
var lockspaceMutants = []mutant{
	{name: "L1 a member starts before all have stopped", test: rounds, shows: "still runs", edits: []edit{
		{"crm/service/lockspace/next.go", "case space.awaitsStops():", "case false:"},
	}},
	{name: "L2 an orderly leave is proof", test: rounds, shows: "lives", edits: []edit{
		{"crm/service/lockspace/next.go", "machine.Off && fencedSinceRegistered", "machine.Off"},
	}},
	{name: "L3 no comm is removed", test: rounds, shows: "no sign", edits: []edit{
		{"crm/service/lockspace/next.go", "if !v.hasNode(id) {", "if false {"},
	}},
	{name: "L4 a node joins at any time", test: rounds, shows: "missed", edits: []edit{
		{"crm/service/lockspace/next.go", "slices.ContainsFunc(v.Spaces, Space.awaitsStops)", "false"},
		{"crm/service/lockspace/next.go", "case space.Settled():", "case true:"},
	}},
	{name: "L5 the other kernels are not asked", test: "crm/service/lockspace.TestNext",
		edits: []edit{{"crm/service/lockspace/next.go", "[]int{v.me.ID}), Space: local.Name}", "[]int{v.me.ID})}"}}},
	{name: "L6 a member leaves without stopping", test: rounds, shows: "still runs", edits: []edit{
		{"crm/service/lockspace/next.go",
			"if !local.IsStopped {\n\t\treturn stopStep(space)",
			"if false {\nreturn Step{}"},
	}},
	{name: "L7 a withdrawn member leaves", test: rounds, shows: "no sign", edits: []edit{
		{"crm/service/lockspace/next.go", "local.Unmounting && !local.Withdrawn", "local.Unmounting"},
	}},
	{name: "L8 a new daemon starts the lockspace again", test: rounds, shows: "twice", edits: []edit{
		{"crm/service/lockspace/next.go", "case local.Round != space.Round:", "case false:"},
		{"crm/service/lockspace/next.go",
			"case local.IsStopped:",
			"case local.IsStopped || local.Round != space.Round:"},
	}},
	{name: "L9 lost journals do not count", test: rounds, shows: "forgotten", edits: []edit{
		{"crm/service/lockspace/next.go", "v.isMember(space) && v.Space(space).Journals == JournalsLost", "false"},
	}},
}
