package samefiles

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"systole/crm/readiness"
)

// This file makes a copy create the directories for the logs that its files name. A server does not start without them.

// prepareLogDirs plans to create those directories that only the source has, without their contents. Health reports any that it cannot create.
func (in *installation) prepareLogDirs() {
	for _, path := range in.paths() {
		if !readiness.Within(path, "/etc") { // a page is no configuration
			continue
		}
		for _, dir := range logDirsIn(in.wanted[path].Contents) {
			if _, err := os.Lstat(in.root + dir); in.checkPath(dir) != nil || !errors.Is(err, fs.ErrNotExist) {
				continue
			}
			with := *in
			with.wanted = maps.Clone(in.wanted)
			if with.prepareParent(dir) == nil && with.checkOwners() == nil {
				in.wanted = with.wanted
			}
		}
	}
}

// logDirsIn returns the directories of the logs in a configuration file.
func logDirsIn(text []byte) (dirs []string) {
	for _, word := range Words(text) {
		isLog := readiness.Within(word, "/var/log") || strings.HasSuffix(word, ".log") || strings.HasSuffix(word, "_log")
		if isLog && filepath.IsAbs(word) {
			dirs = append(dirs, filepath.Dir(word))
		}
	}
	return dirs
}
