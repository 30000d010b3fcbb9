package pairloop

import (
	"testing"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/control/pair"
)

// A machine that was fenced must not come back armed, or with a claim to what its peer has taken over.
func TestMarksHoldForOneBoot(t *testing.T) {
	for name, c := range map[string]struct {
		incarnation uint64
		want        bool
	}{
		"after a restart": {incarnation(5, 1), true},
		"after a reboot":  {incarnation(6, 0), false},
	} {
		withFixture(t, name, func(t *testing.T, f *fixture) {
			f.scope = &pair.Scope{Own: map[string]bool{"db": true}}
			f.must(f.setBootFlag(noteArmed))
			f.must(f.markDirty())
			f.must(f.markProof(time.Minute))
			f.must(f.saveAmendments(savedAmendments{Boot: 5, Own: f.scope.Own}))

			m := f.marksAt(c.incarnation)
			for mark, holds := range map[string]bool{
				"armed": m.Armed, "dirty": m.Dirty, "fresh": m.Fresh,
				"owned": m.ownInstances["db"], "amended": m.amendments.Own["db"],
			} {
				if holds != c.want {
					t.Errorf("%s is %t, want %t", mark, holds, c.want)
				}
			}
			if m.Waited != time.Minute { // rule P10 needs it after a reboot too
				t.Errorf("it has waited for %v, want 1m", m.Waited)
			}
		})
	}
}

func TestAmendmentsOutlastReboots(t *testing.T) {
	withFixture(t, "two reboots", func(t *testing.T, f *fixture) {
		stop := pair.Amendment{Resource: "db", Name: "target-role", Value: "Stopped"}
		f.must(f.saveAmendments(savedAmendments{Boot: 5, Amendments: pair.Amendments{stop}}))
		if m := f.marksAt(incarnation(5, 1)); len(m.earlierBootAmendments) != 0 {
			t.Errorf("in the same boot: %v", m.earlierBootAmendments)
		}
		for boot := uint64(6); boot <= 7; boot++ {
			if m := f.marksAt(incarnation(boot, 0)); len(m.earlierBootAmendments) != 1 || m.earlierBootAmendments[0] != stop {
				t.Errorf("in boot %d: %v", boot, m.earlierBootAmendments)
			}
		}
	})
}

func TestNamesOfTheNotes(t *testing.T) {
	withFixture(t, "as released", func(t *testing.T, f *fixture) {
		notes := map[string]uint64{
			"armed": 5, "dirty": 5, "proven": 5, "alone": 7, "waited": 8, "shared": 9, "outlived": 10,
		}
		for name, n := range notes {
			f.must(f.cfg.Store.SetNote(name, n))
		}
		m := f.marksAt(incarnation(5, 1))
		outlived, err := Outlived(f.cfg.Store)
		f.must(err)
		if !m.Armed || !m.Dirty || !m.Fresh || m.Waited != 8 || m.Shared != 9 || outlived != 10 {
			t.Errorf("got %+v and outlived %d, want %v", m, outlived, notes)
		}
	})
}

// Rule P9.
func TestBranchTakesResultsOnlyWhenDirtyOnDisk(t *testing.T) {
	for name, c := range map[string]struct {
		kind                 command.Kind
		full, refused, dirty bool
	}{
		"a result":                {kind: command.KindResult, dirty: true},
		"an attribute":            {kind: command.KindAttrs, dirty: true},
		"a node's state":          {kind: command.KindNode},
		"a result on a full disk": {kind: command.KindResult, full: true, refused: true},
	} {
		withFixture(t, name, func(t *testing.T, f *fixture) {
			f.disk.Fill(c.full)
			if err := f.beforeBranchEntry(command.Entry{Kind: c.kind}); (err != nil) != c.refused {
				t.Errorf("got the error %v, want a refusal: %t", err, c.refused)
			}
			onDisk, planless := f.marksAt(incarnation(5, 1)).Dirty, f.Mode().PlansNothing
			if onDisk != c.dirty || planless != c.dirty {
				t.Errorf("dirty on the disk: %t, no DC plans: %t; want %t", onDisk, planless, c.dirty)
			}
		})
	}
}
