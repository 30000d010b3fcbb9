package node

import (
	"testing"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/control/pair"
)

// A peer that wakes from a pause still takes this machine for the leader.
func TestBranchRefusesThePeersEntries(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.world.mute.Store(true)
		b.powerOff()
		a.reaches(pair.Waiting)
		e := command.OwnEntry(command.KindAttrs, b.name, time.Now())
		e.Attrs = &command.Attrs{Node: b.name, Changes: []command.AttrChange{{Name: "late", Value: "1"}}}
		if p := a.gateway.proposeHere(t.Context(), e); p.NotLeader == "" {
			t.Errorf("the branch answers %+v", p)
		}
	})
}
