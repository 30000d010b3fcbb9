package main

import (
	"fmt"
	"io"
	"slices"
	"testing"

	"systole/crm/control/audit"
	"systole/crm/planning/scheduler"
	"systole/integration/scheduler/world"
)

func TestDiffer(t *testing.T) {
	const (
		state       = "Current cluster status:\n  * a\t(ocf:x:y):\t Started n1\n\nTransition Summary:\n"
		move        = state + "  * Move   a:0  ( n1 -> n2 )  due to one thing\n"
		realActions = `"a_stop_0 n1" [ style=bold color="green" fontcolor="black"]` + "\n" + `"a_start_0 n2" [ style=bold color="green" fontcolor="black"]` + "\n"
		order       = realActions + `"a_stop_0 n1" -> "a_start_0 n2" [ style = bold]` + "\n"
		via         = realActions + `"a_stop_0 n1" -> "g_stopped_0" [ style = bold]` + "\n" + `"g_stopped_0" -> "a_start_0 n2" [ style = bold]` + "\n"
	)
	for _, c := range []struct {
		name, out, drawing string
		want               []string
	}{
		{"other reason, number and milestones", state + "  * Move a:1 ( n1 -> n2 ) due to another\n", via, nil},
		{"blocked", state + "  * Move a:0 ( n1 -> n2 ) due to one thing (blocked)\n", order, []string{"- Move a ( n1 -> n2 )", "+ Move a ( n1 -> n2 ) blocked"}},
		{"no order", move, realActions, []string{"- a_stop_0 n1 -> a_start_0 n2"}},
	} {
		if got := differ(read(move, order), read(c.out, c.drawing), orderView).lines; !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// The stories need no reference to be of use: the second opinion must accept the plan at the end of each.
func TestStoriesEndSafely(t *testing.T) {
	eventful := 0
	for _, c := range slices.Concat(randomClusters(randomKind, 1, 200), randomClusters(tangledKind, 1, 100)) {
		start, err := c.load()
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		for i := range 3 {
			name := fmt.Sprintf("%s.1.%d", c.name, i)
			s := start.unfold(dice(name))
			r := scheduler.Schedule(s.root, s.now, scheduler.Options{})
			if objections := audit.Faults(r.Status, r.Graph); len(objections) > 0 {
				t.Errorf("%s: %q: %v", name, s.events, objections)
			}
			if !r.Graph.Empty() {
				eventful++
			}
		}
	}
	if eventful < 450 {
		t.Errorf("only %d of 900 stories end with something to do", eventful)
	}
}

// A dispute that claimed every cluster would hide differences, and one that claimed none would be dead.
func TestEachDisputeClaimsItsOwnCluster(t *testing.T) {
	const base = "property stonith-enabled=false\nprimitive a ocf:pacemaker:Dummy\nprimitive b ocf:pacemaker:Dummy\n"
	clusters := []string{
		"@node n1 unproven\n@op n1 a monitor=10000 1\n",
		"@node n1\n@op n1 a stop 5\n",
		"@op n2 a migrate_from 1 from=n1\n@op n1 a migrate_to 0 to=n2\n",
		"@op n1 a migrate_to 1 to=n2\n",
		"clone as a\nclone bs b meta interleave=true\ncolocation c -inf: bs as\n",
		"primitive c ocf:pacemaker:Dummy op migrate_from interval=0 on-fail=ignore\n@op n1 c migrate_to 0 to=n2\n@op n2 c migrate_from 1 from=n1\n",
		"property no-quorum-policy=freeze\n@no-quorum\n@op n1 a start 0 changed\n",
		"clone as a meta promotable=true\norder o Mandatory: as b\n@attr n1 master-a 5\n@op n1 a promote 1\n",
		// No dispute claims these.
		"clone as a meta promotable=true\norder o Mandatory: as b\n@op n1 a promote 0\n",
		"clone as a\nclone bs b meta interleave=true\ncolocation c inf: bs as\n",
		"clone as a\nclone bs b\ncolocation c -inf: bs as\n",
	}
	for i, text := range clusters {
		root, err := world.Parse(base + text)
		if err != nil {
			t.Fatal(err)
		}
		for j, d := range disputes {
			if claims := d.without(root, scheduler.Schedule(root, world.Now, scheduler.Options{})) != root; claims != (i == j) {
				t.Errorf("%s: claims is %t for\n%s", d.name, claims, text)
			}
		}
	}
}

func TestEachKindMustReachTheFloor(t *testing.T) {
	good := &tally{plans: 10000, alike: 10000}
	for name, c := range map[string]struct {
		all  tallies
		pass bool
	}{
		"nothing":                {tallies{}, false},
		"one kind is too low":    {tallies{randomKind: good, recordedKind: {plans: 10, alike: 9}}, false},
		"the rest are overruled": {tallies{recordedKind: {plans: 10, alike: 9, overruled: 1}}, true},
		"the rest are stuck":     {tallies{recordedKind: {plans: 10, alike: 9, stuck: 1}}, false},
		"one plan is unsafe":     {tallies{randomKind: {plans: 10000, alike: 9999, faults: 1}}, false},
	} {
		if err := c.all.report(io.Discard, 99); (err == nil) != c.pass {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
