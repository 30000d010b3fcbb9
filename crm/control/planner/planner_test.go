package planner

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/planning/scheduler"
	"systole/crm/planning/transition"
	"systole/integration/scheduler/world"
)

// The graph is that of a move, made unsafe: the start no longer waits for the stop.
func TestUnsafeActionIsLeftOut(t *testing.T) {
	root, err := world.Parse("property stonith-enabled=false\nprimitive r ocf:pacemaker:Dummy op monitor interval=10s\n" +
		"@op a r start 0\n@op b r monitor 7\n@attr a standby on\n")
	if err != nil {
		t.Fatal(err)
	}
	r := scheduler.Schedule(root, world.Now, scheduler.Options{})
	for i, s := range r.Graph.Synapses {
		if s.Action.Task == "start" {
			r.Graph.Synapses[i].Inputs = nil
		}
	}
	objections := removeUnsafe(r)
	if len(r.Graph.Synapses) != 1 || r.Graph.Synapses[0].Action.Task != "stop" {
		t.Errorf("%d actions are left, want the stop alone", len(r.Graph.Synapses))
	}
	if len(objections) != 1 || !strings.Contains(objections[0].Text, "start of r on b") {
		t.Errorf("objections: %v", objections)
	}
	if slices.ContainsFunc(r.Intents(), func(i transition.Intent) bool { return i.Resource == "r" }) {
		t.Errorf("still announced: %v", r.Intents())
	}
}
