package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// selfEnv has the path of this test program, which is the command testrunner for the steps that the tests start.
const selfEnv = "SYSTOLE_VERIFY"

func TestMain(m *testing.M) {
	if os.Getenv(selfEnv) != "" {
		main()
		return
	}
	m.Run()
}

// repository makes a module with these files, and changes to it.
func repository(t *testing.T, files map[string]string) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(selfEnv, self)
	t.Chdir(t.TempDir())
	write(t, ".gitignore", "build")
	write(t, "go.mod", "module systole")
	write(t, "build/ran", "")
	for name, text := range files {
		write(t, name, text)
	}
	const commit = "git init && git -c user.name=a -c user.email=a -c commit.gpgsign=false commit --allow-empty -m a"
	if out, err := exec.Command("sh", "-c", commit).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// script runs real tests in the step suite. The step offline fails outside any test.
const script = `#!/bin/sh
[ $1 != offline ] || { printf 'offline ' >>build/ran; exit 100; }
$SYSTOLE_VERIFY test ./suite -trimpath -vet=off -count=1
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
	repository(t, map[string]string{
		".ci/step": script, ".ci/areas": "one: suite\ntwo: offline\n", "suite/a_test.go": suite, "used/a.go": "package used",
	})
	const every = "Broken Elsewhere Flaky Good Starved Twice "
	for _, round := range []struct {
		file, text, args, ran, shows string
		green                        bool
	}{
		{args: "-show", shows: `suite +not run`},
		{ran: every + "offline ", shows: `suite +unsafe +\S+s +[0-9a-f]{7} +2 failed, 1 incomplete, 1 passed, 1 skipped, 1 unsafe`},
		{ran: "Starved offline ", shows: `offline +failed`},
		{args: "-again TestFlaky", ran: "Flaky ", shows: `TestFlaky +failed .*\n.*TestFlaky +passed`},
		{args: "-again TestBroken", ran: "Broken ", shows: `1 failed, 1 flaky, 2 passed`},
		{args: "-again TestBroken"},
		{args: "-again TestTwice"},
		{file: "used/DESIGN.md", text: "words"},
		{file: "used/a_test.go", text: "package used"},
		{file: "suite/a_test.go", text: strings.Replace(suite, `"one"`, `"two"`, 1), args: "-show", shows: `1 passed, 1 passed \(old\)(?s:.*)TestGood +passed \(old\)`},
		{ran: "Good "},
		{file: "cmd/crm/a.go", text: "package main", args: "one", ran: every, shows: `suite +unsafe (?s:.*)TestTwice +passed`},
		{file: "typed.md", text: "words", args: "-show", shows: `2 passed \(old\)`},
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

func TestTheGateShowsItsWholeResult(t *testing.T) {
	repository(t, map[string]string{
		".ci/areas": "gate: check tests bare good\n",
		".ci/step": `#!/bin/sh
case $1 in
check) printf 'make[1]: *** [Makefile:1: gofmt] Error 1\nmake[1]: *** [Makefile:2: vet] Error 1\n'; exit 2 ;;
tests) $SYSTOLE_VERIFY test ./... -trimpath -vet=off -count=1 ;;
bare) echo 'left out, since nobody may' ;;
esac`,
		"agents/flaky/a_test.go": failing("os/exec", `if first(t) { t.Error("the first output") }`),
		"crm/typo/a_test.go":     "package a; var a = b",
		"crm/wrong/a_test.go":    failing("os", "t.Fail()"),
	})
	var out strings.Builder
	err := verify(t.Context(), &out, []string{"-fresh", "gate"})
	if err == nil || err.Error() != "these steps have failed: check, tests" {
		t.Errorf("the result is %v", err)
	}
	before, table, _ := strings.Cut(out.String(), "\nstep or test ")
	for _, row := range []string{
		`gate: check +failed`, `\(the step\) +failed .* make gofmt; make vet`, `gate: tests +failed`,
		`agents/flaky TestA +flaky`, `crm/wrong TestA +failed`, `crm/typo did not build`,
		`gate: bare +incomplete`, `gate: good +passed`,
	} {
		if !regexp.MustCompile(row).MatchString(table) {
			t.Errorf("the table lacks %s:\n%s", row, &out)
		}
	}
	if !regexp.MustCompile(`: failed\n(?s:.*)undefined: b(?s:.*)TestA: flaky\n.*the first output`).MatchString(before) {
		t.Errorf("the causes are not above the table:\n%s", &out)
	}
	if err := verify(t.Context(), &out, []string{"-fresh", "bare", "good"}); err != nil {
		t.Errorf("nothing has failed, but: %v", err)
	}
	if stored, _ := filepath.Glob(resultsDir + "/*.json"); stored != nil {
		t.Errorf("verdicts are stored in %v", stored)
	}
}

func TestWhatAStepDoesOutsideItsTests(t *testing.T) {
	if a := judgeStep("demo: "+safetyMark, true); a.Verdict != unsafe {
		t.Errorf("a broken safety rule is %s", a.Verdict)
	}
	if all, _, _ := readStep(strings.NewReader(reportMark+`{"a TestA":`), io.Discard); !all.worst().red() {
		t.Errorf("results that are cut off give %v", all)
	}
}
