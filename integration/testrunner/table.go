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

// report prints the output of what went wrong, and then a table: a line for each step, and below it the tests that need attention.
func report(out io.Writer, steps []step, resultsByStep map[step]results) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer table.Flush() // so the table comes last
	fmt.Fprintln(table, "step or test\tverdict\ttime\tnote")
	for _, st := range steps {
		all, hasRun := resultsByStep[st]
		if !hasRun {
			fmt.Fprintf(table, "%s: %s\tnot run\t\t\n", st.area, st.name)
			continue
		}
		fmt.Fprintf(table, "%s: %s\t%s\t%v\t%s\n", st.area, st.name, all.worst(), all[wholeStep].Took.Round(time.Second), all.counts())
		for _, id := range slices.Sorted(maps.Keys(all)) {
			a := all[id]
			if a.Verdict.listed() {
				fmt.Fprintf(table, "  %s\t%s\t%v\t%s\n", id, a.Verdict, a.Took.Round(10*time.Millisecond), a.Note)
			}
			if a.Excerpt != "" {
				fmt.Fprintf(out, "\n== %s: %s: %s\n%s", st.name, id, a.Verdict, a.Excerpt)
			}
		}
	}
	fmt.Fprintln(out)
}

// counts returns a text such as "12 passed, 1 failed".
func (r results) counts() string {
	tests := map[verdict]int{}
	for id, a := range r {
		if id != wholeStep {
			tests[a.Verdict]++
		}
	}
	var parts []string
	for _, v := range verdicts {
		if tests[v] > 0 {
			parts = append(parts, fmt.Sprint(tests[v], " ", v))
		}
	}
	return strings.Join(parts, ", ")
}
