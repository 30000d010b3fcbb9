package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "testrunner" { // a step of a test has started it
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
	t.Chdir(t.TempDir())
	if err := os.Symlink(self, "testrunner"); err != nil {
		t.Fatal(err)
	}
	write(t, "go.mod", "module systole")
	for name, text := range files {
		write(t, name, text)
	}
}

func write(t *testing.T, name, text string) {
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o755)); err != nil {
		t.Fatal(err)
	}
}

// The area suites has all other packages, and fails if one of their tests is skipped without a reason in .ci/skips.
func TestEveryLabSuiteHasAStep(t *testing.T) {
	t.Chdir("../..")
	steps, err := stepsOf(nil)
	files, _ := filepath.Glob("integration/lab/*/*_test.go")
	if err != nil || files == nil {
		t.Fatalf("%v; %d files", err, len(files))
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		suite := filepath.Base(filepath.Dir(file))
		runsIt := func(s step) bool { return s.name == "lab-"+suite || s.name == suite }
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
tests) ./testrunner test ./... -trimpath -vet=off -count=1 ;;
bare) echo 'left out, since nobody may' ;;
esac`,
		"agents/flaky/a_test.go": failing(`if first(t) { t.Error("the first output") }`),
		"crm/typo/a_test.go":     "package a; var a = b",
		"crm/wrong/a_test.go":    failing("t.Fail()"),
	})
	var out strings.Builder
	err := runSteps(t.Context(), &out, []string{"gate"})
	if err == nil || err.Error() != "these steps have not passed: check, tests" {
		t.Errorf("the result is %v", err)
	}
	before, table, _ := strings.Cut(out.String(), "\nstep or test ")
	for _, row := range []string{
		`gate: check +failed`, `\(the step\) +failed .* make gofmt; make vet`, `gate: tests +failed`,
		`agents/flaky TestA +failed`, `crm/wrong TestA +failed`, `crm/typo did not build`,
		`gate: bare +incomplete`, `gate: good +passed`,
	} {
		if !regexp.MustCompile(row).MatchString(table) {
			t.Errorf("the table lacks %s:\n%s", row, &out)
		}
	}
	if !regexp.MustCompile(`: failed\n(?s:.*)undefined: b(?s:.*)TestA: failed\n.*the first output`).MatchString(before) {
		t.Errorf("the causes are not above the table:\n%s", &out)
	}
	if err := runSteps(t.Context(), &out, []string{"bare", "good"}); err != nil {
		t.Errorf("nothing has failed, but: %v", err)
	}
	if err := runSteps(t.Context(), &out, []string{"-complete", "bare", "good"}); err == nil {
		t.Error("an incomplete step has passed for a release")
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
