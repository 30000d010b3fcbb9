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

	"systole/integration/namespaces/webload"
)

// This file runs "make bench-year" and prints its tables. docs/performance.md has a selection of the figures.

const (
	// unattended is how long a pair has to serve again after an event, before an administrator steps in.
	// It covers the timeouts of the database's monitor and stop.
	unattended = 4 * time.Minute
	// unattendedAlone is the same for a machine without a cluster. What systemd repairs, it has repaired by then.
	unattendedAlone = 30 * time.Second
	// warmUp is how long a crowd visits before its event, so that requests are under way and connections are idle.
	warmUp = 4 * time.Second
	// aftermath is how long a pair is watched after an event at least. Every monitor of the service runs in that time.
	aftermath = 12 * time.Second
)

// cost is what one event has cost one pair. Only needless restarts and fencings count.
type cost struct {
	outage             time.Duration
	restarts, fencings int
	rescued            bool // the outage lasted until an administrator stepped in
	seen               webload.Tally
}

func (c cost) String() string {
	text := fmt.Sprintf("%.1f / %d / %d", c.outage.Seconds(), c.restarts, c.fencings)
	if c.rescued {
		text = "over " + text
	}
	if c.seen.Requests > 0 {
		text += fmt.Sprintf("; %d of %d failed, slowest %.1f s", len(c.seen.Failures), c.seen.Requests, c.seen.Slowest.Seconds())
	}
	return text
}

func benchmarking() bool { return os.Getenv("SYSTOLE_BENCH") != "" }

// league is one table. root is the variable that has the Debian of its machines.
type league struct {
	name, root  string
	contestants []contestant
	events      []event
}

func TestYear(t *testing.T) {
	if os.Getenv("SYSTOLE_BENCH") == "" {
		t.Skip("a benchmark: make bench-year")
	}
	played := false
	for _, l := range []league{{"sites", "SYSTOLE_SITE_ROOT", sites, siteEvents}, {"servers", "SYSTOLE_ROOT", contestants, events}} {
		l.events = choose(t, "EVENTS", l.events, func(e event) string { return e.name })
		l.contestants = choose(t, "PAIRS", l.contestants, func(c contestant) string { return c.name })
		if len(l.events) > 0 && len(l.contestants) > 0 {
			played = true
			t.Run(l.name, l.play)
		}
	}
	if !played {
		t.Fatal("EVENTS and PAIRS match no row and column of the same table")
	}
}

// play plays each event on all pairs at the same time, so that they see the same load.
func (l league) play(t *testing.T) {
	pairs := newPairs(t, l.contestants, os.Getenv(l.root))
	for _, p := range pairs {
		defer p.saveJournals(t)
	}
	together(t, "setup", pairs, func(t *testing.T, p *pair) { p.setUp(t) })

	header := "| event |"
	for _, p := range pairs {
		header += " " + p.name + " |"
	}
	table := []string{header, strings.Repeat("|---", len(pairs)+1) + "|"}
	for _, e := range l.events {
		table = append(table, playRow(t, e, pairs))
	}
	fmt.Printf("\nseconds of failed requests / needless restarts / needless fencings\n\n%s\n\n", strings.Join(table, "\n"))
}

// choose returns the items whose names match the regular expression in a variable of the Makefile.
func choose[T any](t *testing.T, variable string, all []T, name func(T) string) []T {
	pattern, err := regexp.Compile(os.Getenv("SYSTOLE_BENCH_" + variable))
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !pattern.MatchString(name(item)) })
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
	together(t, e.name, pairs, func(t *testing.T, p *pair) {
		cell := "–"
		if p.remark = ""; e.needs == nil || e.needs(p) {
			cell = p.measure(t, e).String()
		}
		cells[slices.Index(pairs, p)] = cell + p.remark
	})
	row := "| " + e.name + " | " + strings.Join(cells, " | ") + " |"
	fmt.Printf("%s, load %s: %s\n", began.Format(time.TimeOnly), loadAverage(t), row)
	return row
}

func loadAverage(t *testing.T) string {
	load, err := os.ReadFile("/proc/loadavg")
	must(t, err)
	return strings.Fields(string(load))[0]
}

// measure plays an event, and counts until the pair could take the next one.
func (p *pair) measure(t *testing.T, e event) cost {
	p.findActive(t)
	starts := p.service.starts(t, p)
	fencings := p.fencings()
	began := time.Now()

	leave := p.admit(t, e.crowd)
	defer leave()
	e.play(t, p)
	if e.endsCrowd {
		leave()
	}
	watched := time.After(aftermath)
	rescued := !p.visitors.awaitSteady(p.unattended())
	if e.repair != nil {
		e.repair(t, p)
	}
	if rescued {
		p.rescue(t)
	}
	<-watched
	p.awaitWhole(t)

	seen := leave()
	if len(seen.Failures) > 0 {
		t.Log("the first failure:", seen.Failures[0])
	}
	outage := p.visitors.outage(began)
	if e.interrupts && outage == 0 {
		t.Fatal("the event has not taken effect: no request has failed")
	}
	starts = p.service.starts(t, p) - starts
	fencings = p.fencings() - fencings
	return cost{outage: outage, rescued: rescued, seen: seen, restarts: max(0, starts-e.starts[p.service]), fencings: max(0, fencings-e.fencings)}
}

// admit lets a crowd, which may be nil, visit until leave is called.
func (p *pair) admit(t *testing.T, crowd *webload.Crowd) (leave func() webload.Tally) {
	if crowd == nil {
		return func() webload.Tally { return webload.Tally{} }
	}
	ours := *crowd
	ours.URL = "http://" + p.address + crowd.URL
	leave = ours.Start(t.Context())
	time.Sleep(warmUp)
	return leave
}

func (p *pair) unattended() time.Duration {
	if p.clustered() {
		return unattended
	}
	return unattendedAlone
}

func (p *pair) saveJournals(t *testing.T) {
	benchmark, _, _ := strings.Cut(t.Name(), "/")
	dir := filepath.Join(os.Getenv("SYSTOLE_LAB_DIR"), benchmark)
	must(t, os.MkdirAll(dir, 0o755))
	for _, m := range p.machines {
		must(t, os.WriteFile(filepath.Join(dir, m.name+".journal"), m.journal(), 0o644))
	}
}
