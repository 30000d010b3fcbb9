package api

import (
	"strings"
	"testing"
)

func TestValuesAreCountedOutsideStrings(t *testing.T) {
	decode := func(operations string) (Proposal, error) {
		return Decode[Proposal](&valueLimiter{from: strings.NewReader(`{"operations":[` + operations + `]}`)})
	}
	if _, err := decode(`{"xml":"\\\"` + strings.Repeat(",", maxValues) + `"}`); err != nil {
		t.Errorf("commas in a string: %v", err)
	}
	if _, err := decode(`{"xml":"\\"}` + strings.Repeat(",{}", maxValues)); ExitCode(err) != CodeUsage {
		t.Errorf("too many values: %v", err)
	}
	if p, err := decode(`{}` + strings.Repeat(",{}", maxOperations)); err != nil || ExitCode(p.CheckSize(nil)) != CodeConfig {
		t.Errorf("too many operations: %v, then %v", err, p.CheckSize(nil))
	}
}
