package controller

import (
	"slices"
	"testing"
)

func TestFencedSuspectGetsANewPlan(t *testing.T) {
	s := newScript(t, "a b")
	s.elect("a", "b")
	s.step(NodeSuspect{Node: "b"})
	s.next(chain("stonith b"))
	s.reconsider("a request")
	before := s.planned
	s.step(FenceDone{Target: "b", Transition: s.fences[0].Transition, Action: s.fences[0].ID, OK: true})
	s.commit()
	if s.planned == before {
		t.Error("nothing recovers the node's resources")
	}
}

func TestUnansweredStartHoldsItsDependents(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.loadText(`primitive db ocf:pacemaker:Dummy
primitive web ocf:pacemaker:Dummy
location db-on-b db 100: b
location web-on-a web 100: a
order db-first Mandatory: db web`)
	s.ctl = New("a", Scheduler(), ottosChange)
	s.elect("a", "b")
	s.succeedExcept("start db b")
	if _, ordered := s.orders["start db b"]; !ordered {
		t.Fatal("db is not starting")
	}
	s.step(NodeSuspect{Node: "b"})
	s.commit()
	if done := s.succeedExcept("start db b"); len(done) > 0 {
		t.Errorf("db may never have started, and the DC orders %q", done)
	}
	s.ready("b")
	s.commit()
	if done := s.succeedExcept(""); !slices.Contains(done, "start web a") {
		t.Errorf("b is back, and the DC orders only %q", done)
	}
}
