package controller

import (
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
)

func TestPresumedStopIsKnownWithoutItsWording(t *testing.T) {
	for _, c := range []struct {
		name, call, uuid, reason string
		want                     bool
	}{
		{"by a DC with other words", "-1", NoTransition, "silenced", true},
		{"by the node, with the same words", "7", NoTransition, silencedReason, false},
		{"in a transition", "-1", "11111111-0000-0000-0000-000000000000", "", false},
	} {
		op := cib.New("lrm_rsc_op", "id", "ip_last_0", "operation", "stop", "interval", "0", "op-status", "0", "rc-code", "0",
			"call-id", c.call, "transition-key", transition.Key{UUID: c.uuid}.String(), "exit-reason", c.reason)
		histories := cib.New("lrm_resources").Append(cib.New("lrm_resource", "id", "ip").Append(op))
		record := command.ReadRecord(cib.New("node_state").Append(cib.New("lrm").Append(histories)))
		if got := isPresumedStop(record.History("ip").Last()); got != c.want {
			t.Errorf("a stop recorded %s: got %v, want %v", c.name, got, c.want)
		}
	}
}
