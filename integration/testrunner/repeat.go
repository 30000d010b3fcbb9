package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// This file says what is repeated. It happens once, and after go test has ended, so that nothing runs beside it.

// realProcesses matches the directories whose tests run servers, daemons or machines in real time.
var realProcesses = regexp.MustCompile(`^(agents|cmd|integration/(demo|lab|manual|namespaces)|` +
	`crm/(setup/site|setup/template/datastep|service/fencesetup))(/|$)`)

// runsProcesses leaves out the packages in those directories that have no means to start a process.
func runsProcesses(dir string) bool {
	if !realProcesses.MatchString(dir) {
		return false
	}
	const ofTests = `{{if .ForTest}}{{join .Deps " "}}{{end}}`
	imports, _ := goList("-test", "-f", ofTests, module+dir) // without an answer, nothing is repeated
	return slices.Contains(imports, "os/exec")
}

const raceMark = "WARNING: DATA RACE"

// The race detector itself crashes now and then in virtual time, with a failed assertion or with a fault on the
// runtime's own stack (https://go.dev/issue/78156). The tests then have no verdict.
var (
	detectorCrash = regexp.MustCompile(`(?m)^ThreadSanitizer: CHECK failed|` +
		`^goroutine \d+ .*\[(idle|running), synctest bubble`)
	productCrash = regexp.MustCompile(`(?m)^( *--- FAIL|panic: |fatal error: |SIGQUIT)`)
)

// judgeOrRepeat returns the verdicts of a package. If any of its tests is unsafe or has a data race, none is repeated.
func (t tester) judgeOrRepeat(p *packageRun) results {
	first := p.judge(t.maySkip)
	if p.action != "fail" || first.worst() == unsafe {
		return first
	}
	switch output := p.text(true); {
	case strings.Contains(output, raceMark):
	case slices.Contains(t.flags, "-race") && detectorCrash.MatchString(output) && !productCrash.MatchString(output):
		second := t.repeat(p, "the race detector has crashed")
		second.add(wholeStep, attempt{Verdict: flaky, Note: "the race detector crashed in " + p.name})
		return second
	case !p.aborted() && runsProcesses(p.name):
		t.repeatFailed(p, first)
	}
	return first
}

// repeatFailed runs the failed tests again, and corrects their verdicts.
func (t tester) repeatFailed(p *packageRun, first results) {
	var names []string
	for _, test := range p.failedTests() {
		names = append(names, test.name)
	}
	pattern := "^(" + strings.Join(names, "|") + ")$" + t.chosenSubtests()
	second := t.with("-run", pattern).repeat(p, strings.Join(names, ", ")+" failed")
	for _, test := range p.failedTests() {
		a, again := first[p.id(test)], second[p.id(test)].Verdict
		a.Repeated = true
		a.Verdict, a.Note = worse(failed, again), "its repetition did not pass either"
		if again == passed {
			a.Verdict, a.Note = flaky, ""
		}
		first[p.id(test)] = a
	}
	if second[wholeStep].Verdict.red() {
		first.add(wholeStep, second[wholeStep])
	}
}

// chosenSubtests returns the part of the flag -run that chooses subtests.
func (t tester) chosenSubtests() (pattern string) {
	for i, flag := range t.flags[:max(len(t.flags)-1, 0)] {
		if flag == "-run" {
			top, _, _ := strings.Cut(t.flags[i+1], "/")
			pattern = t.flags[i+1][len(top):]
		}
	}
	return pattern
}

func (t tester) repeat(p *packageRun, why string) results {
	fmt.Fprintf(t.out, "repeating %s: %s\n", p.name, why)
	var env []string
	if logs := os.Getenv("SYSTOLE_LAB_DIR"); logs != "" { // the lab would overwrite the logs of the failure
		env = append(env, "SYSTOLE_LAB_DIR="+logs+"/repeated")
	}
	runs, err := t.with("-count=1").run([]string{module + p.name}, env...)
	if err != nil || len(runs) != 1 {
		return results{wholeStep: {Verdict: failed, Note: fmt.Sprintf("%s could not be repeated: %v", p.name, err)}}
	}
	return runs[0].judge(t.maySkip)
}
