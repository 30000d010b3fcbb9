package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// script runs real tests in the step suite. The step offline fails outside any test.
const script = `#!/bin/sh
[ $1 != offline ] || { printf 'offline ' >>build/ran; exit 100; }
go test -trimpath -vet=off -count=1 -v -run "$SYSTOLE_ONLY_TESTS" ./suite >$SYSTOLE_TEST_LOG || exit 3
`

// suite has tests that go wrong in each way. All but Broken and Elsewhere would pass in their second run.
const suite = `package suite

import ("os"; "testing"; _ "systole/used")

const page = "../typed.md"

func first(t *testing.T) bool {
	ran, _ := os.ReadFile("../build/ran")
	os.WriteFile("../build/ran", append(ran, t.Name()[4:]+" "...), 0o644)
	return os.Mkdir("../build/"+t.Name(), 0o755) == nil
}

func TestBroken(t *testing.T) { first(t); t.Fail() }
func TestElsewhere(t *testing.T) { first(t); t.Run("all", func(t *testing.T) { t.Skip("make lab") }) }
func TestFlaky(t *testing.T) { if first(t) { t.Fail() } }
func TestGood(t *testing.T) { first(t); t.Log("one") }
func TestStarved(t *testing.T) { if first(t) { t.Run("part", func(t *testing.T) { t.Skip("incomplete: stalls") }) } }
func TestTwice(t *testing.T) { if first(t) { t.Error("SAFE" + "TY: two owners") } }
`

func write(t *testing.T, name, text string) {
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o755)); err != nil {
		t.Fatal(err)
	}
}

func TestVerdicts(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		".gitignore": "build", ".ci/run": script, ".ci/areas": "one: suite\ntwo: offline\n",
		"go.mod": "module systole", "suite/a_test.go": suite, "used/a.go": "package used",
	} {
		write(t, name, text)
	}
	if out, err := exec.Command("sh", "-c", "git init && git -c user.name=a -c user.email=a -c commit.gpgsign=false commit --allow-empty -m a").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	const every = "Broken Elsewhere Flaky Good Starved Twice "
	for _, round := range []struct {
		file, text, args, ran, shows string
		green                        bool
	}{
		{args: "-show", shows: `suite +not run`},
		{ran: every + "offline ", shows: `suite +unsafe +\S+s +[0-9a-f]{7} +2 failed, 1 incomplete, 1 passed, 1 skipped, 1 unsafe`},
		{ran: "Starved offline ", shows: `offline +failed`},
		{args: "-again TestFlaky", ran: "Flaky ", shows: `TestFlaky +failed .*\n.*TestFlaky +passed`},
		{args: "-again TestBroken", ran: "Broken ", shows: `1 failed, 3 passed`},
		{args: "-again TestBroken"},
		{args: "-again TestTwice"},
		{file: "used/DESIGN.md", text: "words"},
		{file: "used/a_test.go", text: "package used"},
		{file: "suite/a_test.go", text: strings.Replace(suite, `"one"`, `"two"`, 1), args: "-show", shows: `2 passed, 1 passed \(old\)(?s:.*)TestGood +passed \(old\)`},
		{ran: "Good "},
		{file: "cmd/crm/a.go", text: "package main", args: "one", ran: every, shows: `suite +unsafe (?s:.*)TestTwice +passed`},
		{file: "typed.md", text: "words", args: "-show", shows: `3 passed \(old\)`},
		{file: "suite/a_test.go", text: strings.Replace(suite, "; t.Fail()", "", 1), args: "one", ran: every, shows: `5 passed, 1 skipped`, green: true},
		{file: "used/a.go", text: "package used // new", args: "-show one", shows: `suite +passed \(old\)`},
		{args: "-show offline", shows: `note\ntwo: offline +failed`},
		{args: "three"},
	} {
		write(t, "build/ran", "")
		if round.file != "" {
			write(t, round.file, round.text)
		}
		var out strings.Builder
		err := verify(t.Context(), &out, strings.Fields(round.args))
		ran, _ := os.ReadFile("build/ran")
		if string(ran) != round.ran || !regexp.MustCompile(round.shows).MatchString(out.String()) || (err == nil) != round.green {
			t.Fatalf("%+v: ran %q: %v\n%s", round, ran, err, &out)
		}
	}
}

