package mutants

// transportMutants remove the rules for several links between two nodes.
var transportMutants = []mutant{
	{name: "beats take one link", test: provocation + "an_unplugged_link", edits: []edit{
		{"crm/consensus/transport/mesh.go", "if ch != ChannelBeat {\n\t\t\tlinks", "if true {\n\t\t\tlinks"},
	}},
	{name: "a copy's beats count", test: provocation + "a_copied_machine",
		edits: []edit{{"crm/consensus/transport/mesh.go", "d.Sender.Run != p.run && l == nil", "false"}}},
}
