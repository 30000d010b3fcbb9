package events

import (
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/resources"
)

func TestFoundRunningWarnsOnlyOfTwo(t *testing.T) {
	for _, test := range []struct {
		resource    string
		there, here resources.Code
		warning     bool
	}{
		{"db", resources.NotRunning, resources.OK, false},
		{"db", resources.OK, resources.OK, true},
		{"db", resources.NotRunning, resources.ErrGeneric, true},
		{"copy", resources.OK, resources.OK, false},
		{"copy", resources.OK, resources.RunningPromoted, false},
		{"copy", resources.RunningPromoted, resources.RunningPromoted, true},
	} {
		probe := func(node string, code resources.Code) command.Entry {
			return command.Entry{Kind: command.KindResult, Time: at, Results: []command.Result{{
				Node: node, Call: -1, Resource: test.resource, Operation: "monitor", RC: int(code), Key: "1:1:7:00000000-0000-0000-0000-000000000000"}}}
		}
		c, _ := command.Apply(start(t), change(cib.OpCreate, "resources", "", `<clone id="copies"><primitive id="copy" class="ocf" provider="p" type="t"/></clone>`))
		c, _ = command.Apply(c, change(cib.OpCreate, "status", "", `<node_state id="2" uname="b" crmd="online" in_ccm="true" join="member" expected="member"/>`))
		c, _ = command.Apply(c, probe("b", test.there))
		e := probe("a", test.here)
		next, _ := command.Apply(c, e)
		if got := Of(Applied{Entry: e, Before: c, After: next}); len(got) != 1 || got[0].Warning != test.warning {
			t.Errorf("%+v: told %+v", test, got)
		}
	}
}
