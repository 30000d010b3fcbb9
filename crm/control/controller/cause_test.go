package controller

import (
	"strings"
	"testing"

	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// An administrator who finds a machine rebooted can read why, on every node and after a change of DC.
func TestFencingHasACause(t *testing.T) {
	fence := func(g *transition.Graph) { chain("stonith b")(g) }
	for _, test := range []struct {
		what  string
		begin func(s *script)
		want  string
	}{
		{"silence", func(s *script) { s.step(NodeLost{Node: "b"}) }, "it stopped answering at 03:04:05 UTC"},
		{"a wish", func(s *script) {
			s.apply(command.Entry{Kind: command.KindAttrs, Time: s.now, Attrs: &command.Attrs{Node: "b", Changes: []command.AttrChange{{Name: "terminate", Value: "true"}}}})
			s.step(CIBChanged{CIB: s.cib, Index: s.index})
			s.commit()
		}, "an administrator asked for it"},
		{"a wish, and then silence", func(s *script) {
			s.apply(command.Entry{Kind: command.KindAttrs, Time: s.now, Attrs: &command.Attrs{Node: "b", Changes: []command.AttrChange{{Name: "terminate", Value: "true"}}}})
			s.step(NodeLost{Node: "b"})
		}, "an administrator asked for it"},
		{"its own wish, and then silence", func(s *script) {
			s.apply(command.Entry{Kind: command.KindAttrs, Time: s.now, Attrs: &command.Attrs{Node: "b",
				Changes: []command.AttrChange{{Name: "terminate", Value: "true"}, {Name: command.AttrTerminateFor, Value: "GFS2 has withdrawn"}}}})
			s.step(NodeLost{Node: "b"})
		}, "GFS2 has withdrawn"},
		{"a stop that failed", func(s *script) {
			s.commitResult(command.Result{Node: "b", Resource: "db", Operation: "stop", RC: int(resources.ErrGeneric), Reason: "still mounted",
				Key: transition.Key{UUID: NoTransition}.String(), LastChange: s.now, Failure: command.Fatal})
		}, "stop of db failed there (still mounted)"},
	} {
		t.Run(test.what, func(t *testing.T) {
			s := newScript(t, "a b")
			s.elect("a", "b")
			s.next(fence)
			test.begin(s)
			s.commit()
			if len(s.fences) != 1 || s.fences[0].Reason != test.want {
				t.Fatalf("fencings %+v, want one because %q", s.fences, test.want)
			}
			s.step(FenceDone{Target: "b", OK: true, Transition: s.fences[0].Transition, Action: s.fences[0].ID})
			s.commit()
			if got := s.ctl.record("b").Fenced.Cause; got != test.want {
				t.Errorf("the CIB says %q, want the cause %q", got, test.want)
			}
		})
	}
}

func TestWaitedFor(t *testing.T) {
	s := newScript(t, "a b", "stonith-enabled", "false")
	s.elect("a", "b")
	s.commitResult(command.Result{Node: "b", Resource: "db", Operation: "start", Key: transition.Key{UUID: NoTransition}.String(), LastChange: s.now})
	s.commitResult(command.Result{Node: "b", Resource: "old", Operation: "stop", Key: transition.Key{UUID: NoTransition}.String(), LastChange: s.now})
	if got := s.ctl.record("b"); got.Unproven {
		t.Errorf("a healthy node is waited for: %v", got)
	}
	s.step(NodeLost{Node: "b", Proof: 20e9})
	s.commit()
	if got := strings.Join(s.ctl.record("b").MayRun(), " "); got != "db" {
		t.Errorf("waited for %q, want db", got)
	}
	if got := s.ctl.record("b").ProofBy.Unix(); got != 1767323065 { // 20 s after 03:04:05, rounded up
		t.Errorf("the wait ends at %d", got)
	}
}
