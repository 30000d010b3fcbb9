package controller

import (
	"slices"
	"testing"

	"systole/crm/planning/transition"
	"systole/resources"
)

// A resource that cannot be restarted may get the same monitor in every plan.
func TestFailingMonitorIsNotRepeatedAtOnce(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("monitor r b"))
	s.elect("a", "b")
	s.next(chain("monitor r b"))
	s.result("monitor r b", resources.ErrConfigured)
	s.result("monitor r b", resources.ErrConfigured)
	if s.planned != 2 {
		t.Errorf("%d plans without a pause, want 2", s.planned)
	}
	s.pass(holdOff)
	if s.planned != 3 {
		t.Errorf("%d plans after the pause, want 3", s.planned)
	}
}

// The monitors of a suspect are not really cancelled, so every plan has those actions again, and they end at once.
func TestMigrationBesideASuspectNeedsOnePlan(t *testing.T) {
	s := newScript(t, "a b c", noFencing...)
	s.loadText("primitive r ocf:heartbeat:VirtualDomain")
	s.elect("a", "b", "c")
	s.happened("VirtualDomain", "a r start 0, c r monitor 7, a r migrate_to 0")
	s.next(chain("cancel q b"))
	s.plans = append(s.plans, slices.Repeat(s.plans[s.planned:], 100)...)
	before := s.planned
	s.step(NodeSuspect{Node: "b"})
	s.reconsider("news")
	if plans := s.planned - before; plans == 0 || plans > 2 {
		t.Errorf("%d plans, want at most one for each piece of news", plans)
	}
}

func TestPlansThatEndAtOnceAreBounded(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	before := s.planned
	s.next(func(*transition.Graph) { s.ctl.requestPlan("the plan") })
	s.plans = append(s.plans, slices.Repeat(s.plans[s.planned:], 100)...)
	s.reconsider("news")
	if plans := s.planned - before; plans != maxPlansPerStep {
		t.Errorf("%d plans without a pause, want %d", plans, maxPlansPerStep)
	}
}
