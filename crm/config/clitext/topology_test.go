package clitext

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
)

// The command fencing_topology changes the levels of the targets that it names, and no others.
func TestTopologyKeepsOtherTargets(t *testing.T) {
	for _, tt := range []struct{ before, command, want string }{
		{"n: a", "m: b", "n: a m: b"},
		{"n: a b m: c", "n: d", "n: d m: c"},
		{"n: a m: c", "n: a b d", "n: a b d m: c"},
		{"n: a m: c", "N: b", "N: b m: c"},
		{"n: a", "n: a m: b", "n: a m: b"},
		{"pattern:x.* a attr:rack=1 b", "attr:rack=2 c", "pattern:x.* a attr:rack=1 b attr:rack=2 c"},
	} {
		d := load(t, site+"fencing_topology "+tt.before)
		define := func() *cib.Element {
			if err := d.Define(FromArgs(strings.Fields("fencing_topology "+tt.command)), Create); err != nil {
				t.Fatal(err)
			}
			return d.Configuration()
		}
		once := define()
		if got, want := shown(t, d), shown(t, load(t, site+"fencing_topology "+tt.want)); got != want || !unique(once) {
			t.Errorf("%q, then %q: got\n%s\nwant, with unique ids,\n%s", tt.before, tt.command, once.Child("fencing-topology"), want)
		}
		if !cib.Equal(once, define()) {
			t.Errorf("%q, then %q: the second run changed the configuration", tt.before, tt.command)
		}
	}
}
