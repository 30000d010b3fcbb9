package events

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

func TestCause(t *testing.T) {
	attribute := func(name, value string) command.Entry {
		return change(cib.OpModify, "nodes", "", fmt.Sprintf(`<node id="1"><instance_attributes id="n"><nvpair id="v" name=%q value=%q/></instance_attributes></node>`, name, value))
	}
	for want, e := range map[string]command.Entry{
		`otto put node a in standby`:          attribute("standby", "on"),
		`otto took node a out of maintenance`: attribute("maintenance", "off"),
		`otto banned db from a`:               change(cib.OpCreate, "constraints", "", `<rsc_location id="cli-ban-db-on-a" rsc="db" node="a" score="-INFINITY"/>`),
		`otto changed site of node a`:         attribute("site", "north"),
		`otto changed test_passwd of db`:      change(cib.OpModify, "resources", "", `<nvpair id="db-pw" value="true"/>`),
	} {
		e.Time, e.User, e.Client, e.Origin = at, "otto", "crm", "a"
		c := start(t)
		if next, _ := command.Apply(c, e); Cause(c, next) != want {
			t.Errorf("the cause is %q, want %q", Cause(c, next), want)
		}
	}
}

// What a sentence only counts is found under its name all the same.
func TestLargeChange(t *testing.T) {
	var b strings.Builder
	for i := range 12 {
		fmt.Fprintf(&b, `<primitive id="r%d" class="ocf" provider="p" type="t"/>`, i)
	}
	c, e := start(t), change(cib.OpCreate, "resources", "", `<group id="g">`+b.String()+`</group>`)
	next, _ := command.Apply(c, e)
	if got := Of(Applied{Entry: e, Before: c, After: next}); len(got) != 1 || !concerns(got[0], "r11") || !strings.HasSuffix(got[0].Text, "and 5 more") {
		t.Errorf("told %+v", got)
	}
}
