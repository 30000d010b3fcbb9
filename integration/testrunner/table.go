package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

func reportStored(out io.Writer, steps []step, all bool) error {
	src, err := readSources()
	if err != nil {
		return err
	}
	records := map[step]record{}
	for _, st := range steps {
		if records[st], err = readRecord(st); err != nil {
			return err
		}
	}
	if open := report(out, steps, records, src, all); open > 0 {
		return fmt.Errorf("%d of %d steps have not passed on today's code", open, len(steps))
	}
	return nil
}

// report prints a line for each step, and below it each run of the tests that need attention, or of all tests.
// It returns how many steps have not passed.
func report(out io.Writer, steps []step, records map[step]record, src *sources, all bool) (open int) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "\nstep or test\tverdict\ttime\tcommit\tnote")
	for _, st := range steps {
		if !reportStep(table, st, records[st].tally(st, src), all) {
			open++
		}
	}
	return open
}

func reportStep(table io.Writer, st step, tally map[testID]countedRuns, all bool) (green bool) {
	whole := tally[wholeStep]
	if len(whole.runs) == 0 {
		fmt.Fprintf(table, "%s: %s\tnot run\t\t\t\n", st.area, st.name)
		return false
	}
	var details strings.Builder
	sum, old, counts := passed, false, map[string]int{}
	for _, id := range slices.Sorted(maps.Keys(tally)) {
		s := tally[id]
		old = old || s.old
		if s.verdict() != skipped {
			sum = worse(sum, s.verdict())
		}
		if id != wholeStep {
			counts[label(s.verdict(), s.old)]++
		}
		anyListed := slices.ContainsFunc(s.runs, func(a attempt) bool { return a.Verdict.listed() })
		if all || anyListed || s.old && !whole.old {
			for i, a := range s.runs {
				fmt.Fprintf(&details, "  %s\t%s\t%v\t%s\trun %d: %s %s\n",
					id, label(a.Verdict, s.old), a.Took.Round(10*time.Millisecond), a.Commit, i+1, a.Log, a.Note)
			}
		}
	}
	var notes []string
	for _, text := range slices.Sorted(maps.Keys(counts)) {
		notes = append(notes, fmt.Sprint(counts[text], " ", text))
	}
	last := whole.runs[len(whole.runs)-1]
	fmt.Fprintf(table, "%s: %s\t%s\t%v\t%s\t%s\n%s", st.area, st.name, label(sum, old), last.Took.Round(time.Second), last.Commit, strings.Join(notes, ", "), &details)
	return (sum == passed || sum == flaky) && !old
}

func label(v verdict, old bool) string {
	if old {
		return string(v) + " (old)"
	}
	return string(v)
}
