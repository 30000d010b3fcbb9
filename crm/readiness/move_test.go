package readiness

import (
	"fmt"
	"testing"

	"systole/crm/planning/simulate"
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
		"":                                      "map[b:[vip]] []",
		"node 2: b attributes standby=on":       "map[] [{fatal vip would stop, because no other node can take over (b is in standby) false false false}]",
		"location only vip -inf: b":             `map[] [{harmful vip would stop, because no other node can take over (see "crm health") false false false}]`,
		"location cli-ban-vip-on-b vip -inf: b": `map[] [{fatal vip would stop, because no other node can take over (see "crm health") false false false}]`,
		"location there vip 200: b":             "map[] []",
	} {
		before := running(t, site+state, "")
		m, blockers := PredictMove(before.s.Source, running(t, site+state, leaves).s.Source, before.s.Now)
		if got := fmt.Sprint(m.Starts, blockers); got != want {
			t.Errorf("with %q: got %s, want %s", state, got, want)
		}
		for _, k := range []Key{{Validation, "vip"}, {Validation, "web"}, {Files, "webs"}} {
			if before.Concerns(m, "b")(k, "a") != (state == "") || before.Concerns(m, "c")(k, "a") {
				t.Errorf("with %q: %v is checked on the wrong nodes", state, k)
			}
		}
	}
}

func TestLastMachineIsFatal(t *testing.T) {
	const (
		site = `primitive vip ocf:systole:IPaddr2 op monitor interval=10s on-fail=standby
location home vip 100: a
`
		a = "node 1: a attributes standby=on\n"
		b = "node 2: b attributes standby=on\n"
		c = "node 3: c attributes standby=on\n"
	)
	down := []simulate.Change{{Kind: simulate.NodeDown, Value: "c"}}
	failed := []simulate.Change{{Kind: simulate.Operation, Value: "vip_monitor_10000@c=1"}}
	for name, test := range map[string]struct {
		state  string
		events []simulate.Change
		change string
	}{
		"the last node":                 {b + c, nil, a},
		"all at once":                   {"", nil, a + b + c},
		"c was then shut down":          {b + c, down, a},
		"c had failed before":           {b + c, failed, a},
		"c is offline":                  {b, down, a},
		"c is in standby for a failure": {b, failed, a},
		"c is in maintenance":           {b + "node 3: c attributes maintenance=true", nil, a},
		"no other node may run it":      {b + c + "location only vip rule -inf: #uname ne a", nil, a},
		"a ban":                         {b + c, nil, "location cli-ban-vip-on-a vip -inf: a"},
	} {
		before, after := running(t, site+test.state, ""), running(t, site+test.state, test.change)
		was, _, err := simulate.Inject(before.s.Source, test.events, before.s.Now)
		if err != nil {
			t.Fatal(err)
		}
		is := was.WithChildren(after.s.Source.Child("configuration"), was.Child("status"))
		if _, got := PredictMove(was, is, before.s.Now); len(got) != 1 || got[0].Weight != Fatal {
			t.Errorf("%s: got %v, want one fatal blocker", name, got)
		}
	}
}
