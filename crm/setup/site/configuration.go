package site

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// This file saves the servers' configuration in a backup, and compares it with this machine's after a restore.
// A restore does not put those files in place: they may be for another release of the distribution, or name the
// addresses of other machines.

// configurationPaths returns the files and directories of this machine that match [Site.Configuration].
func (s Site) configurationPaths() (paths []string) {
	for _, pattern := range s.Configuration {
		matches, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
		for _, match := range matches {
			if path, err := filepath.EvalSymlinks(match); err == nil { // a dangling link has nothing to save
				paths = append(paths, path)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// saveConfiguration copies the configuration into dir, in which each file has its full path.
func (s Site) saveConfiguration(ctx context.Context, dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for _, path := range s.configurationPaths() {
		copied := filepath.Join(dir, path)
		if exists(copied) { // it is in a directory that has been copied
			continue
		}
		if err := os.MkdirAll(filepath.Dir(copied), 0o700); err != nil {
			return err
		}
		// The backup's file system may be a share on which root cannot change owners.
		if err := run(exec.CommandContext(ctx, "cp", "-RP", "--preserve=timestamps", "--", path, copied)); err != nil {
			return err
		}
	}
	return nil
}

// keepConfiguration moves the backup's configuration beside the site, and names the files that differ from this machine's.
func (s Site) keepConfiguration() error {
	incoming, kept := s.path(incomingDir, configurationDir), s.path(configurationDir)
	if !exists(incoming) { // releases up to 1.4.0 did not save it
		return nil
	}
	if err := errors.Join(os.RemoveAll(kept), os.Rename(incoming, kept)); err != nil {
		return err
	}
	return s.compareConfiguration(kept, "\nThe backup's files are in "+kept+"; copy those that you need, and run crm cluster copy.")
}

// compareConfiguration names the files in which a saved configuration differs from this machine's.
// If there are any, it appends advice to that message.
func (s Site) compareConfiguration(saved, advice string) error {
	if !exists(saved) {
		return nil
	}
	var differences []string
	err := walkFiles(saved, func(copied string) {
		switch path := strings.TrimPrefix(copied, saved); {
		case !exists(path):
			differences = append(differences, path+" (only in the backup)")
		case !sameFile(path, copied):
			differences = append(differences, path)
		}
	})
	for _, root := range s.configurationPaths() {
		err = errors.Join(err, walkFiles(root, func(path string) {
			if !exists(filepath.Join(saved, path)) {
				differences = append(differences, path+" (only on this machine)")
			}
		}))
	}
	slices.Sort(differences)
	if differences != nil {
		s.Notify("The servers' configuration differs from the backup's in these files, which a restore does not change:\n    " +
			strings.Join(slices.Compact(differences), "\n    ") + advice)
	}
	return err
}

// walkFiles visits the regular files and symbolic links below root.
func walkFiles(root string, visit func(path string)) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && (entry.Type().IsRegular() || entry.Type() == fs.ModeSymlink) {
			visit(path)
		}
		return err
	})
}

// sameFile reports whether two links have the same target, or two files the same content.
func sameFile(a, b string) bool {
	targetA, _ := os.Readlink(a) // "" for a file
	targetB, _ := os.Readlink(b)
	if targetA != "" || targetB != "" {
		return targetA == targetB
	}
	textA, errA := os.ReadFile(a)
	textB, errB := os.ReadFile(b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}
