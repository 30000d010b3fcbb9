package status

import (
	"testing"
	"time"

	"systole/crm/config/cib"
)

// The rules of locations and lifetimes may refer to others.
func TestConstraintRuleByReference(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib validate-with="pacemaker-3.9"><configuration><nodes><node id="1" uname="a"/></nodes><constraints>
		<rsc_location id="l"><rule id="since"><date_expression operation="gt" start="2000-01-01"/></rule></rsc_location>
	</constraints></configuration><status/></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	ev, since := Unpack(root, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)).Evaluator(), cib.New("rule", "id-ref", "since")
	if !ev.RuleHolds(cib.New("rule").Append(since), NoRes, 0, nil) {
		t.Error("the rule of a location does not hold")
	}
	if !ev.InEffect(cib.New("rsc_location").Append(cib.New("lifetime").Append(since))) {
		t.Error("the lifetime is not in effect")
	}
}
