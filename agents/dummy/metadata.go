package dummy

import "systole/resources"

var all = []*resources.Metadata{&dummyMeta, &statefulMeta, &delayMeta}

var (
	stateParam = resources.Parameter{Name: "state", Type: resources.ParamString, Unique: true,
		Short: "State file", Long: "The file in which the agent records that the resource is running. By default, the file is named after the resource instance."}
	sleepParam = resources.Parameter{Name: "op_sleep", Type: resources.ParamTime, Default: "0",
		Short: "How long every operation takes", Long: "How long every operation takes"}
)

// actions returns the ones that every agent here has, and those named.
func actions(names ...string) []resources.ActionSpec {
	as := []resources.ActionSpec{
		{Name: "start", Timeout: "20s"}, {Name: "stop", Timeout: "20s"}, {Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
	}
	for _, n := range names {
		as = append(as, resources.ActionSpec{Name: n, Timeout: "20s"})
	}
	return append(as, resources.ActionSpec{Name: "validate-all", Timeout: "20s"}, resources.ActionSpec{Name: "meta-data", Timeout: "5s"})
}

var dummyMeta = resources.Metadata{
	Name: "Dummy", Version: "1.0", API: "1.0", Short: "Does nothing", Long: "A dummy resource for tests and examples. It does nothing except record that it is running.",
	Parameters: []resources.Parameter{
		stateParam, sleepParam,
		{Name: "fake", Type: resources.ParamString, Default: "dummy", Short: "Any text", Long: "The value has no effect; change it to test how the cluster handles a parameter change."},
		{Name: "fail_start_on", Type: resources.ParamString, Short: "Node to fail on", Long: "Name of a node on which the start operation will fail."},
	},
	Actions: actions("migrate_to", "migrate_from", "reload"),
}

var statefulMeta = resources.Metadata{
	Name: "Stateful", Version: "1.0", API: "1.0", Short: "A promotable dummy resource", Long: "A promotable dummy resource for tests and examples. It does nothing except record its current role.",
	Parameters: []resources.Parameter{stateParam, sleepParam},
	Actions:    actions("promote", "demote", "notify"),
}

var delayMeta = resources.Metadata{
	Name: "Delay", Version: "1.0", API: "1.0", Short: "A slow dummy resource", Long: "A dummy resource whose operations are deliberately slow. For tests and examples.",
	Parameters: []resources.Parameter{
		stateParam,
		{Name: "startdelay", Type: resources.ParamTime, Default: "20", Short: "Start delay", Long: "How long the start takes."},
		{Name: "stopdelay", Type: resources.ParamTime, Default: "30", Short: "Stop delay", Long: "How long the stop takes."},
		{Name: "mondelay", Type: resources.ParamTime, Default: "30", Short: "Monitor delay", Long: "How long a recurring monitor takes."},
	},
	Actions: actions(),
}
