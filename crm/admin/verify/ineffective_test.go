package verify

import (
	"slices"
	"strings"
	"testing"
)

func TestRepeatedNamesAndUtilization(t *testing.T) {
	for text, want := range map[string][]string{
		"primitive x Dummy params a=1 a=2":                         {"warning: x: a is set twice"},
		"primitive x Dummy meta priority=1 priority=2":             {"warning: x: priority is set twice"},
		"primitive x Dummy params rule #uname eq a a=1 params a=2": nil,
		"primitive x Dummy utilization cpu=many memory=4G disk=-1": {"warning: x: utilization cpu=many is treated as 0", "warning: x: utilization memory=4G is treated as 4"},
		"node a utilization cpu=1.5":                               {"warning: a: utilization cpu=1.5 is treated as 1"},
		"tag t d pdu d":                                            {"warning: t: d is listed twice"},
		"location l { d pdu d } 5: a":                              {"warning: l: d is listed twice"},
	} {
		if got := matchingFindings(t, text, func(Finding) bool { return true }); !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
