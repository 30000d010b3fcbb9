package status_test

import (
	"slices"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

func TestOrderOfEntries(t *testing.T) {
	for _, c := range []struct {
		name, history string
		want          []string
	}{
		{"a notification without a call id does not put an old monitor behind a failed demotion", `
			<lrm_rsc_op id="demote" operation="demote" interval="0" call-id="145" rc-code="1" op-status="0" transition-key="1:9:0:new"/>
			<lrm_rsc_op id="notify" operation="notify" interval="0" call-id="-1" rc-code="0" op-status="0" transition-key="1:1:0:old"/>
			<lrm_rsc_op id="monitor" operation="monitor" interval="10000" call-id="143" rc-code="8" op-status="0" transition-key="1:2:8:old"/>
			<lrm_rsc_op id="promote" operation="promote" interval="0" call-id="142" rc-code="0" op-status="0" transition-key="1:2:0:old"/>`,
			[]string{"demote"}},
		{"entries with one call id keep their order unless both have a time", `
			<lrm_rsc_op id="timed" operation="monitor" interval="10000" call-id="7" rc-code="1" op-status="0" last-rc-change="100"/>
			<lrm_rsc_op id="untimed" operation="monitor" interval="10000" call-id="7" rc-code="7" op-status="0"/>`,
			[]string{"timed", "untimed"}},
	} {
		history, err := cib.Parse([]byte(`<lrm_resource id="db">` + c.history + `</lrm_resource>`))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, op := range status.SinceStart(history) {
			got = append(got, op.ID())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: since the start there are %v, want %v", c.name, got, c.want)
		}
	}
}

func TestTicketsAreSortedByName(t *testing.T) {
	root, err := cib.Parse([]byte(`<cib><configuration/><status><tickets><ticket_state id="west"/><ticket_state id="east"/></tickets></status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	if got := status.Unpack(root, now).Tickets; len(got) != 2 || got[0].ID != "east" {
		t.Errorf("the tickets are %v, want east and west", got)
	}
}
