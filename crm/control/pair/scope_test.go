package pair

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/resources"
)

func TestScopeAllows(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib><configuration><resources>
		<primitive id="vip" class="ocf" provider="systole" type="IPaddr2"/>
		<primitive id="fs" class="ocf" provider="systole" type="Filesystem"/>
		<clone id="dbs"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>
			<primitive id="db" class="ocf" provider="systole" type="mysql"/></clone>
	</resources></configuration></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	const start, promote = resources.ActionStart, resources.ActionPromote
	v, replica := effective.Read(root, time.Time{}), map[string]bool{"db": false, "vip": false}
	for name, c := range map[string]struct {
		state    State
		facts    Facts
		own      map[string]bool
		action   resources.Action
		instance string
		want     bool
	}{
		"its replica restarts":           {Waiting, Facts{Armed: true}, replica, start, "db", true},
		"its replica is not promoted":    {Waiting, Facts{Armed: true}, replica, promote, "db", false},
		"its primary is promoted again":  {Waiting, Facts{Armed: true}, map[string]bool{"db": true}, promote, "db", true},
		"the peer's data stays":          {Provisional, Facts{Armed: true, Takeover: Addresses}, nil, start, "fs", false},
		"everything takes data":          {Provisional, Facts{Armed: true, Takeover: Everything}, nil, start, "fs", true},
		"but not after a boot alone":     {Provisional, Facts{Takeover: Everything}, nil, start, "fs", false},
		"which serves addresses":         {Provisional, Facts{Takeover: Everything}, nil, start, "vip", true},
		"what is given up stays stopped": {Isolated, Facts{Armed: true, Takeover: Addresses}, replica, start, "vip", false},
	} {
		scope := c.state.Scope(Scope{Own: c.own}, c.facts, true)
		if got := scope.Allows(v, resources.Op{Action: c.action, Instance: c.instance}); got != c.want {
			t.Errorf("%s: allowed is %v", name, got)
		}
	}
}
