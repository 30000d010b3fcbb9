package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file runs "make bench-year" and prints its table. docs/performance.md describes the method.

const (
	// unattended is how long a pair has to serve again after an event, before an administrator steps in.
	// It covers the timeouts of the database's monitor and stop.
	unattended = 4 * time.Minute
	// aftermath is how long a pair is watched after an event at least. Every monitor of the service runs in that time.
	aftermath = 12 * time.Second
)

// cost is what one event has cost one pair. Only needless restarts and fencings count.
type cost struct {
	outage             time.Duration
	restarts, fencings int
	rescued            bool // the outage lasted until an administrator stepped in
}

func (c cost) String() string {
	text := fmt.Sprintf("%.1f / %d / %d", c.outage.Seconds(), c.restarts, c.fencings)
	if c.rescued {
		return "over " + text
	}
	return text
}

func benchmarking() bool { return os.Getenv("SYSTOLE_YEAR") != "" }

// TestYear plays each event on all pairs at the same time, so that they see the same load.
func TestYear(t *testing.T) {
	if !benchmarking() {
		t.Skip("a benchmark: make bench-year")
	}
	chosen := choose(t, "EVENTS", events, func(e event) string { return e.name })
	pairs := newPairs(t, choose(t, "PAIRS", contestants, func(c contestant) string { return c.name }))
	for _, p := range pairs {
		defer p.saveJournals(t)
	}
	together(t, "setup", pairs, func(t *testing.T, p *pair) { p.setUp(t) })

	header := "| event |"
	for _, p := range pairs {
		header += " " + p.name + " |"
	}
	table := []string{header, strings.Repeat("|---", len(pairs)+1) + "|"}
	for _, e := range chosen {
		table = append(table, playRow(t, e, pairs))
	}
	fmt.Printf("\nseconds of failed requests / needless restarts / needless fencings\n\n%s\n\n", strings.Join(table, "\n"))
}

// choose returns the items whose names match the regular expression in a variable of the Makefile.
func choose[T any](t *testing.T, variable string, all []T, name func(T) string) []T {
	pattern, err := regexp.Compile(os.Getenv("SYSTOLE_YEAR_" + variable))
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	var chosen []T
	var names []string
	for _, item := range all {
		names = append(names, name(item))
		if pattern.MatchString(name(item)) {
			chosen = append(chosen, item)
		}
	}
	if len(chosen) == 0 {
		t.Fatalf("%s=%s matches none of %q", variable, pattern, names)
	}
	return chosen
}

// together runs a subtest for each pair. A pair whose subtest fails is in an unknown state, and takes no further part.
func together(t *testing.T, name string, pairs []*pair, do func(*testing.T, *pair)) {
	var all sync.WaitGroup
	for _, p := range pairs {
		if !p.retired {
			all.Go(func() { p.retired = !t.Run(name+"/"+p.name, func(t *testing.T) { do(t, p) }) })
		}
	}
	all.Wait()
}

func playRow(t *testing.T, e event, pairs []*pair) string {
	together(t, "cleanup", pairs, func(t *testing.T, p *pair) { p.forgetFailures(t) })
	began := time.Now()
	cells := slices.Repeat([]string{"not measured"}, len(pairs))
	together(t, e.name, pairs, func(t *testing.T, p *pair) { cells[slices.Index(pairs, p)] = p.measure(t, e).String() })
	row := "| " + e.name + " | " + strings.Join(cells, " | ") + " |"
	load, err := os.ReadFile("/proc/loadavg")
	must(t, err)
	fmt.Printf("%s, load %s: %s\n", began.Format(time.TimeOnly), strings.Fields(string(load))[0], row)
	return row
}

// measure plays an event, and counts until the pair could take the next one.
func (p *pair) measure(t *testing.T, e event) cost {
	p.findActive(t)
	starts := p.service.starts(t, p)
	fencings := p.fencings()
	began := time.Now()

	e.play(t, p)
	watched := time.After(aftermath)
	rescued := !p.visitors.awaitSteady(unattended)
	if e.repair != nil {
		e.repair(t, p)
	}
	if rescued {
		p.rescue(t)
	}
	<-watched
	p.awaitWhole(t)

	outage := p.visitors.outage(began)
	if e.interrupts && outage == 0 {
		t.Fatal("the event has not taken effect: no request has failed")
	}
	starts = p.service.starts(t, p) - starts
	fencings = p.fencings() - fencings
	return cost{outage: outage, rescued: rescued, restarts: max(0, starts-e.starts[p.service]), fencings: max(0, fencings-e.fencings)}
}

func (p *pair) saveJournals(t *testing.T) {
	dir := filepath.Join(os.Getenv("SYSTOLE_LAB_DIR"), "TestYear")
	must(t, os.MkdirAll(dir, 0o755))
	for _, m := range p.machines {
		must(t, os.WriteFile(filepath.Join(dir, m.name+".journal"), m.journal(), 0o644))
	}
}
