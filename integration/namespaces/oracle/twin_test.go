package oracle

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// yearsAtOnce is how many seeds run side by side. A year mostly waits.
const yearsAtOnce = 4

// TestTwin does a year of an owner's work to a pair and to a lone server, and fails for whatever is worse on the pair.
// DESIGN.md describes it.
func TestTwin(t *testing.T) {
	if os.Getenv(countEnv) == "" {
		t.Skip("a long test: make oracle RUN=TestTwin runs it")
	}
	for _, program := range []string{"apache2", "haproxy", "mariadbd", "sshd", "cron", "rsync", "zic"} {
		_, err := exec.LookPath(program)
		must(t, err)
	}
	dir := built(t)
	first, count := setting(t, seedEnv, "1"), setting(t, countEnv, "")
	outputs := make([]string, count)
	var years sync.WaitGroup
	slots := make(chan struct{}, yearsAtOnce)
	for i := range count {
		slots <- struct{}{}
		years.Go(func() {
			defer func() { <-slots }()
			outputs[i] = isolate(t, fmt.Sprint("seed-", first+i), dir, "", func(t *testing.T) { playYear(t, drawYear(first+i)) })
		})
	}
	years.Wait()
	if !inLab() {
		t.Logf("%d seeds:\n%s", count, summarize(first, outputs))
	}
}

// yearEnded is logged after the last step.
const yearEnded = "the year has ended"

// summarize lists the seeds that have found each kind of difference, and those that have not reached their end.
func summarize(firstSeed int, outputs []string) string {
	var table strings.Builder
	row := func(name string, applies func(output string) bool) {
		var seeds []int
		for i, output := range outputs {
			if applies(output) {
				seeds = append(seeds, firstSeed+i)
			}
		}
		fmt.Fprintf(&table, "%-16s %2d %v\n", name, len(seeds), seeds)
	}
	for _, k := range kinds {
		row(string(k), func(output string) bool { return strings.Contains(output, "["+string(k)+"]") })
	}
	row("unfinished", func(output string) bool { return !strings.Contains(output, yearEnded) })
	return table.String()
}

func playYear(t *testing.T, y year) {
	t.Log(y)
	began := time.Now()
	s := newSides(t, y)
	failed := s.unexcused(s.copySettings(together))
	setup := step{event: "the pair is set up", state: together}
	s.report(0, setup, append(s.confirmedDifferences(setup, snapshot{}, snapshot{}), failed...))
	for i, st := range y.steps {
		t.Logf("%v: step %d: %v", time.Since(began).Round(time.Second), i+1, st)
		s.play(i+1, st)
	}
	t.Logf("%v: %s", time.Since(began).Round(time.Second), yearEnded)
}

// play takes an order and a step, and compares the sides.
func (s *sides) play(number int, st step) {
	var twin, pair snapshot
	for _, side := range []*side{s.twin, s.pair} {
		side.clearLogs()
		side.backend.forget()
	}
	var failures []error
	if s.year.layout.hasData() {
		failures = append(failures, s.put("/order", fmt.Sprint("order ", number)))
	}
	finishOnTwin, finishOnPair := s.twin.beginSlowRequest(), s.pair.beginSlowRequest()
	twinBefore, pairBefore := s.twin.flushes(), s.pair.flushes()
	finish, err := s.take(st)
	twin.flushes, pair.flushes = s.twin.flushes()-twinBefore, s.pair.flushes()-pairBefore
	failures = append(failures, err, s.pause(st))
	twin.slowRequest, pair.slowRequest = finishOnTwin(), finishOnPair()

	differences := s.confirmedDifferences(st, twin, pair)
	failures = append(failures, finish(), s.copySettings(st.state))
	if st.state == returning && (st.work != nil || len(differences) > 0) {
		failures = append(failures, s.catchUp(s.returned))
	}
	s.report(number, st, append(differences, s.unexcused(failures...)...))
}

// unexcused returns a difference for each failure on the pair that is not a refusal.
func (s *sides) unexcused(failures ...error) (all []difference) {
	for _, err := range failures {
		if isRefusal(err) {
			s.t.Logf("refused: %v", err)
		} else if err != nil {
			all = append(all, difference{stepFails, "a command", "no failure", err})
		}
	}
	return all
}

// observe completes a side's snapshot with what can be seen now.
func (s *sides) observe(at *side, seen snapshot) snapshot {
	if seen.pages = at.pages(s.sites, s.year.layout.hasData()); seen.pages != nil {
		if s.year.layout != lampApache {
			seen.pages["visitor port "+backendPort] = at.query()
		}
		seen.logins = map[string]login{}
		for _, account := range s.accounts {
			seen.logins[account] = at.logIn(account)
		}
	}
	seen.sent = slices.Concat(at.backend.inputs(), at.logs(requestLog)["requests"])
	seen.jobs = at.logs(jobLogs)
	seen.copies = at.copies()
	return seen
}

// differences returns what is worse on the pair now, and is neither accepted nor known.
func (s *sides) differences(st step, twin, pair snapshot) []difference {
	// A twin that does not answer would make any pair look good.
	var onTwin snapshot
	if !within(outageTime, func() bool { onTwin = s.observe(s.twin, twin); return isAnswered(onTwin.pages) }) {
		s.t.Fatalf("the twin does not answer: %v", onTwin.pages)
	}
	all := compare(onTwin, s.observe(s.pair, pair))
	return slices.DeleteFunc(all, func(d difference) bool { return isAccepted(d, st) || s.known[d.subject] == d.kind })
}

func isAnswered(pages map[string]reply) bool {
	return len(pages) > 0 && !slices.Contains(slices.Collect(maps.Values(pages)), reply{})
}

// confirmedDifferences asks again, so that neither a slow computer nor a server that is still starting makes a difference.
func (s *sides) confirmedDifferences(st step, twin, pair snapshot) []difference {
	seen := firstSeen{}
	for began := time.Now(); ; time.Sleep(confirmTime / 2) {
		confirmed, isOpen := seen.update(s.differences(st, twin, pair), time.Since(began))
		if !isOpen || time.Since(began) > timeout {
			return confirmed
		}
	}
}

// report fails the test for the differences of a step, and brings the sides together again.
func (s *sides) report(number int, st step, differences []difference) {
	if len(differences) == 0 {
		return
	}
	const shown = 3
	for _, k := range kinds {
		var lines []string
		for _, d := range differences {
			if d.kind == k {
				lines = append(lines, d.String())
			}
		}
		if len(lines) > shown {
			lines = append(lines[:shown], fmt.Sprintf("and %d more", len(lines)-shown))
		}
		if len(lines) > 0 {
			s.t.Errorf("[%s] seed %d, step %d: %v\n%s", k, s.year.seed, number, st, strings.Join(lines, "\n"))
		}
	}
	active, _ := s.roles()
	s.t.Log(active.health(plain).text)
	s.reconcile(differences)
	isPage := func(d difference) bool { return d.kind == pageFails || d.kind == pageDiffers || d.kind == pageExposed }
	if !slices.ContainsFunc(differences, isPage) {
		return
	}
	left := s.confirmedDifferences(st, snapshot{}, snapshot{})
	if i := slices.IndexFunc(left, isPage); i >= 0 {
		s.t.Fatalf("the sides cannot be brought together: %v\n%s", left[i], active.health(plain).text)
	}
}
