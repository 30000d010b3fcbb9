package readiness

import (
	"fmt"
	"testing"
)

func TestForesee(t *testing.T) {
	const site = `primitive web ocf:systole:apache
clone webs web
primitive vip ocf:systole:IPaddr2
colocation with inf: vip webs
location home vip 100: a
location never vip -inf: c
`
	const leaves = "node 1: a attributes standby=on"
	for state, want := range map[string]string{
		"":                                "map[b:[vip]] []",
		"node 2: b attributes standby=on": "map[] [{fatal vip would stop, because no other node can take over (b is in standby)}]",
		"location only vip -inf: b":       `map[] [{harmful vip would stop, because no other node can take over (see "crm health")}]`,
		"location there vip 200: b":       "map[] []",
	} {
		before := running(t, site+state, "")
		m, obstacles := Foresee(before.s.Source, running(t, site+state, leaves).s.Source, before.s.Now)
		if got := fmt.Sprint(m.Starts, obstacles); got != want {
			t.Errorf("with %q: got %s, want %s", state, got, want)
		}
		for _, k := range []Key{{Validation, "vip"}, {Validation, "web"}, {Files, "webs"}} {
			if before.Concerns(m, "b")(k, "a") != (state == "") || before.Concerns(m, "c")(k, "a") {
				t.Errorf("with %q: %v is checked on the wrong nodes", state, k)
			}
		}
	}
}
