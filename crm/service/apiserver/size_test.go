package apiserver

import (
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/service/proposal"
	"systole/crm/service/rpc"
)

func TestValuesAreCountedOutsideStrings(t *testing.T) {
	decode := func(operations string) (api.Proposal, error) {
		return rpc.Decode[api.Proposal](&valueLimiter{from: strings.NewReader(`{"operations":[` + operations + `]}`)})
	}
	if _, err := decode(`{"xml":"\\\"` + strings.Repeat(",", maxValues) + `"}`); err != nil {
		t.Errorf("commas in a string: %v", err)
	}
	if _, err := decode(`{"xml":"\\"}` + strings.Repeat(",{}", maxValues)); api.ExitCode(err) != api.CodeUsage {
		t.Errorf("too many values: %v", err)
	}
	if p, err := decode(`{}` + strings.Repeat(",{}", proposal.MaxOperations)); err != nil || api.ExitCode(proposal.CheckSize(p, nil)) != api.CodeConfig {
		t.Errorf("too many operations: %v, then %v", err, proposal.CheckSize(p, nil))
	}
}
