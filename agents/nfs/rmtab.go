package nfs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/internal/mounts"
	"systole/agents/support/nofollow"
)

// This file backs up rmtab, rpc.mountd's list of NFS 3 mounts, which has lines CLIENT:PATH:COUNT. The lines for an
// exported directory are copied to a file in that directory, so that they move with it in a failover.

// backUpMounts copies the rmtab lines for an exported directory to the file backup, if they have changed.
func (p paths) backUpMounts(dir, backup string) error {
	lines, err := readLines(p.state("rmtab"))
	if err != nil {
		return err
	}
	current := mountsOf(lines, dir)
	if old, err := readLines(backup); err == nil && slices.Equal(old, current) {
		return nil
	}
	return writeLines(backup, current)
}

// restoreMounts adds the lines of a backup file to rmtab.
func (p paths) restoreMounts(backup string) error {
	kept, err := readLines(backup)
	if err != nil || len(kept) == 0 {
		return err
	}
	lines, err := readLines(p.state("rmtab"))
	if err != nil {
		return err
	}
	all := union(lines, kept)
	if len(all) == len(lines) {
		return nil
	}
	return writeLines(p.state("rmtab"), all)
}

// mountsOf returns the lines of mounts at or below a directory, sorted.
func mountsOf(lines []string, dir string) (of []string) {
	for _, l := range lines {
		start, end := strings.Index(l, ":/"), strings.LastIndexByte(l, ':')
		if start >= 0 && end > start && mounts.Under(filepath.Clean(l[start+1:end]), dir) {
			of = append(of, l)
		}
	}
	slices.Sort(of)
	return slices.Compact(of)
}

// union returns a, followed by the lines that only b has.
func union(a, b []string) []string {
	all := slices.Clone(a)
	for _, l := range b {
		if !slices.Contains(all, l) {
			all = append(all, l)
		}
	}
	return all
}

// readLines returns the non-empty lines of a file; none if it is missing, or is an unsafe link or no regular file.
func readLines(file string) (lines []string, err error) {
	text, err := nofollow.ReadFile(file)
	isPlanted := errors.Is(err, nofollow.ErrLink) || errors.Is(err, nofollow.ErrUnfit)
	if errors.Is(err, fs.ErrNotExist) || isPlanted { // a client must not keep the export from starting
		return nil, nil
	}
	for l := range strings.Lines(string(text)) {
		if l = strings.TrimSpace(l); l != "" {
			lines = append(lines, l)
		}
	}
	return lines, err
}

// writeLines replaces a file in one step.
func writeLines(file string, lines []string) error {
	text := strings.Join(lines, "\n")
	if text != "" {
		text += "\n"
	}
	return nofollow.Replace(file, []byte(text), 0o644)
}
