package seed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
)

// This file installs a fetched copy of the primary's data in the data directory. The copy is then "on trial": the old files are
// kept, until Accept makes the change final or Undo reverts it.

// Install swaps the data for the copy if permit returns true, which it may do only for a complete copy. Install always finishes
// an interrupted swap, so call it before each launch: no server may see half of a copy. Accept or Undo must follow.
func (s *Seeder) Install(set optionfile.Settings, permit func() (bool, error)) error {
	return s.inWorkspace(func(w workspace) error {
		if w.isSwapping() {
			return s.resume(w, set)
		}
		if permitted, err := permit(); err != nil || !permitted {
			return err
		}
		if err := s.writePlan(w, set); err != nil { // the old files are untouched, and can be launched
			s.fail(err)
			return errors.Join(w.retire(), w.sweep())
		}
		if err := w.rename(copyReady, copyClearing); err != nil {
			return err
		}
		return s.resume(w, set)
	})
}

// OnTrial reports whether a copy is installed, at least in part, and Undo is still possible.
func (s *Seeder) OnTrial() bool {
	w, err := s.workspace()
	if err != nil {
		return false
	}
	defer w.Close()
	return w.onTrial()
}

// Accept ends the trial of a copy, if there is one. It must succeed before the server follows or is promoted.
func (s *Seeder) Accept() error {
	return s.inWorkspace(func(w workspace) error {
		if !w.isSwapping() {
			return nil
		}
		p, err := w.readPlan()
		if err != nil { // the plan is only needed to name the directory of the old files
			p.Time = time.Now()
		}
		old := disk.OldName(p.Time)
		if err := w.accept(old); err != nil {
			return err
		}
		s.Log.Info("replaced the data with a copy of the primary's", "old", w.path(old))
		return nil
	})
}

// Undo brings the old files back, and deletes the copy that is on trial. The server must be stopped.
func (s *Seeder) Undo(ctx context.Context, cause error) error {
	return s.inWorkspace(func(w workspace) error {
		if err := w.turnBack(); err != nil {
			return err
		}
		set, err := s.Server.ConfigureReplication(ctx, s.Node)
		if err != nil {
			return err
		}
		if err := s.resume(w, set); err != nil {
			return err
		}
		s.fail(fmt.Errorf("the copy did not start, and the old files are back: %w", cause))
		return nil
	})
}

// fail logs err, and ends the current seeding as failed.
func (s *Seeder) fail(err error) {
	s.Log.Warn("cannot replace the data with a copy of the primary's", "err", err)
	s.Jobs.update(s.Resource, func(j *job) {
		j.cancel()
		j.fail(err)
	})
}

// inWorkspace calls work with the open workspace. It does nothing if the data directory is missing or behind an unsafe link.
func (s *Seeder) inWorkspace(work func(workspace) error) error {
	w, err := s.workspace()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, nofollow.ErrLink) {
		return nil
	}
	if err != nil {
		return err
	}
	defer w.Close()
	return work(w)
}

// resume takes the remaining steps of a swap.
func (s *Seeder) resume(w workspace, set optionfile.Settings) error {
	if !w.has(planFile) { // Systole 1.2, which wrote no plan, has begun the swap
		if err := s.writePlan(w, set); err != nil {
			return err
		}
	}
	p, readErr := w.readPlan()
	owner, err := s.Server.Owner()
	if err := errors.Join(readErr, err); err != nil {
		return err
	}
	x := swap{workspace: w, plan: p, owner: owner, outsideNow: func() []string { return s.outsideFiles(set) }}
	if err := x.advance(); err != nil {
		return err
	}
	if w.onTrial() && !w.has(copyReady) {
		s.Jobs.update(s.Resource, func(j *job) { j.Stage, j.Old = StageInstalled, w.path(disk.OldName(p.Time)) })
	}
	return nil
}

// planFor plans the installation of a copy, or says why there can be none.
func (s *Seeder) planFor(set optionfile.Settings, copyDir string) (plan, error) {
	kept, inTheWay := s.keptNames(set, copyDir)
	incoming, err := s.incoming(set, copyDir)
	p := plan{Time: time.Now(), Kept: kept, Outside: s.outsideFiles(set), Incoming: incoming}
	return p, cmp.Or(s.checkPlaces(set), inTheWay, err)
}

func (s *Seeder) writePlan(w workspace, set optionfile.Settings) error {
	p, err := s.planFor(set, w.path(copyReady))
	if err != nil {
		return err
	}
	text, _ := json.Marshal(p) // it has only strings and a time
	return disk.ReplaceDurably(w.path(planFile), text)
}

func (w workspace) readPlan() (p plan, err error) {
	text, err := nofollow.ReadFile(w.path(planFile))
	if err != nil {
		return p, err
	}
	if err := json.Unmarshal(text, &p); err != nil {
		return p, fmt.Errorf("%s: %w", w.path(planFile), err)
	}
	return p, nil
}
