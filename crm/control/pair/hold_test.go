package pair

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/effective"
)

const (
	promotable = "clone apps app meta promotable=true\n"
	holdFor    = "location " + HoldPrefix + "-r0-apps apps rule $role=Master -inf: #uname ne "
)

func TestWhichHoldsABranchTakes(t *testing.T) {
	for name, c := range map[string]struct {
		on, logged, change string
		takeover, takes    Reach
		granted            bool
	}{
		"the survivor":            {"b", "", holdFor + "b", Everything, Everything, true},
		"before the deadline":     {"b", "", holdFor + "b", Everything, Addresses, false},
		"the primary":             {"a", "", holdFor + "a", Everything, Addresses, true},
		"again":                   {"a", holdFor + "a", "", Everything, Addresses, true},
		"an isolated primary":     {"a", "", holdFor + "a", Everything, Nothing, false},
		"with addresses":          {"a", "", holdFor + "a", Addresses, Addresses, false},
		"for the peer":            {"b", "", holdFor + "a", Everything, Everything, false},
		"in place of the peer's":  {"b", holdFor + "a", holdFor + "b", Everything, Everything, false},
		"with another change":     {"b", "", holdFor + "b\nproperty ride-out=0", Everything, Everything, false},
		"with another expression": {"b", "", holdFor + "b and site eq x", Everything, Everything, false},
	} {
		before := onPaper(t, "a", promotable+c.logged)
		scope := scopeOn(before, c.on)
		scope.Takes = c.takes
		asked := scope.RequestedHolds(before, reconfigured(t, before.Root(), c.change))
		got, err := scope.Grant(nil, asked, effective.Read(before.Root(), paperTime), c.takeover)
		if (len(got) == 1) != c.granted {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

func TestOutdatedDiskIsNotPromoted(t *testing.T) {
	for logged, promoted := range map[string]bool{"": true, holdFor + "a": false} {
		c := onPaper(t, "a", promotable+logged)
		scope := scopeOn(c, "b")
		scope.Takes = Everything
		if got := played(t, scope, c); strings.Contains(got, "^app") != promoted {
			t.Errorf("with %q: %s", logged, got)
		}
	}
}

func TestThePromotedMachineKeepsTheHold(t *testing.T) {
	own, _ := splitHolds("b", onPaper(t, "b", promotable+holdFor+"b").Configuration())
	for _, c := range []struct {
		logged         string
		promoted, wins bool
	}{
		{promotable, false, true},
		{promotable + holdFor + "a", true, true},
		{promotable + holdFor + "a", false, false},
		{"", false, false},
	} {
		root := own.Replay(effective.Read(onPaper(t, "a", c.logged).Root(), paperTime), map[string]bool{"app": c.promoted})
		got, _ := splitHolds("b", root)
		peers, _ := splitHolds("a", root)
		if slices.Equal(got, own) != c.wins || len(got)+len(peers) > 1 {
			t.Errorf("%+v: %v and %v", c, got, peers)
		}
	}
}
