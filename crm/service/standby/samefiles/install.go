package samefiles

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"systole/crm/readiness"
)

// This file carries out a copy on the target node, in three phases: read and verify, save the old versions, write.

// installation is one copy in progress.
type installation struct {
	*tree
	fetch func(readRequest) (file, error) // from the source
	// wanted has the new version of each path, and old has the versions that the copy replaces or removes.
	wanted, old map[string]file
	// hasNewAccounts is true if accounts have been copied since the comparison, so that owners may have other names.
	hasNewAccounts bool
}

// prepare reads both versions of everything, and changes nothing.
func (in *installation) prepare(all []Difference) error {
	for _, d := range all {
		if err := in.checkPath(d.Path); err != nil {
			return err
		}
		if err := in.prepareOld(d); err != nil {
			return err
		}
		if err := in.prepareNew(d); err != nil {
			return err
		}
	}
	if err := in.checkOwners(); err != nil {
		return err
	}
	in.prepareLogDirs()
	return nil
}

func (in *installation) checkOwners() error {
	for path, f := range in.wanted {
		if _, _, err := f.ids(); err != nil && f.Kind != Absent {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func changedMeanwhile(path string) error {
	return fmt.Errorf("%s has changed since it was compared; run the command again", path)
}

// prepareOld reads what a difference will replace or remove, and verifies that it has not changed since the comparison.
func (in *installation) prepareOld(d Difference) error {
	for dir := filepath.Dir(d.Path); dir != "/"; dir = filepath.Dir(dir) {
		if in.old[dir].Kind != Link { // look for a parent that is a symbolic link which the copy replaces
			continue
		}
		if in.wanted[dir].Kind == Directory && d.To.Kind == Absent { // a new file in a new directory replaces nothing
			return nil
		}
		return fmt.Errorf("%s is behind the link %s, which differs too; copy the link first", d.Path, dir)
	}
	old, err := in.read(d.Path)
	if in.hasNewAccounts {
		d.To.User, d.To.Group = old.User, old.Group
	}
	switch {
	case err != nil:
		return err
	case old.State != d.To.State:
		return changedMeanwhile(d.Path)
	case old.Kind == Directory && d.From.Kind != Directory:
		return in.prepareRemoval(d.Path)
	case old.Kind != Absent:
		in.old[d.Path] = old
	}
	return nil
}

// prepareRemoval reads everything in a directory that will be removed, including the backup files that a comparison ignores.
func (in *installation) prepareRemoval(dir string) error {
	for _, excluded := range in.excluded {
		if readiness.Within(excluded, in.realPath(dir)) {
			return fmt.Errorf("%s cannot be removed, because the cluster uses %s; leave it out", dir, excluded)
		}
	}
	return filepath.WalkDir(in.root+dir, func(name string, _ os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		path := name[len(in.root):]
		if readiness.Covers(in.excepted, path) {
			return fmt.Errorf("%s cannot be removed, because %s may differ; list the directory after \"except\" too", dir, path)
		}
		in.old[path], err = in.read(path)
		return err
	})
}

// prepareNew fetches the new version from the source, and verifies that it has not changed since the comparison.
func (in *installation) prepareNew(d Difference) error {
	f := file{Entry: d.From}
	if f.Kind == File {
		var err error
		if f, err = in.fetch(readRequest{Path: d.Path}); err != nil {
			return err
		}
	}
	if f.State != d.From.State {
		return changedMeanwhile(d.Path)
	}
	in.wanted[d.Path] = f
	if f.Kind == Absent {
		return nil
	}
	return in.prepareParent(filepath.Dir(d.Path))
}

// prepareParent plans to create a missing directory with the source's owner and mode, which may be all that protects a key.
func (in *installation) prepareParent(dir string) error {
	if in.wanted[dir].Kind == Directory {
		return nil
	}
	if info, err := os.Stat(in.root + dir); err == nil && info.IsDir() && in.wanted[dir].Kind == Absent {
		return nil
	}
	f, err := in.fetch(readRequest{Path: dir})
	if err != nil {
		return err
	}
	if _, err := os.Lstat(in.root + dir); err == nil || f.Kind != Directory {
		return fmt.Errorf("%s is not a directory on both nodes; copy it first", dir)
	}
	in.wanted[dir] = f
	return in.prepareParent(filepath.Dir(dir))
}

// saveOld writes the old versions below a directory, each with its whole path.
func (in *installation) saveOld(dir string) error {
	for _, path := range slices.Sorted(maps.Keys(in.old)) {
		if err := makePrivate(filepath.Dir(dir + path)); err != nil {
			return err
		}
		if err := write(dir+path, in.old[path]); err != nil {
			return err
		}
	}
	return nil
}

// apply makes the changes. Links come after the files that they may lead to, and removals last.
func (in *installation) apply() error {
	paths := in.paths()
	for _, kind := range []Kind{Directory, File, Link, Absent} {
		for _, path := range paths {
			if in.wanted[path].Kind != kind || in.parentIsRemoved(path) {
				continue
			}
			if err := write(in.root+path, in.wanted[path]); err != nil {
				return err
			}
		}
	}
	return nil
}

// parentIsRemoved reports whether the copy removes or replaces the directory of path. Such a path must not be touched: if a link
// replaces the directory, the path then names another file.
func (in *installation) parentIsRemoved(path string) bool {
	parent, changes := in.wanted[filepath.Dir(path)]
	return changes && parent.Kind != Directory
}
