package datasearch

import (
	"slices"
	"time"

	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
)

// This file runs one search. For each local directory in which a service keeps data, it records one file as proof: a trace.

// maxTraces bounds the report of one service.
const maxTraces = 32

// target is a service that is being searched for, with the report so far.
type target struct {
	Service
	writers []leftbehind.Writer
	// declared has a trace for each StateDirectory= of the service's units.
	declared []leftbehind.Trace
	report   leftbehind.Report
}

// search returns a report for each target. The cheap sources come first, so they count even if the walk is cut short.
func (m *machine) search(targets []*target) (reports []leftbehind.Report) {
	for _, svc := range targets {
		m.addDeclared(svc)
		m.addKnown(svc)
		m.addOpen(svc)
		m.findHostNamed(svc)
	}
	complete := m.walk(targets, maxEntries)
	for _, svc := range targets {
		svc.report.Partial = !complete
		svc.report.Guesses = slices.DeleteFunc(svc.report.Guesses, func(t leftbehind.Trace) bool { return !svc.isUnreported(t.File) })
		reports = append(reports, svc.report)
	}
	return reports
}

// addDeclared adds the units' StateDirectory= directories, addKnown the earlier findings, and addOpen the open files.
func (m *machine) addDeclared(svc *target) {
	for _, t := range svc.declared {
		if m.isLocal(t.Dir) && svc.isUnreported(t.Dir) && !m.isUnmovable(svc, t.Dir) {
			svc.report.Traces = append(svc.report.Traces, t)
		}
	}
}

func (m *machine) addKnown(svc *target) {
	for _, w := range svc.writers {
		for _, t := range m.Known.Traces {
			if f, ok := m.localFile(t.File); ok && t.Unit == w.Name {
				m.addTrace(&svc.report.Traces, svc, w, f)
			}
		}
	}
}

func (m *machine) addOpen(svc *target) {
	for _, w := range svc.writers {
		for _, name := range w.OpenFiles {
			if f, ok := m.localFile(name); ok {
				m.judge(svc, f)
			}
		}
	}
}

func (m *machine) localFile(name string) (leftbehind.File, bool) {
	if !m.isLocal(name) {
		return leftbehind.File{}, false
	}
	f, exists := m.stat(name)
	return f, exists && f.Mode.IsRegular()
}

// judge adds a file to the traces or the guesses if one of the service's units may have written it.
func (m *machine) judge(svc *target, f leftbehind.File) {
	for _, w := range svc.writers {
		switch w.Wrote(f) {
		case leftbehind.Strong:
			m.addTrace(&svc.report.Traces, svc, w, f)
		case leftbehind.OnlyOwner:
			m.addTrace(&svc.report.Guesses, svc, w, f)
		}
	}
}

func (m *machine) addTrace(list *[]leftbehind.Trace, svc *target, w leftbehind.Writer, f leftbehind.File) {
	if !svc.isUnreported(f.Path) || !hasRoomFor(*list, f.Path) {
		return
	}
	t := leftbehind.Trace{Unit: w.Name, Node: m.Node, File: f.Path}
	t.Dir = w.DirOf(f, func(name string) leftbehind.Dir {
		dir, _ := m.stat(name)
		return leftbehind.Dir{Owner: dir.Owner, Mode: dir.Mode, Unmovable: m.isUnmovable(svc, name)}
	})
	*list = append(*list, t)
}

// isAlias reports whether f is a file of a listed directory, seen under another path such as the source of a bind mount. That no
// longer holds if shared storage is mounted over the listed directory and the service still changes f: f then stays behind.
func (m *machine) isAlias(svc *target, f leftbehind.File) bool {
	return slices.ContainsFunc(svc.Listed, func(dir string) bool {
		hasDiverged := readiness.Within(dir, m.sharedMounts...) && svc.changedInThisRun(f)
		return readiness.Within(f.Path, m.aliases[dir]...) && !hasDiverged
	})
}

func (svc *target) changedInThisRun(f leftbehind.File) bool {
	var started time.Time
	for _, w := range svc.writers {
		if w.Started.After(started) {
			started = w.Started
		}
	}
	return !started.IsZero() && f.Modified.After(started)
}

// isUnmovable reports whether dir contains a mount point, or a path that is listed or excepted, and so cannot move as a whole.
func (m *machine) isUnmovable(svc *target, dir string) bool {
	return leftbehind.Contains(dir, slices.Concat(svc.Listed, svc.Except, m.Except, m.disks, m.excluded))
}

// isUnreported reports whether a path could still be a new finding: it is not listed, excepted or covered by a trace.
func (svc *target) isUnreported(name string) bool {
	isAnswered := readiness.Within(name, svc.Listed...) || readiness.Covers(svc.Except, name)
	return !isAnswered && hasRoomFor(svc.report.Traces, name)
}

// hasRoomFor reports whether a trace for the file name may be added: list is not full, and no trace in it covers that file.
func hasRoomFor(list []leftbehind.Trace, name string) bool {
	return len(list) < maxTraces && !slices.ContainsFunc(list, func(t leftbehind.Trace) bool {
		return t.File == name || t.Dir != "" && readiness.Within(name, t.Dir)
	})
}
