package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/cib"
	"systole/crm/scheduler"
	"systole/crm/transition"
	"systole/integration/scheduler/world"
)

func TestPanicCostsOnePlan(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	s.saw()
	working := s.ctl.plan
	s.ctl.plan = func(*cib.CIB, time.Time) (Plan, error) { panic("index out of range") }
	reports := func() (reported, saved int) {
		s.ctl.requestPlan("a test")
		for _, e := range s.ctl.Step(Tick{}, s.now) {
			switch e := e.(type) {
			case ReportEvent:
				if e.Warning && strings.Contains(e.Text, "index out of range") {
					reported++
				}
			case SaveInput:
				saved++
			}
		}
		return reported, saved
	}
	if reported, saved := reports(); reported != 1 || saved != 1 {
		t.Errorf("the first panic: %d reports and %d inputs, want one of each", reported, saved)
	}
	if reported, saved := reports(); reported != 0 || saved != 0 {
		t.Errorf("the same again: %d reports and %d inputs, want none", reported, saved)
	}
	s.ctl.plan = working
	s.next(chain("stop r b"))
	s.reconsider("the cause is removed")
	s.want("order stop r b")
}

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
	p := audited(Plan{Graph: r.Graph, Intents: r.Intents()}, r.Status)
	if len(p.Graph.Synapses) != 1 || p.Graph.Synapses[0].Action.Task != "stop" {
		t.Errorf("%d actions are left, want the stop alone", len(p.Graph.Synapses))
	}
	if len(p.Faults) != 1 || !strings.Contains(p.Faults[0], "start of r on b") {
		t.Errorf("faults: %q", p.Faults)
	}
	if slices.ContainsFunc(p.Intents, func(i transition.Intent) bool { return i.Resource == "r" }) {
		t.Errorf("still announced: %v", p.Intents)
	}
}
