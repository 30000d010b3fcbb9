package pairloop

import (
	"context"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
	"systole/resources"
)

const (
	start   = resources.ActionStart
	promote = resources.ActionPromote
	demote  = resources.ActionDemote
)

// Rule P6.
func TestWhatABranchOwns(t *testing.T) {
	for name, c := range map[string]struct {
		id      string
		actions []resources.Action
		want    map[string]bool
	}{
		"started":        {"db", []resources.Action{start}, map[string]bool{"db": false}},
		"promoted":       {"db", []resources.Action{start, promote}, map[string]bool{"db": true}},
		"demoted":        {"db", []resources.Action{start, promote, demote}, map[string]bool{"db": false}},
		"stopped":        {"db", []resources.Action{start, resources.ActionStop}, nil},
		"migrating":      {"db", []resources.Action{start, resources.ActionMigrateTo}, nil},
		"a failed probe": {"broken", []resources.Action{resources.ActionMonitor}, nil},
	} {
		withFixture(t, name, func(t *testing.T, f *fixture) {
			f.execute(c.id, c.actions...)
			if got := f.ownInstances(command.RecordOf(f.cfg.Store.Snapshot().CIB, "a")); !maps.Equal(got, c.want) {
				t.Errorf("it owns %v, want %v", got, c.want)
			}
		})
	}
}

// Rule P9.
func TestDirtyUntilTheLogHasForgotten(t *testing.T) {
	for name, c := range map[string]struct {
		commit func(endJob func()) error
		dirty  bool
	}{
		"the log takes the entries": {func(func()) error { return nil }, false},
		"the log takes nothing":     {func(func()) error { return errors.New("there is no DC") }, true},
		"another branch has begun":  {func(endJob func()) error { endJob(); return nil }, true},
	} {
		withFixture(t, name, func(t *testing.T, f *fixture) {
			f.must(f.markDirty())
			job, endJob := context.WithTimeout(t.Context(), time.Minute)
			defer endJob()
			f.cfg.Commit = func(_ context.Context, e command.Entry) error {
				if e.Kind == command.KindAttrs {
					return nil
				}
				return c.commit(endJob)
			}
			f.clearDirty(job, nil)
			synctest.Wait()
			if onDisk := f.marksAt(incarnation(5, 1)).Dirty; onDisk != c.dirty || f.isDirty() != c.dirty {
				t.Errorf("dirty is %t, and %t on the disk; want %t", f.isDirty(), onDisk, c.dirty)
			}
		})
	}
}
