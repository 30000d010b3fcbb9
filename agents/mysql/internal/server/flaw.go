package server

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"systole/agents/mysql/internal/disk"
	"systole/agents/nofollow"
)

// A replica that has had a filter lacks writes that its position says it has, and goes on lacking them when the filter is gone.
// So it is marked, by a file that lives and goes with its data. A node attribute repeats the mark for the other instances.

// The same mark stands for other flaws of the data, so that all releases respect it. Its text then begins with one of these.
const (
	FlawStray   = "stray: "
	FlawDiffers = "differs: "
)

// FlawFile exists while the data is marked.
func (s Server) FlawFile() string { return filepath.Join(s.DataDir, "systole-filtered") }

// Flaw is the filter that the data is marked with; "" if it has no mark.
func (s Server) Flaw() string {
	text, err := nofollow.ReadFile(s.FlawFile())
	if errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	return cmp.Or(string(text), "unknown")
}

// AddFlaw notes a filter, if there is one, so that a power cut keeps it. The first one stays.
func (s Server) AddFlaw(filter string) error {
	if filter == "" || s.Flaw() != "" {
		return nil
	}
	f, err := nofollow.OpenFile(s.FlawFile(), os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_SYNC, 0o644) // even a full disk has room for an empty one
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