const (
	begins = "=== RUN   TestA\n"
	passes = "--- PASS: TestA (1.00s)\nPASS\nok  \tsystole/a\t1s\n"
)

func TestWhatHasNotRunHasNotPassed(t *testing.T) {
	for name, c := range map[string]struct {
		status       int
		log, testLog string
		test, step   verdict
	}{
		"all is well":  {0, "", begins + passes, passed, passed},
		"untested":     {0, "", begins + "    a_test.go:1: a cut: not tested\n" + passes, incomplete, passed},
		"left out":     {0, "\nleft out, since nobody may", "", "", incomplete},
		"a panic":      {3, "", begins + "--- FAIL: TestA (1.00s)\npanic: x\nFAIL\tsystole/a\t1s\nFAIL\n", failed, failed},
		"a timeout":    {1, "", begins + "panic: test timed out\nFAIL\tsystole/a\t1s\nFAIL\n", failed, failed},
		"a wrong skip": {1, "", begins + strings.Replace(passes, "PASS", "SKIP", 1), skipped, failed},
		"the demo":     {2, safetyMark, "", "", unsafe},
	} {
		got := judgeStep(c.status, c.log, c.testLog)
		if got["a TestA"].Verdict != c.test || got[wholeStep].Verdict != c.step {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func FuzzJudge(f *testing.F) {
	f.Add(begins + passes)
	f.Fuzz(func(t *testing.T, log string) {
		if !judgeStep(1, log, log)[wholeStep].Verdict.red() {
			t.Error("a step that has failed is not red")
		}
	})
}

func TestAStepIsLeftToTheRunThatHasIt(t *testing.T) {
	t.Chdir(t.TempDir())
	lock, err := claim(step{name: "good"})
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	var out strings.Builder
	if _, err := runIfDue(t.Context(), &out, step{name: "good"}, ""); err != nil || out.String() != "good: another run is at this step\n" {
		t.Errorf("%v: %s", err, &out)
	}
}

// The gate runs all other packages, and fails if one of their tests is skipped without a reason in .ci/skips.
func TestEveryLabSuiteHasAStep(t *testing.T) {
	t.Chdir("../..")
	steps, err := stepsOf(nil)
	files, _ := filepath.Glob("integration/lab/*/*_test.go")
	if err != nil || files == nil {
		t.Fatalf("%v; %d files", err, len(files))
	}
	otherNames := map[string]string{"three": "power-cut", "systemd": "systemd"}
	for _, file := range files {
		text, err := os.ReadFile(file)
		suite := filepath.Base(filepath.Dir(file))
		runsIt := func(s step) bool { return s.name == "lab-"+suite || s.name == otherNames[suite] }
		if err != nil || (strings.Contains(string(text), "func TestMain(") && !slices.ContainsFunc(steps, runsIt)) {
			t.Errorf("no step runs %s (%v); add lab-%s to .ci/areas", file, err, suite)
		}
	}
}

// .ci/run has its own order for the gate's steps.
func TestTheGateRunsItsArea(t *testing.T) {
	t.Chdir("../..")
	steps, err := stepsOf([]string{"gate"})
	text, unread := os.ReadFile(".ci/run")
	if err := errors.Join(err, unread); err != nil {
		t.Fatal(err)
	}
	for _, s := range steps {
		if !regexp.MustCompile(`(?m)^\t[^#\n]*\brun ([a-z-]+ )*` + s.name + `[ ;\n]`).Match(text) {
			t.Errorf("the gate in .ci/run does not run %s", s.name)
		}
	}
}
