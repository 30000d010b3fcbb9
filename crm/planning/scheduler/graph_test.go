package scheduler_test

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
)

func TestGraphHasMigrationLimit(t *testing.T) {
	r := scheduler.Schedule(parseWorld(t, "property migration-limit=2\n@node n1\n"), now, scheduler.Options{})
	if got := r.Graph.Options.MigrationLimit; got != 2 {
		t.Errorf("migration limit: got %d, want 2", got)
	}
}

// An old history may have a number for an instance of an anonymous clone. The node must be able to find it under that name.
func TestActionNamesOldHistory(t *testing.T) {
	r := scheduler.Schedule(parseWorld(t, `property stonith-enabled=false
primitive a ocf:pacemaker:Dummy
clone k a meta target-role=Stopped
@node n1
@op n1 a:3 start 0
`), now, scheduler.Options{})
	var got []string
	for _, s := range r.Graph.Synapses {
		if rsc := s.Action.Resource; rsc != nil {
			got = append(got, s.Action.Task, rsc.ID, rsc.LongID)
		}
	}
	if got, want := strings.Join(got, " "), "stop a a:3"; got != want {
		t.Errorf("task, name and long name: got %q, want %q", got, want)
	}
}

// A report masks secrets, so there a change in them alone means nothing. In a running cluster it means a restart.
func TestMaskedSecretIsNoChange(t *testing.T) {
	document := parseWorld(t, `property stonith-enabled=false
primitive a ocf:pacemaker:Dummy params password=masked
@node n1
@op n1 a start 0 changed
`).AppendXML(nil)
	secure := `op-digest="0" op-secure-params=" password " op-secure-digest="` + status.DigestOf(nil) + `"`
	root, err := cib.Parse([]byte(strings.Replace(string(document), `op-digest="0"`, secure, 1)))
	if err != nil {
		t.Fatal(err)
	}
	for _, sanitized := range []bool{true, false} {
		if r := scheduler.Schedule(root, now, scheduler.Options{Sanitized: sanitized}); r.Graph.Empty() != sanitized {
			t.Errorf("sanitized=%t: %s", sanitized, lines(r))
		}
	}
}

// The simulator records the digests of an unfencing, so the next plan does not repeat it.
func TestUnfencingBringsDigestsUpToDate(t *testing.T) {
	root := parseWorld(t, `primitive scsi stonith:fence_scsi meta provides=unfencing
@node n1
@attr n1 #node-unfenced 1
@attr n1 #digests-all scsi:fence_scsi:0,
@op n1 scsi start 0
`)
	for round, idle := range []bool{false, true} {
		r := scheduler.Schedule(root, now, scheduler.Options{})
		if r.Graph.Empty() != idle {
			t.Fatalf("round %d: %s", round, lines(r))
		}
		root = simulate.Execute(root, r.Graph, simulate.ExecuteOptions{At: now}).CIB
	}
}

func TestUnfencingIsNotCalledFencing(t *testing.T) {
	root := parseWorld(t, "primitive scsi stonith:fence_scsi meta provides=unfencing\n@node n1\n")
	if got := scheduler.Schedule(root, now, scheduler.Options{}).Intents()[0].Text; got != "node n1 is unfenced" {
		t.Errorf("the plan begins with %q, want that n1 is unfenced", got)
	}
}
