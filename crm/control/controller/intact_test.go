package controller

import (
	"slices"
	"testing"

	"systole/crm/consensus/command"
)

func takeAddress(s *script) {
	for _, e := range Entries(Silenced{Node: "c", Resources: []string{"r"}}, command.OwnEntry("", "a", s.now)) {
		s.apply(e)
	}
}

func TestIntact(t *testing.T) {
	for name, c := range map[string]struct {
		history string
		then    func(*script)
		want    bool
	}{
		"running":   {"c r start 0", func(*script) {}, true},
		"forgotten": {"", func(*script) {}, false},
		"lost":      {"c r start 0", func(s *script) { s.step(NodeLost{Node: "c"}) }, false},
		"taken":     {"c r start 0", takeAddress, false},
	} {
		s := newScript(t, "a b c")
		s.elect("a", "b", "c")
		s.loadText("property o: stonith-enabled=false\nprimitive r ocf:systole:IPaddr2")
		s.happened("IPaddr2", c.history)
		c.then(s)
		s.commit()
		if got := slices.Contains(Intact(s.cib, []string{"c"}, s.now), "c"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// A branch may lack the DC's last entries. It must see the loss if those say that the node runs nothing.
func TestLossIsCommittedBeforeItsProof(t *testing.T) {
	s := newScript(t, "a b c")
	s.elect("a", "b", "c")
	s.loadText("property o: stonith-enabled=false")
	s.step(NodeLost{Node: "c"})
	s.step(NodeProven{Node: "c"})
	if slices.ContainsFunc(pendingChanges[NodeState](s.ctl), func(n NodeState) bool { return n.Clear }) {
		t.Error("the proof is proposed while the log has the node as online")
	}
	s.commit()
	if !command.RecordOf(s.cib, "c").Silent() {
		t.Error("the proof is never committed")
	}
}
