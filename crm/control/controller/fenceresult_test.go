package controller

import (
	"strconv"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
)

// unfencing returns a DC that has ordered the unfencing of b, and the answer of the device.
func unfencing(t *testing.T) (*script, FenceDone) {
	s := newScript(t, "a b c")
	s.elect("a", "b", "c")
	s.next(func(g *transition.Graph) {
		chain("stonith b")(g)
		g.Synapses[0].Action.Attributes = []cib.Attr{{Name: "CRM_meta_digests_all", Value: "disks:fence_scsi:1,"}, {Name: "CRM_meta_stonith_action", Value: "on"}}
	})
	s.reconsider("a new device")
	return s, FenceDone{Target: "b", Transition: s.fences[0].Transition, Action: s.fences[0].ID, OK: true, On: true}
}

func (s *script) wantAttribute(node, name, want string) {
	s.t.Helper()
	s.commit()
	if got := command.RecordOf(s.cib, node).Attribute(name); got != want {
		s.t.Errorf("%s of %s is %q, want %q", name, node, got, want)
	}
}

func TestAnUnfencingIsRecordedUntilTheNodeIsFenced(t *testing.T) {
	s, done := unfencing(t)
	s.step(done)
	s.wantAttribute("b", transition.AttrUnfenced, strconv.FormatInt(s.now.Unix(), 10))
	s.wantAttribute("b", transition.AttrDigestsAll, "disks:fence_scsi:1,")

	s.step(FenceDone{Target: "b", OK: true})
	s.wantAttribute("b", transition.AttrUnfenced, "")
}

func TestAFencingOfAnEarlierBootEndsTheUnfencing(t *testing.T) {
	s, done := unfencing(t)
	s.step(done)
	s.commit()
	s.step(FenceDone{Target: "b", OK: true, Run: 1})
	s.wantAttribute("b", transition.AttrUnfenced, "0")
}

func TestAnUnfencingThatMayNotHoldIsNotRecorded(t *testing.T) {
	t.Run("it has failed", func(t *testing.T) {
		s, done := unfencing(t)
		done.OK = false
		s.step(done)
		s.wantAttribute("b", transition.AttrUnfenced, "")
	})
	t.Run("the node was lost meanwhile", func(t *testing.T) {
		s, done := unfencing(t)
		s.step(NodeLost{Node: "b"})
		s.step(done)
		s.wantAttribute("b", transition.AttrUnfenced, "")
	})
}
