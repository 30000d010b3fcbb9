package controller

import (
	"testing"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
)

func TestStoppedResourceIsProbedAfterAnUnseenRestart(t *testing.T) {
	for name, c := range map[string]struct {
		history         string
		newDC, restarts bool
		forgotten       bool
	}{
		"stopped":        {"c r stop 0", true, true, true},
		"running":        {"c r start 0", true, true, false},
		"only a new DC":  {"c r stop 0", true, false, false},
		"a seen restart": {"c r stop 0", false, true, false},
	} {
		s := newScript(t, "a b c")
		s.elect("a", "b", "c")
		s.loadText("primitive r ocf:systole:mysql")
		s.happened("mysql", c.history)
		incarnation := command.RecordOf(s.cib, "c").Incarnation
		if c.restarts {
			incarnation++
		}
		if c.newDC {
			s.step(Elected{Term: 8, UUID: "u8", CIB: s.cib, Index: s.index})
		}
		s.step(NodeReady{Node: "c", Incarnation: incarnation, Promise: lease.Record{Policy: lease.PolicyStop}})
		s.commit()
		if forgotten := !command.RecordOf(s.cib, "c").History("r").Exists(); forgotten != c.forgotten {
			t.Errorf("%s: the history is forgotten: %v", name, forgotten)
		}
	}
}
