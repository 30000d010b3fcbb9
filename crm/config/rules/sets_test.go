package rules

import (
	"testing"
	"time"

	"systole/crm/config/cib"
)

// A rule that is an id-ref says what the rule with that id says, in a set and in another rule.
func TestRuleByReference(t *testing.T) {
	configuration, err := cib.Parse([]byte(`<configuration>
		<rule id="past"><date_expression operation="lt" end="2000-01-01"/></rule>
		<rule id="since"><date_expression operation="gt" start="2000-01-01"/></rule>
		<rule id="outer"><rule id-ref="past"/></rule>
		<rule id="twice"><rule id-ref="since"/><rule id-ref="since"/></rule>
		<rule id="circle"><rule id-ref="circle"/></rule>
	</configuration>`))
	if err != nil {
		t.Fatal(err)
	}
	facts := Facts{Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	for id, want := range map[string]bool{"past": false, "since": true, "outer": false, "twice": true, "circle": false, "missing": false} {
		sets, rule, values := NewSets(configuration), cib.New("rule", "id-ref", id), map[string]string{}
		sets.Collect(values, []*cib.Element{cib.New("meta_attributes").Append(rule, cib.New("nvpair", "name", "a", "value", "1"))}, facts)
		if got := len(values) > 0; got != want {
			t.Errorf("a set with rule %s applies: %t, want %t", id, got, want)
		}
	}
}
