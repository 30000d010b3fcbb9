package systemd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// This file has the table of "make bench-host", and its aim.

// aimFactor is how many times its figure on an empty host a row may have on a large one, before its allowance.
const aimFactor = 1.5

// unit is the format of a figure.
type unit string

const (
	seconds   unit = "%.2f s"
	percent   unit = "%.1f %%"
	perSecond unit = "%.0f/s"
)

type row struct {
	name      string
	unit      unit
	allowance float64
}

type hostKind string

const (
	emptyHost hostKind = "empty"
	largeHost hostKind = "large"
)

type reading struct {
	value   float64
	verdict string // of a check that has not said OK
}

func (r reading) String() string { return r.in("%.2f") }

func (r reading) in(u unit) string {
	figure := fmt.Sprintf(string(u), r.value)
	if r.verdict != "" {
		return figure + " (" + r.verdict + ")"
	}
	return figure
}

// median takes the larger of two middle values. It has a verdict if any reading has one.
func median(readings []reading) reading {
	sorted := slices.Clone(readings)
	slices.SortFunc(sorted, func(a, b reading) int { return cmp.Compare(a.value, b.value) })
	middle := sorted[len(sorted)/2]
	for _, r := range sorted {
		middle.verdict = cmp.Or(middle.verdict, r.verdict)
	}
	return middle
}

// systoleColumn is the column of all entrants with Systole. The others have their own name.
const systoleColumn = "Systole"

type cell struct {
	row, column string
	host        hostKind
}

type results map[cell]reading

func (rs results) table(chosen []experiment) string {
	var table strings.Builder
	table.WriteString("| | Systole, empty | Systole, large | aim |")
	peers := []string{keepalivedEntrant, tunedEntrant}
	for _, peer := range peers {
		fmt.Fprintf(&table, " %[1]s, empty | %[1]s, large |", peer)
	}
	table.WriteString("\n" + strings.Repeat("|---", 4+2*len(peers)) + "|\n")
	for _, x := range chosen {
		for _, r := range x.rows {
			cells := []string{r.name, rs.figures(r, systoleColumn), rs.aim(r)}
			for _, peer := range peers {
				if slices.Contains(x.entrants, peer) {
					cells = append(cells, rs.figures(r, peer))
				} else {
					cells = append(cells, "– | –")
				}
			}
			fmt.Fprintf(&table, "| %s |\n", strings.Join(cells, " | "))
		}
	}
	return table.String()
}

// figures returns the two cells of a contestant.
func (rs results) figures(r row, column string) string {
	cells := []string{"not measured", "not measured"}
	for i, host := range []hostKind{emptyHost, largeHost} {
		if found, ok := rs[cell{r.name, column, host}]; ok {
			cells[i] = found.in(r.unit)
		}
	}
	return strings.Join(cells, " | ")
}

func (rs results) aim(r row) string {
	empty := rs[cell{r.name, systoleColumn, emptyHost}]
	large, measured := rs[cell{r.name, systoleColumn, largeHost}]
	switch {
	case !measured:
		return "–"
	case large.value > aimFactor*empty.value+r.allowance, large.verdict != "" && large.verdict != empty.verdict:
		return "**missed**"
	}
	return "met"
}

func TestAimOfLargeHost(t *testing.T) {
	for _, c := range []struct {
		name      string
		allowance float64
		large     []reading
		want      string
	}{
		{"at the limit", 0, []reading{{value: 3}}, "met"},
		{"above it", 0, []reading{{value: 3.1}}, "**missed**"},
		{"a move at its limit", 1, []reading{{value: 4}}, "met"},
		{"a move above it", 1, []reading{{value: 4.1}}, "**missed**"},
		{"one slow trial", 0, []reading{{value: 2}, {value: 9}, {value: 3}}, "met"},
		{"two slow trials", 0, []reading{{value: 9}, {value: 2}, {value: 4}}, "**missed**"},
		{"a check that gives up once", 0, []reading{{1, "UNKNOWN"}, {value: 2}, {value: 2}}, "**missed**"},
	} {
		rs := results{
			{c.name, systoleColumn, emptyHost}: {value: 2},
			{c.name, systoleColumn, largeHost}: median(c.large),
		}
		if got := rs.aim(row{c.name, seconds, c.allowance}); got != c.want {
			t.Errorf("%s: %v against 2 s is %s, want %s", c.name, c.large, got, c.want)
		}
	}
}
