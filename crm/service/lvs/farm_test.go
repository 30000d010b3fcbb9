package lvs

import (
	"testing"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/control/catalog/farmtest"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

func TestFarmText(t *testing.T) {
	for roles, want := range map[farmtest.Roles]string{
		{Webs: "a b c", PHPs: "a b c"}:         "Visitors: a b c; files and database: b",
		{Webs: "a", PHPs: "c"}:                 "Visitors: a; PHP: c; files and database: b",
		{Webs: "a b c", OnC: "lvs-drain=true"}: "Visitors: a b; files and database: b",
		{Webs: "c", OnC: "standby=on"}:         "Visitors: b; files and database: b",
	} {
		if got := FarmText(status.Unpack(farmtest.Settled(t, roles).Root(), time.Now())); got != want {
			t.Errorf("%+v: %q", roles, got)
		}
	}
}

func TestCutOffMachineIsNotListed(t *testing.T) {
	closed := command.Result{
		Node: "c", Call: 1000, Resource: "farm-gate", Class: "ocf", Provider: "systole", Type: "gate",
		Operation: "monitor", IntervalMS: 5000, RC: int(resources.Degraded), Key: transition.Key{UUID: "x"}.String(),
		Extra: map[string]string{command.AttrImpact: string(resources.ImpactCutOff)},
	}
	entry := command.Entry{Kind: command.KindResult, Time: time.Now(), Results: []command.Result{closed}}
	doc, reply := command.Apply(farmtest.Settled(t, farmtest.Roles{Webs: "a b c"}), entry)
	if err := reply.Err(); err != nil {
		t.Fatal(err)
	}
	if got := FarmText(status.Unpack(doc.Root(), time.Now())); got != "Visitors: a b; files and database: b" {
		t.Error(got)
	}
}
