package command

import (
	"testing"

	"systole/crm/config/cib"
)

func TestOnlyALaterStartOrPromotionIsARecovery(t *testing.T) {
	failure := cib.New("lrm_rsc_op", "id", "db_last_failure_0", "operation", "monitor", "call-id", "10", "rc-code", "1", "op-status", "0")
	for _, test := range []struct {
		action, call, code string
		want               bool
	}{
		{"promote", "11", "0", true},
		{"start", "11", "0", true},
		{"promote", "9", "0", false},
		{"promote", "11", "1", false},
		{"demote", "11", "0", false},
	} {
		last := cib.New("lrm_rsc_op", "id", "db_last_0", "operation", test.action, "call-id", test.call, "rc-code", test.code, "op-status", "0")
		h := History{cib.New("lrm_resource", "id", "db").WithChildren(failure, last)}
		if _, got := h.Recovery(); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
