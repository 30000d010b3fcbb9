package datasearch

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"systole/crm/service/samefiles"
	"systole/crm/view/leftbehind"
	"systole/crm/view/lists"
	"systole/crm/view/readiness"
	"systole/resources/servers"
)

// This file reads a unit's scripts and configuration, also on the service's own storage.

const (
	maxConfigEntries = 1000      // in one directory tree
	largestConfig    = 256 << 10 // bytes
)

// readConfiguration reads some files, the service's directories in /etc, and what has one of some names there.
func (m *machine) readConfiguration(mentions *leftbehind.Mentions, v Service, files, names []string) {
	trees := slices.DeleteFunc(slices.Clone(v.Listed), func(dir string) bool { return !readiness.Within(dir, "/etc") })
	for _, name := range names {
		server, _ := servers.Lookup(name)
		for _, pattern := range append(leftbehind.PathsNamedAfter(name, "/etc"), server.Config...) {
			matches, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
			trees = append(trees, matches...)
			files = append(files, pattern, pattern+".conf")
		}
	}
	foreign := slices.DeleteFunc(slices.Clone(m.excluded), func(dir string) bool { return slices.Contains(v.Listed, dir) })
	for _, tree := range lists.SortedSet(trees) {
		files = append(files, tree)
		if real, allowed := samefiles.ResolveOutside(tree, foreign); allowed {
			files = append(files, m.pathsIn(real)...)
		}
	}
	for _, file := range lists.SortedSet(files) {
		if real, allowed := samefiles.ResolveOutside(file, foreign); allowed && leftbehind.MayBeData(real) {
			mentions.Add(samefiles.Words(m.text(real)))
		}
	}
}

// configDirs returns the local directories in /etc that have one of some names.
func (m *machine) configDirs(names []string) (dirs []string) {
	for _, name := range names {
		for _, dir := range leftbehind.PathsNamedAfter(name, "/etc") {
			if !m.isLocal(dir) {
				continue
			}
			if f, _ := m.stat(dir); f.Mode.IsDir() {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// hasPAMFile says whether PAM has a service with the name of a unit.
func (m *machine) hasPAMFile(unit string) bool {
	return slices.ContainsFunc(leftbehind.PathsNamedAfter(unit, "/etc/pam.d", "/usr/lib/pam.d"), func(file string) bool {
		_, exists := m.stat(file)
		return exists
	})
}

// declaredState returns the state directories in the unit files. systemd itself forgets a unit that has stopped.
func (m *machine) declaredState() []string {
	const mostFiles = 5000
	var dirs []string
	for _, parent := range []string{"/etc/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system"} {
		for _, e := range m.list(parent, mostFiles) {
			if filepath.Ext(e.Name()) == ".service" {
				dirs = append(dirs, stateIn(string(m.text(filepath.Join(parent, e.Name()))))...)
			}
		}
	}
	return m.places(dirs)
}

func stateIn(unitFile string) (dirs []string) {
	for line := range strings.Lines(unitFile) {
		key, names, _ := strings.Cut(line, "=")
		if strings.TrimSpace(key) != "StateDirectory" {
			continue
		}
		for name := range strings.FieldsSeq(names) {
			dirs = append(dirs, filepath.Join("/var/lib", name))
		}
	}
	return dirs
}

func (m *machine) pathsIn(tree string) (paths []string) {
	m.descend(tree, maxConfigEntries, func(dir string, entries []fs.DirEntry) []string {
		for _, e := range entries {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
		return subdirectories(entries)
	})
	return paths
}

// text returns the contents of a small text file, and nil for anything else.
func (m *machine) text(name string) []byte {
	if f, exists := m.stat(name); !exists || !f.Mode.IsRegular() || f.Size > largestConfig {
		return nil
	}
	f, err := os.OpenFile(m.root+name, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	contents, _ := io.ReadAll(io.LimitReader(f, largestConfig)) // a part is better than nothing
	if bytes.IndexByte(contents, 0) >= 0 {
		return nil
	}
	return contents
}
