package rules

import (
	"fmt"
	"testing"
	"time"

	"systole/crm/config/cib"
)

// longRule has n terms.
func longRule(id string, n int, term func(i int) *cib.Element) *cib.Element {
	terms := make([]*cib.Element, n)
	for i := range terms {
		terms[i] = term(i)
	}
	return cib.New("rule", "id", id).WithChildren(terms...)
}

func equals(attribute, value string) *cib.Element {
	return cib.New("expression", "attribute", attribute, "operation", "eq", "value", value)
}

// Comparing each term with each other would take many minutes.
func TestFutileWithManyTerms(t *testing.T) {
	for _, attribute := range []func(int) string{func(i int) string { return fmt.Sprint("a", i) }, func(int) string { return "a0" }} {
		rule := longRule("r", 100_000, func(i int) *cib.Element { return equals(attribute(i), "1") })
		if problems := Futile(rule, time.Now()); problems != nil {
			t.Error(problems)
		}
		if problems := Futile(rule.Append(equals("a0", "2")), time.Now()); len(problems) != 1 {
			t.Errorf("with a contradiction: %v", problems)
		}
	}
}

func TestReferredRuleIsEvaluatedOnce(t *testing.T) {
	const n = 100
	referred := longRule("long", n, func(int) *cib.Element { return equals("a", "1") })
	rule := longRule("r", n, func(int) *cib.Element { return cib.New("rule", "id-ref", "long") })
	asked := 0
	facts := Facts{Sets: NewSets(cib.New("configuration").Append(referred)), Attr: func(string) (string, bool) {
		asked++
		return "1", true
	}}
	if a := Eval(rule, facts); !a.Holds() || asked != n {
		t.Errorf("%v after %d comparisons", a, asked)
	}
}
