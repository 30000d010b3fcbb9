package datasearch

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
)

// This file stores the findings on disk, so that they outlast restarts, reboots and failovers.

const recordFile = "left-behind.json"

// readRecord returns the stored findings; none if the file is missing or damaged.
func (s *Searcher) readRecord() (known leftbehind.Report) {
	text, _ := os.ReadFile(filepath.Join(s.Dir, recordFile))
	_ = json.Unmarshal(text, &known)
	return known
}

// Add stores traces without removing any. It is used when a template only shows its plan, which may never be applied.
func (s *Searcher) Add(traces []leftbehind.Trace) error {
	return s.Store(Service{}, leftbehind.Report{Traces: traces})
}

// Store replaces the stored findings about a service.
func (s *Searcher) Store(v Service, found leftbehind.Report) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.readRecord()
	before, _ := json.Marshal(known) // cannot fail for strings
	local := slices.DeleteFunc(slices.Clone(found.Traces), func(t leftbehind.Trace) bool { return t.Node != s.Node })
	known.Traces = replaced(known.Traces, v.hasTrace, local)
	known.Twins = replaced(known.Twins, v.hasTwin, found.Twins)
	after, _ := json.Marshal(known)
	if bytes.Equal(before, after) {
		return nil
	}
	return renameio.WriteFile(filepath.Join(s.Dir, recordFile), after, 0o600)
}

// replaced returns all with the elements that match concerned replaced by current. It keeps the order, to avoid needless writes.
func replaced[T comparable](all []T, concerned func(T) bool, current []T) []T {
	all = slices.DeleteFunc(all, func(old T) bool { return concerned(old) && !slices.Contains(current, old) })
	for _, one := range current {
		if !slices.Contains(all, one) {
			all = append(all, one)
		}
	}
	return all
}

func (v Service) hasTrace(t leftbehind.Trace) bool { return slices.Contains(v.Units, t.Unit) }

func (v Service) hasTwin(t leftbehind.Twin) bool { return readiness.Within(t[0], v.Listed...) }

// leftBehind returns the traces of the service's units that are neither in a listed directory nor excepted.
func (v Service) leftBehind(traces []leftbehind.Trace, except []string) []leftbehind.Trace {
	open := leftbehind.Outside(traces, v.Listed, v.Except, except)
	return slices.DeleteFunc(open, func(t leftbehind.Trace) bool { return !v.hasTrace(t) })
}

// Record is what one machine has stored, as it sends it to the others.
type Record struct {
	// Names are the machine's node name and host name.
	Names []string `json:"names"`
	leftbehind.Report
}

// Recorded returns the stored findings whose files still exist. It does not search.
func (s *Searcher) Recorded() Record {
	host, _ := os.Hostname() // the node's name is usually the same
	m := Record{Names: []string{s.Node, host}, Report: s.readRecord()}
	if m.Traces == nil {
		return m
	}
	local := leftbehind.Outside(m.Traces, readiness.Read(s.CIB().Root(), time.Now()).MountPoints())
	m.Traces = slices.DeleteFunc(local, func(t leftbehind.Trace) bool {
		_, err := os.Lstat(t.File)
		return err != nil
	})
	return m
}
