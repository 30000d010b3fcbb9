package pair

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/restart"
)

func TestWhatABranchAmends(t *testing.T) {
	const app = "primitive app ocf:own:app "
	before := onPaper(t, "a", "primitive db mysql\nclone dbs db meta promotable=true")
	for _, c := range []struct {
		on           string
		takeover     Reach
		change, want string
	}{
		{"a", Nothing, app + "meta target-role=Stopped", "{app target-role  Stopped}"},
		{"b", Nothing, app + "meta target-role=Stopped", "app was not running on b"},
		{"a", Nothing, app + "params x=1 meta target-role=Stopped", "needs both nodes"},
		{"a", Nothing, app + "meta target-role=Stopped priority=1", "needs both nodes"},
		{"a", Addresses, app + "meta is-managed=false", "{app is-managed  false}"},
		{"a", Addresses, app + "meta target-role=Stopped", "{app target-role  Stopped}"},
		{"a", Everything, app + "meta target-role=Stopped", "the stop would not last"},
		{"a", Everything, app + "meta maintenance=true", "both nodes must know"},
		{"b", Nothing, "clone dbs db meta promotable=true target-role=Stopped", "{dbs target-role  Stopped}"},
		{"b", Nothing, "clone dbs db meta promotable=true target-role=Promoted", "dbs was not promoted on b"},
		{"a", Nothing, "node a attributes standby=on", "{ standby  on}"},
		{"b", Nothing, "node a attributes standby=on", "needs both nodes"},
		{"a", Nothing, "property maintenance-mode=true", "needs both nodes"},
	} {
		scope, after := scopeOn(before, c.on), reconfigured(t, before.Root(), c.change)
		made, err := scope.Amend(nil, before, after, c.takeover, paperTime)
		if got := fmt.Sprint(made, err); !strings.Contains(got, c.want) {
			t.Errorf("%q on %s: got %s, want %s", c.change, c.on, got, c.want)
		}
		if err != nil {
			continue
		}
		scope.Own = nil
		if left, err := scope.Amend(made, after, before, c.takeover, paperTime); err != nil || len(left) > 0 {
			t.Errorf("undoing %q leaves %v, %v", c.change, left, err)
		}
	}
}

func TestARestartLeavesNoAmendment(t *testing.T) {
	before := onPaper(t, "a", "")
	resources := before.Configuration().Child("resources")
	at := resources.IndexFunc(func(e *cib.Element) bool { return e.ID() == "app" })
	resources = resources.ReplaceChild(at, restart.WithStop(resources.Children()[at]))
	marked, err := cib.FromRoot(withSection(before.Root(), withSection(before.Configuration(), resources)))
	if err != nil {
		t.Fatal(err)
	}
	if made, err := scopeOn(before, "a").Amend(nil, before, marked, Everything, paperTime); made != nil || err != nil {
		t.Errorf("its beginning: %v, %v", made, err)
	}
	if _, err := scopeOn(before, "b").Amend(nil, before, marked, Nothing, paperTime); err == nil {
		t.Error("b may restart what runs on a")
	}
	if made, err := scopeOn(before, "b").Amend(nil, marked, before, Nothing, paperTime); made != nil || err != nil {
		t.Errorf("its end: %v, %v", made, err)
	}
}

func TestARebootKeepsAStopUnlessThePeerHasTakenOver(t *testing.T) {
	v := effective.Read(onPaper(t, "a", "group g app").Root(), paperTime)
	all := Amendments{{Resource: "g", Name: targetRole, Value: "Stopped"}, {Name: standby, Value: "on"}}
	if kept, left := all.AfterReboot(v, []string{"vip"}), all.AfterReboot(v, []string{"app"}); len(kept) != 2 || len(left) != 1 {
		t.Errorf("%v, and after a takeover %v", kept, left)
	}
}

func TestALaterBranchOwnsOnlyWhatThePeerCannotHave(t *testing.T) {
	c := onPaper(t, "a", "")
	for want, f := range map[string]Facts{
		"map[app:false vip:false]": {Armed: true},
		"map[app:false]":           {Armed: true, Takeover: Addresses},
		"map[]":                    {},
	} {
		scope := Scope{Own: map[string]bool{}}.Resume(scopeOn(c, "a").Own, effective.Read(c.Root(), paperTime), f)
		if got := fmt.Sprint(scope.Own); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestReplayChangesOnlyItsResource(t *testing.T) {
	const app = "primitive app ocf:own:app "
	for _, text := range []string{
		app,
		app + "meta target-role=Started priority=1",
		app + "meta $id=m target-role=Started\nprimitive vip IPaddr2 meta $id-ref=m",
		app + "meta $id-ref=m\nprimitive vip IPaddr2 meta $id=m 5: target-role=Started",
	} {
		c := reconfigured(t, onPaper(t, "a", "primitive db mysql\ngroup g db meta is-managed=false").Root(), text)
		all := Amendments{
			{Resource: "app", Name: targetRole, Value: "Stopped"}, {Resource: "g", Name: "is-managed"}, {Resource: "g", Name: "maintenance", Value: "on"},
			{Resource: "deleted", Name: targetRole, Value: "Stopped"}, {Name: standby, Value: "on"},
		}
		patch := cib.Diff(c.Root(), all.Replay(c.Root(), "a", paperTime))
		patch.Source, patch.Target = nil, nil
		after, err := c.Apply([]cib.Op{{Kind: cib.OpPatch, Data: patch.XML()}}, nil, cib.Stamp{})
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		var got []string
		for _, a := range scopeOn(c, "a").differences(effective.Read(c.Root(), paperTime), effective.Read(after.Root(), paperTime)) {
			got = append(got, a.Resource+" "+a.Name+"="+a.Value)
		}
		if strings.Join(got, ",") != "app target-role=Stopped,g is-managed=,g maintenance=on, standby=on" {
			t.Errorf("%q: got %q", text, got)
		}
	}
}
