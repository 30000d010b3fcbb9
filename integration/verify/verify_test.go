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

// script has steps that go wrong in each way. All but offline would succeed at their second attempt.
const script = `#!/bin/sh
printf '%s ' $1 >> build/ran
[ $1 != offline ] || exit 100
printf '\n== %s (after 0 min)\n' $1
mkdir build/$1 || exit 0
case $1 in
broken) exit 1 ;;
twice) echo 'E: no mirror'; echo 'SAFETY: two owners'; exit 1 ;;
slow) echo 'left out, since there is no time' ;;
mirror) echo 'E: no mirror'; exit 100 ;;
esac
`

func TestResumption(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(exec.Command("git", "init").Run(), os.Mkdir(".ci", 0o755), os.WriteFile(".gitignore", []byte("build"), 0o644),
		os.WriteFile(".ci/run", []byte(script), 0o755), os.WriteFile(".ci/areas", []byte("one: broken twice slow mirror offline\ntwo: good\n"), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	for _, round := range []struct{ source, areas, ran, verdicts string }{
		{"old", "", "broken twice slow mirror offline good ", "failed failed incomplete failed failed passed"},
		{"old", "", "slow mirror offline ", "failed failed passed passed failed passed"},
		{"old", "", "", "failed failed passed passed failed passed"},
		{"new", "two", "good ", "passed"},
		{"new", "three", "", ""},
	} {
		if err := errors.Join(os.WriteFile("source", []byte(round.source), 0o644), os.RemoveAll("build/ran")); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := verify(t.Context(), &out, strings.Fields(round.areas))
		ran, _ := os.ReadFile("build/ran")
		verdicts := strings.Fields(strings.Join(regexp.MustCompile(`  (passed|failed|incomplete)`).FindAllString(out.String(), -1), ""))
		if string(ran) != round.ran || strings.Join(verdicts, " ") != round.verdicts || (err == nil) != (round.verdicts == "passed") {
			t.Errorf("%+v: ran %q: %v\n%s", round, ran, err, &out)
		}
	}
}

func TestAStepIsLeftToTheRunThatHasIt(t *testing.T) {
	shared := results{t.TempDir()}
	lock, err := shared.claim("good")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	var out strings.Builder
	if err := runIfDue(t.Context(), &out, "good", "tree", shared); err != nil || out.String() != "good: another run is at this step\n" {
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
