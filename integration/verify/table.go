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

// report prints a line for each step, and below it each run of the tests that need attention, or of all tests.
func report(out io.Writer, steps []step, all bool) error {
	src, err := readSources()
	if err != nil {
		return err
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nstep or test\tverdict\ttime\tcommit\tnote")
	open := 0
	for _, st := range steps {
		rec, err := readRecord(st)
		if err != nil {
			return err
		}
		if !reportStep(table, st, rec.standings(st, src), all) {
			open++
		}
	}
	if err := table.Flush(); err != nil || open == 0 {
		return err
	}
	return fmt.Errorf("%d of %d steps have not passed on today's code", open, len(steps))
}

func reportStep(table io.Writer, st step, standings map[testID]standing, all bool) (green bool) {
	whole := standings[wholeStep]
	if len(whole.runs) == 0 {
		fmt.Fprintf(table, "%s: %s\tnot run\t\t\t\n", st.area, st.name)
		return false
	}
	var details strings.Builder
	sum, old, counts := passed, false, map[string]int{}
	for _, id := range slices.Sorted(maps.Keys(standings)) {
		s := standings[id]
		old = old || s.old
		if s.verdict() != skipped {
			sum = worse(sum, s.verdict())
		}
		if id != wholeStep {
			counts[label(s.verdict(), s.old)]++
		}
		troubled := slices.ContainsFunc(s.runs, func(a attempt) bool { return a.Verdict.red() || a.Verdict == incomplete })
		if all || troubled || s.old && !whole.old {
			for i, a := range s.runs {
				fmt.Fprintf(&details, "  %s\t%s\t%v\t%s\trun %d: %s\n", id, label(a.Verdict, s.old), a.Took.Round(10*time.Millisecond), a.Commit, i+1, a.Log)
			}
		}
	}
	var notes []string
	for _, text := range slices.Sorted(maps.Keys(counts)) {
		notes = append(notes, fmt.Sprint(counts[text], " ", text))
	}
	last := whole.runs[len(whole.runs)-1]
	fmt.Fprintf(table, "%s: %s\t%s\t%v\t%s\t%s\n%s", st.area, st.name, label(sum, old), last.Took.Round(time.Second), last.Commit, strings.Join(notes, ", "), &details)
	return sum == passed && !old
}

func label(v verdict, old bool) string {
	if old {
		return string(v) + " (old)"
	}
	return string(v)
}
