package datasearch

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/view/leftbehind"
	"systole/crm/view/readiness"
)

// This file keeps findings through restarts, reboots and failovers.

const recordFile = "left-behind.json"

// readRecord is empty if the file is missing or damaged; the next search then begins afresh.
func (s *Searcher) readRecord() (known leftbehind.Report) {
	text, _ := os.ReadFile(filepath.Join(s.Dir, recordFile))
	_ = json.Unmarshal(text, &known)
	return known
}

// Add records traces, and forgets nothing. It is for a plan, which may never be carried out.
func (s *Searcher) Add(traces []leftbehind.Trace) error {
	return s.Remember(Service{}, leftbehind.Report{Traces: traces})
}

// Remember replaces what this machine knows about a service.
func (s *Searcher) Remember(v Service, found leftbehind.Report) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.readRecord()
	before, _ := json.Marshal(known) // it has only texts
	local := slices.DeleteFunc(slices.Clone(found.Traces), func(t leftbehind.Trace) bool { return t.Node != s.Node })
	known.Traces = replaced(known.Traces, v.hasTrace, local)
	known.Twins = replaced(known.Twins, v.hasTwin, found.Twins)
	after, _ := json.Marshal(known)
	if bytes.Equal(before, after) {
		return nil
	}
	return renameio.WriteFile(filepath.Join(s.Dir, recordFile), after, 0o600)
}

// replaced keeps the order of what stays, so that an unchanged record is not written again.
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

// leftBehind returns those of some traces that the service still leaves behind.
func (v Service) leftBehind(traces []leftbehind.Trace, except []string) []leftbehind.Trace {
	open := leftbehind.Outside(traces, v.Listed, v.Except, except)
	return slices.DeleteFunc(open, func(t leftbehind.Trace) bool { return !v.hasTrace(t) })
}

// Record is what one machine tells the others.
type Record struct {
	// Names are those of its node and its host.
	Names []string `json:"names"`
	leftbehind.Report
}

// Recorded returns the findings whose files still exist, without a search.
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
