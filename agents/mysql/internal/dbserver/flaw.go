package dbserver

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"systole/agents/mysql/internal/disk"
	"systole/agents/support/nofollow"
)

// This file keeps the flaw mark: a file in the data directory which records that a replica's data cannot be trusted.
// For example, a replica that once had a replication filter lacks writes that its position includes, even after the
// filter is removed. A node attribute repeats the mark for the other instances.

// The mark's text is the filter, or begins with one of these prefixes. All flaws share one file, so that older releases
// respect them.
const (
	FlawStray   = "stray: "   // a transaction was run on the replica itself
	FlawDiffers = "differs: " // a comparison found tables that differ from the primary's
)

// FlawFile returns the path of the mark.
func (s Server) FlawFile() string { return filepath.Join(s.DataDir, "systole-filtered") }

// Flaw returns the text of the mark, "unknown" if that is empty or unreadable, and "" if there is no mark.
func (s Server) Flaw() string {
	text, err := nofollow.ReadFile(s.FlawFile())
	if errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return cmp.Or(string(text), "unknown")
}

// AddFlaw durably marks the data with a filter. It does nothing if filter is "" or there is a mark already.
func (s Server) AddFlaw(filter string) error {
	if filter == "" || s.Flaw() != "" {
		return nil
	}
	f, err := nofollow.OpenFile(s.FlawFile(), os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_SYNC, 0o644) // even a full disk has room for an empty file
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(filter)
	return errors.Join(err, disk.Sync(s.DataDir))
}

// SetFlaw replaces the mark; "" removes it.
func (s Server) SetFlaw(text string) error {
	switch {
	case s.Flaw() == "":
		return s.AddFlaw(text)
	case text == "":
		return disk.RemoveIfThere(s.FlawFile())
	}
	return nofollow.Replace(s.FlawFile(), []byte(text), 0o644)
}
