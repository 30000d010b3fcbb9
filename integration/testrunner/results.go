package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/google/renameio/v2"
)

// This file stores the runs of each test, and says what they amount to.

// record has the runs of a step and its tests, oldest first.
type record map[testID][]attempt

func (r record) code(st step, id testID, src *sources) string {
	if id != wholeStep {
		return src.ofTest(id)
	}
	return src.ofStep(st, slices.DeleteFunc(slices.Collect(maps.Keys(r)), func(id testID) bool { return id == wholeStep }))
}

// add stores the verdicts of one run. After a whole step, it forgets the tests that the step no longer has.
func (r record) add(st step, run results, src *sources) {
	if run[wholeStep].Verdict == passed {
		for id, s := range r.tally(st, src) {
			if _, ran := run[id]; !ran && (s.old || !s.verdict().red()) {
				delete(r, id)
			}
		}
	}
	for id, a := range run {
		a.Excerpt = "" // the log has it
		r[id] = append(r[id], a)
	}
	for id := range run { // only now, because a step's fingerprint depends on its tests
		r[id][len(r[id])-1].Code = r.code(st, id, src)
	}
}

// countedRuns are the runs of a test that count: those on today's code, or else the old ones on the code that it last ran on.
type countedRuns struct {
	runs []attempt
	old  bool
}

func (r record) tally(st step, src *sources) map[testID]countedRuns {
	all := map[testID]countedRuns{}
	for id, runs := range r {
		on := func(code string) []attempt {
			return slices.DeleteFunc(slices.Clone(runs), func(a attempt) bool { return a.Code != code })
		}
		if all[id] = (countedRuns{runs: on(r.code(st, id, src))}); len(all[id].runs) == 0 {
			all[id] = countedRuns{runs: on(runs[len(runs)-1].Code), old: true}
		}
	}
	return all
}

func (s countedRuns) count(v verdict) (n int) {
	for _, a := range s.runs {
		if a.Verdict == v {
			n++
		}
	}
	return n
}

// final says that no further run on this code can make the test pass.
func (s countedRuns) final() bool {
	failedTwice := func(a attempt) bool { return a.Repeated && a.Verdict == failed }
	return s.count(unsafe) > 0 || s.count(failed) > 1 || slices.ContainsFunc(s.runs, failedTwice)
}

func (s countedRuns) verdict() verdict {
	if len(s.runs) == 0 {
		return incomplete
	}
	switch last := s.runs[len(s.runs)-1].Verdict; {
	case s.count(unsafe) > 0:
		return unsafe
	case s.final(), s.count(failed) > 0 && last != passed:
		return failed
	case s.count(failed) > 0:
		return flaky
	default:
		return last
	}
}

func (s countedRuns) due() bool { return s.old || s.verdict() == incomplete }

func (s countedRuns) repeatable() bool { return s.verdict() == failed && !s.final() }

// resultsDir has files of their own for each step, so that several runs can share the work.
const resultsDir = "build/verify"

func (st step) file(suffix string) string { return filepath.Join(resultsDir, st.name+"."+suffix) }

var errClaimed = errors.New("another run is at this step")

// claim keeps other runs from a step until the file is closed.
func claim(st step) (*os.File, error) {
	if err := os.MkdirAll(resultsDir, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.Create(st.file("lock"))
	if err != nil {
		return nil, err
	}
	if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return nil, errors.Join(errClaimed, lock.Close())
	}
	return lock, nil
}

func readRecord(st step) (record, error) {
	r := record{}
	text, err := os.ReadFile(st.file("json"))
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

func (r record) write(st step) error {
	text, err := json.MarshalIndent(r, "", "\t")
	if err != nil {
		return err
	}
	return renameio.WriteFile(st.file("json"), text, 0o644)
}
