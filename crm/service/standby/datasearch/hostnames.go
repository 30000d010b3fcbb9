package datasearch

import (
	"io/fs"
	"path/filepath"
	"slices"

	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
	"systole/crm/view/lists"
)

// This file finds data that a service stores under the host name, in the directories that fail over.

// maxStoredEntries bounds the search in one listed directory. It covers the upper levels, where per-host directories are.
const maxStoredEntries = 4000

// findHostNamed reports the directories named after this host, such as rabbit@a, and their twins named after a peer (rabbit@b).
func (m *machine) findHostNamed(svc *target) {
	own := leftbehind.Spellings(m.hostname)
	peers := slices.DeleteFunc(leftbehind.Spellings(m.Peers...), func(name string) bool {
		return name == "" || slices.Contains(own, name)
	})
	except := slices.Concat(m.Except, svc.Except)
	visit := func(parent string, entries []fs.DirEntry) (further []string) {
		names := slices.DeleteFunc(subdirectories(entries), func(name string) bool {
			dir := filepath.Join(parent, name)
			return !leftbehind.MayHoldData("/"+name) || readiness.Covers(except, dir)
		})
		for _, name := range names {
			named, ok := leftbehind.NamedAfter(name, own)
			if !ok || named.IsOneOfSeries(names, peers) || len(svc.report.HostNamed) == maxTraces {
				further = append(further, name)
				continue
			}
			dir := filepath.Join(parent, name)
			svc.report.HostNamed = append(svc.report.HostNamed, dir)
			for _, peer := range lists.SortedSet(peers) {
				if slices.Contains(names, named.On(peer)) {
					m.addTwin(svc, dir, filepath.Join(parent, named.On(peer)))
				}
			}
		}
		return further
	}
	for _, top := range svc.Listed {
		m.descend(top, maxStoredEntries, visit)
	}
}

// addTwin reports own and other as twins if the service uses only own. A service that uses both, such as a monitoring server with
// a directory for each machine, is fine.
func (m *machine) addTwin(svc *target, own, other string) {
	twin := leftbehind.Twin{min(own, other), max(own, other)}
	if !m.usesDir(svc, other) && (m.usesDir(svc, own) || slices.Contains(m.Known.Twins, twin)) {
		svc.report.Twins = append(svc.report.Twins, twin)
	}
}

// usesDir reports whether a service has a file open in dir, or anything there has changed since it started.
func (m *machine) usesDir(svc *target, dir string) bool {
	const maxSampled = 1000
	paths := append(m.pathsIn(dir, maxSampled), dir)
	return slices.ContainsFunc(svc.writers, func(w leftbehind.Writer) bool {
		return leftbehind.Contains(dir, w.OpenFiles) || slices.ContainsFunc(paths, func(name string) bool {
			f, _ := m.stat(name)
			return w.AfterStart(f.Modified)
		})
	})
}
