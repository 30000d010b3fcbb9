package effective_test

import (
	"testing"

	"systole/crm/effective"
)

func TestMillis(t *testing.T) {
	for text, want := range map[string]int64{
		"10": 10_000, "10s": 10_000, "10 s": 10_000, "500ms": 500, "2min": 120_000, "2m": 120_000, "1h": 3_600_000, "PT1M": 60_000, "P10S": 10_000, "0": 0, "soon": -1, "": -1,
	} {
		got, ok := effective.Millis(text)
		if !ok {
			got = -1
		}
		if got != want {
			t.Errorf("%q is %d ms, want %d", text, got, want)
		}
	}
}

func TestParseRole(t *testing.T) {
	for text, want := range map[string]effective.Role{
		"Started": effective.RoleStarted, "master": effective.RolePromoted, "SLAVE": effective.RoleUnpromoted, "promoted": effective.RolePromoted, "": effective.RoleUnknown, "on": effective.RoleUnknown,
	} {
		if got := effective.ParseRole(text); got != want {
			t.Errorf("%q is %v, want %v", text, got, want)
		}
	}
}
