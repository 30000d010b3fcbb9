package clustercmd

import (
	"regexp"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/shell"
)

func TestTimingExplainsBeatAndHeartbeat(t *testing.T) {
	var out strings.Builder
	c := &shell.Call{Shell: &shell.Shell{IO: &cli.IO{Out: &out}}}
	derived := []api.TimingValue{{Name: "beat", Value: 35}, {Name: "heartbeat", Value: 210}, {Name: "newer", Value: 1}}
	if err := printTiming(c, api.Timing{Derived: derived}); err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`beat +35 ms +interval .*\n +heartbeat +210 ms +timeout .*\n +newer +1 ms\n`)
	if !want.MatchString(out.String()) {
		t.Errorf("got\n%s\nwant %s", &out, want)
	}
}
