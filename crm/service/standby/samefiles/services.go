package samefiles

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// This file keeps "crm cluster copy" from breaking services: it validates them before and after, and undoes a harmful copy.

// Services gives access to the resources of this node; standby.Checker implements it.
type Services interface {
	// Files returns the patterns that the units of some resources name.
	Files(ctx context.Context, resources []string) ([]string, error)
	// DocumentRoots returns the directories with the pages of the web servers among some resources.
	DocumentRoots(ctx context.Context, resources []string) ([]string, error)
	// Upgrading describes how the package versions of two nodes differ; "" if no difference is known.
	Upgrading(ctx context.Context, from, to string) string
	// Try validates the resources that read the given paths. Call it before changing those files.
	Try(ctx context.Context, paths []string) (Trial, error)
}

// Trial tests the resources that read some files, across one change of those files.
type Trial interface {
	// Adopt validates with the new files and reloads running resources. It returns notes for the user, or an error if one broke.
	Adopt(context.Context) (notes []string, err error)
	// Revert reloads the resources that Adopt has reloaded. Call it after restoring the old files.
	Revert(context.Context) error
}

// Outcome is the result of a copy.
type Outcome struct {
	// Kept is the target's directory with the old versions; "" if there were none.
	Kept  string
	Notes []string
}

func (in *installation) paths() []string { return slices.Sorted(maps.Keys(in.wanted)) }

// undo restores the old versions after a change has broken something, and returns the error for the user.
func (in *installation) undo(ctx context.Context, trial Trial, broken error, kept string) error {
	reverse := installation{tree: in.tree, wanted: maps.Clone(in.old)}
	for path := range in.wanted {
		reverse.wanted[path] = in.old[path] // the zero file, for a path that the copy has created, removes it
	}
	if err := reverse.apply(); err != nil {
		return fmt.Errorf("%v, and the copy cannot be undone: %v; the old versions are in %s", broken, err, kept)
	}
	if err := trial.Revert(ctx); err != nil {
		return fmt.Errorf("the copy was undone, because %v; but %v", broken, err)
	}
	return fmt.Errorf("the copy was undone, because %v; fix that, or list files that must differ after \"except\" in same-files", broken)
}
