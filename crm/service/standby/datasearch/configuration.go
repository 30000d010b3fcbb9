package datasearch

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
	"systole/crm/service/standby/samefiles"
	"systole/crm/view/lists"
	"systole/resources/servers"
)

// This file reads the scripts and configuration files of a unit, to find the paths at which the unit may keep data.

// readConfiguration adds to mentions the paths and accounts that occur in files, in the service's listed directories below /etc,
// and in /etc/NAME and /etc/NAME.conf for each of names. Unlike package usage, it also reads scripts and unused copies.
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
		real, allowed := samefiles.ResolveOutside(tree, foreign)
		if !allowed {
			continue
		}
		scope := samefiles.Scope{Patterns: []string{m.root + real}, MountPoints: foreign}
		for _, text := range samefiles.ReadConfiguration(context.Background(), scope) {
			if leftbehind.MayBeData(strings.TrimPrefix(text.Path, m.root)) && !samefiles.IsBinary(text.Contents) {
				mentions.Add(samefiles.Words(text.Contents))
			}
		}
	}
	for _, file := range lists.SortedSet(files) {
		if real, allowed := samefiles.ResolveOutside(file, foreign); allowed && leftbehind.MayBeData(real) {
			mentions.Add(samefiles.Words(samefiles.ReadText(m.root + real)))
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

func (m *machine) hasPAMFile(unit string) bool {
	return slices.ContainsFunc(leftbehind.PathsNamedAfter(unit, "/etc/pam.d", "/usr/lib/pam.d"), m.exists)
}

// declaredState returns the StateDirectory= paths of all units. It parses the unit files, as systemd unloads stopped units.
func (m *machine) declaredState() []string {
	const maxUnitFiles = 5000
	var dirs []string
	for _, parent := range []string{"/etc/systemd/system", "/usr/local/lib/systemd/system", "/usr/lib/systemd/system"} {
		for _, e := range m.list(parent, maxUnitFiles) {
			if filepath.Ext(e.Name()) == ".service" {
				dirs = append(dirs, stateDirsInUnitFile(string(samefiles.ReadText(m.root+filepath.Join(parent, e.Name()))))...)
			}
		}
	}
	return m.dataPaths(dirs)
}

func stateDirsInUnitFile(unitFile string) (dirs []string) {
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
