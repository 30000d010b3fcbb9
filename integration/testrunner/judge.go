package main

import (
	"maps"
	"regexp"
	"strings"
	"time"
)

// This file turns the events of go test -json into verdicts.

// safetyMark and leftOutMark are the words by which a test says more than go test can.
const safetyMark = "SAFETY: "

var leftOutMark = regexp.MustCompile(`(?m)^(?: +\w+\.go:\d+: .*|lab: |\|.*|)` +
	`((?:incomplete: |left out, since|not tested).*)`)

// logEntry matches the first line of what a test logs.
var logEntry = regexp.MustCompile(`(?m)^ +\w+\.go:\d+: (.*)`)

// event is described by go doc test2json.
type event struct {
	Action, Package, Test, Output string
	ImportPath, FailedBuild       string
	Elapsed                       float64
}

// testRun is what has happened to a test or a subtest.
type testRun struct {
	name     string
	action   string // the last one, or fail if any of several runs has failed
	took     time.Duration
	output   strings.Builder
	subtests []*testRun // of all levels
}

func (t *testRun) unfinished() bool {
	return t.action != "pass" && t.action != "fail" && t.action != "skip"
}

// packageRun is what has happened to a package. Its testRun has the output that belongs to no test.
type packageRun struct {
	testRun
	tests   map[string]*testRun
	isRaced bool // it runs under the race detector
}

func (p *packageRun) id(t *testRun) testID { return testID(p.name + " " + t.name) }

func (p *packageRun) test(name string) *testRun {
	if name == "" {
		return &p.testRun
	}
	if p.tests[name] == nil {
		p.tests[name] = &testRun{name: name}
		parent := &p.testRun
		if top, _, isSubtest := strings.Cut(name, "/"); isSubtest {
			parent = p.test(top)
		}
		parent.subtests = append(parent.subtests, p.tests[name])
	}
	return p.tests[name]
}

func (p *packageRun) apply(e event) {
	switch t := p.test(e.Test); e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			t.output.WriteString(e.Output)
		}
	case "run", "pause", "cont", "pass", "fail", "skip":
		t.took += time.Duration(e.Elapsed * float64(time.Second))
		if t.action != "fail" {
			t.action = e.Action
		}
	}
}

// text returns the output of a test and its subtests. Without all, it leaves out the subtests that have passed.
func (t *testRun) text(all bool) string {
	var text strings.Builder
	for _, sub := range t.subtests {
		if all || sub.action != "pass" {
			text.WriteString(sub.text(all))
		}
	}
	return text.String() + t.output.String()
}

// failedTests returns the tests that have ended with a failure.
func (p *packageRun) failedTests() (tests []*testRun) {
	for _, t := range p.subtests {
		if t.action == "fail" {
			tests = append(tests, t)
		}
	}
	return tests
}

// aborted says that a package has failed outside its tests, or before all of them have run.
func (p *packageRun) aborted() bool {
	ranAll := strings.Contains("\n"+p.output.String(), "\nFAIL\n") // the last line of testing.M.Run
	return p.action == "fail" && (!ranAll || p.failedTests() == nil)
}

// The race detector itself crashes now and then in virtual time, with a failed assertion or with a fault on the
// runtime's own stack (https://go.dev/issue/78156). The tests then have no verdict.
var (
	detectorCrash = regexp.MustCompile(`(?m)^ThreadSanitizer: CHECK failed|^goroutine \d+ .*\[(idle|running), synctest bubble`)
	productFault  = regexp.MustCompile(`(?m)^( *--- FAIL|panic: |fatal error: |SIGQUIT)|WARNING: DATA RACE`)
)

func (p *packageRun) hasOnlyCrashedTheDetector() bool {
	output := p.text(true)
	return p.isRaced && p.action == "fail" && detectorCrash.MatchString(output) && !productFault.MatchString(output)
}

// judge returns the verdict of each test, and one for wholeStep if there is anything to say about the package itself.
// A skip fails its test unless maySkip matches "NAME: MESSAGE".
func (p *packageRun) judge(maySkip *regexp.Regexp) results {
	all := results{}
	for _, t := range p.subtests {
		all[p.id(t)] = t.judge(maySkip, p.action == "fail")
	}
	output := p.output.String()
	if p.action == "fail" && strings.Contains(output, safetyMark) {
		all.add(wholeStep, attempt{Verdict: unsafe, Note: p.name + " broke a safety rule", Excerpt: excerpt(output)})
	} else if p.hasOnlyCrashedTheDetector() {
		maps.DeleteFunc(all, func(_ testID, a attempt) bool { return a.Verdict == failed && a.Note == "" }) // they were running
		all.add(wholeStep, attempt{Verdict: incomplete, Note: "the race detector crashed in " + p.name + "; run the step again"})
	} else if p.aborted() {
		all.add(wholeStep, attempt{Verdict: failed, Note: p.name + " did not build or finish", Excerpt: excerpt(output)})
	} else if m := leftOutMark.FindStringSubmatch(output); m != nil {
		all.add(wholeStep, attempt{Verdict: incomplete, Note: p.name + ": " + m[1]})
	}
	return all
}

func (t *testRun) judge(maySkip *regexp.Regexp, packageFailed bool) attempt {
	a := attempt{Verdict: passed, Took: t.took}
	output := t.text(true)
	leftOut := leftOutMark.FindStringSubmatch(output)
	broken := t.action == "fail" || packageFailed && t.unfinished() && t.action != "pause"
	switch forbidden := t.forbiddenSkip(maySkip); {
	case broken && strings.Contains(output, safetyMark):
		a.Verdict = unsafe
	case broken:
		a.Verdict = failed
	case forbidden != "":
		a.Verdict, a.Note = failed, ".ci/skips does not allow the skip "+forbidden
	case t.unfinished():
		a.Verdict, a.Note = incomplete, "it did not finish"
	case leftOut != nil:
		a.Verdict, a.Note = incomplete, leftOut[1]
	case t.onlySkips():
		a.Verdict = skipped
	}
	if broken {
		a.Excerpt = excerpt(t.text(false))
	}
	return a
}

// forbiddenSkip returns "NAME: MESSAGE" for the first skip that maySkip does not match, or "".
func (t *testRun) forbiddenSkip(maySkip *regexp.Regexp) string {
	for _, run := range append([]*testRun{t}, t.subtests...) {
		if run.action != "skip" {
			continue
		}
		skip := run.name + ":"
		if entries := logEntry.FindAllStringSubmatch(run.output.String(), -1); entries != nil {
			skip += " " + entries[len(entries)-1][1]
		}
		if !maySkip.MatchString(skip) && !strings.Contains(skip, "incomplete: ") {
			return skip
		}
	}
	return ""
}

func (t *testRun) onlySkips() bool {
	for _, sub := range t.subtests {
		if sub.action == "pass" {
			return t.action == "skip"
		}
	}
	return t.action == "skip" || t.subtests != nil
}
