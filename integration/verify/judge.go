package main

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file reads verdicts from the output of go test -v.

type verdict string

const (
	passed     verdict = "passed"
	skipped    verdict = "skipped"    // it belongs to another step; .ci/run fails for any other reason
	incomplete verdict = "incomplete" // it could not judge, or has left something out
	failed     verdict = "failed"
	unsafe     verdict = "unsafe" // a safety rule was broken
)

// verdicts go from good to bad.
var verdicts = []verdict{passed, skipped, incomplete, failed, unsafe}

func (v verdict) red() bool { return v == failed || v == unsafe }

func worse(a, b verdict) verdict {
	if slices.Index(verdicts, b) > slices.Index(verdicts, a) {
		return b
	}
	return a
}

// The words by which a test says more than go test can.
const (
	safetyMark  = "SAFETY: "
	leftOutMark = `(?m)^(?: +\w+\.go:\d+: .*|lab: |\|.*|)(?:incomplete: |left out, since|not tested)`
)

// testID is "DIRECTORY TestName". Subtests count towards their test.
type testID string

// wholeStep stands for all that a step does outside its tests.
const wholeStep testID = "(the step)"

func (id testID) split() (dir, name string) {
	dir, name, _ = strings.Cut(string(id), " ")
	return dir, name
}

// judgeTests returns the verdict and duration of each test. The verdict rest is that of the output outside the tests: it is red if a
// package has ended early, so that some of its tests may not have run.
func judgeTests(log string) (tests map[testID]attempt, rest verdict) {
	tests, rest = map[testID]attempt{}, passed
	leftOut := regexp.MustCompile(leftOutMark)
	from := 0
	for _, m := range regexp.MustCompile(`(?m)^(ok  |FAIL)\tsystole/(\S+).*\n`).FindAllStringSubmatchIndex(log, -1) {
		text, ok, dir := log[from:m[0]], log[m[2]:m[3]] != "FAIL", log[m[4]:m[5]]
		from = m[1]
		if finished := strings.Contains(text, "\nFAIL\n") && strings.Contains(text, "--- FAIL"); !ok && !finished {
			rest = worse(rest, failed)
		}
		for name, output := range byTest(text) {
			id := testID(dir + " " + name)
			a := judgeTest(name, output, leftOut.MatchString(output))
			if name != "" {
				tests[id] = attempt{Verdict: worse(tests[id].Verdict, a.Verdict), Took: tests[id].Took + a.Took}
			} else if leftOut.MatchString(output) {
				rest = worse(rest, incomplete)
			}
		}
	}
	return tests, rest
}

// byTest divides the output of one package. What belongs to no test has the name "".
func byTest(text string) map[string]string {
	heading := regexp.MustCompile(`^(?:=== [A-Z]+ *|--- (?:PASS|FAIL|SKIP): |PASS\n|FAIL\n)(\w*)`)
	lines, name := map[string][]string{}, ""
	for line := range strings.Lines(text) {
		if m := heading.FindStringSubmatch(line); m != nil {
			name = m[1]
		}
		lines[name] = append(lines[name], line)
	}
	outputs := map[string]string{}
	for name := range lines {
		outputs[name] = strings.Join(lines[name], "")
	}
	return outputs
}

func judgeTest(name, output string, leftOut bool) (a attempt) {
	result := "FAIL" // if it never ended
	if m := regexp.MustCompile(`--- (PASS|FAIL|SKIP): `+name+` \((\S+)\)`).FindAllStringSubmatch(output, -1); m != nil {
		last := m[len(m)-1] // earlier ones are quoted from a child process
		result = last[1]
		a.Took, _ = time.ParseDuration(last[2])
	}
	onlySkips := strings.Contains(output, "--- SKIP: "+name+"/") && !strings.Contains(output, "--- PASS: "+name+"/")
	switch {
	case result == "FAIL" && strings.Contains(output, safetyMark):
		a.Verdict = unsafe
	case result == "FAIL":
		a.Verdict = failed
	case leftOut:
		a.Verdict = incomplete
	case result == "SKIP", onlySkips:
		a.Verdict = skipped
	default:
		a.Verdict = passed
	}
	return a
}

// onlyTestsFailed is the exit status of .ci/run if a step came to its end, and nothing but tests failed.
const onlyTestsFailed = 3

// judgeStep returns the verdicts of a run of .ci/run, from its exit status, its own output and that of its tests.
func judgeStep(status int, log, testLog string) map[testID]attempt {
	all, rest := judgeTests(testLog)
	worst := passed
	for _, a := range all {
		worst = worse(worst, a.Verdict)
	}
	explained := status == 0 || status == onlyTestsFailed && worst.red()
	switch {
	case status != 0 && worst != unsafe && strings.Contains(log, safetyMark):
		rest = unsafe
	case !explained:
		rest = failed
	case strings.Contains(log, "\nleft out, since"):
		rest = worse(rest, incomplete)
	}
	all[wholeStep] = attempt{Verdict: rest}
	return all
}
