package main

import (
	"encoding/json"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
)

// failing returns a package with an import, whose TestA has this body. It counts its runs in the file runs.
func failing(imports, body string) string {
	return `package a

import ("os"; "testing"; _ "` + imports + `")

func first(t *testing.T) bool { runs, _ := os.ReadFile("runs"); return len(runs) == 1 }

func TestA(t *testing.T) {
	runs, _ := os.ReadFile("runs")
	os.WriteFile("runs", append(runs, 'x'), 0o644)
	` + body + `
}
`
}

func TestWhatIsRepeated(t *testing.T) {
	const (
		once         = `if first(t) { t.Fail() }`
		unsafeOnce   = `t.Run("a", func(t *testing.T) { if first(t) { t.Error("SAFE" + "TY: two owners") } })`
		unsafeSecond = once + ` else { t.Error("SAFE" + "TY: two owners") }`
	)
	cases := map[string]struct {
		imports, body string
		runs          int
		verdict       verdict
	}{
		"agents/flaky":                  {"os/exec", once, 2, flaky},
		"agents/broken":                 {"os/exec", "t.Fail()", 2, failed},
		"agents/skips":                  {"os/exec", once + ` else { t.Skip("elsewhere") }`, 2, failed},
		"agents/unit":                   {"os", once, 1, failed},
		"agents/race":                   {"os/exec", `if first(t) { t.Error("WARNING: DATA" + " RACE") }`, 1, failed},
		"agents/panics":                 {"os/exec", `if first(t) { panic("x") }`, 1, failed},
		"agents/unlisted":               {"os/exec", `if first(t) { t.Skip("needs nginx") }`, 1, failed},
		"crm/node":                      {"os/exec", once, 1, failed},
		"integration/sim":               {"os/exec", once, 1, failed},
		"integration/lab/unsafe":        {"os/exec", unsafeOnce, 1, unsafe},
		"integration/namespaces/unsafe": {"os/exec", unsafeSecond, 2, unsafe},
	}
	files := map[string]string{}
	for dir, c := range cases {
		files[dir+"/a_test.go"] = failing(c.imports, c.body)
	}
	repository(t, files)
	t.Setenv(reportEnv, "1")
	t.Setenv(maySkipEnv, "elsewhere")
	var out strings.Builder
	if err := goTest(&out, strings.Fields("./... -trimpath -vet=off -count=1")); err != nil {
		t.Fatal(err)
	}
	all, _, _ := readStep(strings.NewReader(out.String()), io.Discard)
	for dir, c := range cases {
		runs, _ := os.ReadFile(dir + "/runs")
		if got := all[testID(dir+" TestA")].Verdict; got != c.verdict || len(runs) != c.runs {
			t.Errorf("%s is %s after %d runs, want %s after %d", dir, got, len(runs), c.verdict, c.runs)
		}
	}
	if a := all[wholeStep]; a.Verdict != failed || a.Note != "agents/panics did not build or finish" {
		t.Errorf("outside the tests: %+v", a)
	}
	if twice := (countedRuns{runs: []attempt{all["agents/broken TestA"]}}); twice.repeatable() {
		t.Error("a test that has failed twice may run a third time")
	}
}

func TestExitStatusWithoutAStep(t *testing.T) {
	repository(t, map[string]string{
		"agents/flaky/a_test.go": failing("os/exec", "if first(t) { t.Fail() }"),
		"crm/wrong/a_test.go":    failing("os", "t.Fail()"),
		// go test exits with status 0, but its events have no result for the package.
		"crm/silent/a_test.go": `package a; import "testing"; func TestMain(*testing.M) { println("--- SKIP: TestMain") }`,
	})
	for args, green := range map[string]bool{
		"./agents/flaky": true, "./crm/wrong": false, "./crm/silent": false,
		"./missing": false, "./agents/flaky -count=x": false,
	} {
		if err := goTest(io.Discard, strings.Fields(args+" -trimpath -vet=off")); (err == nil) != green {
			t.Errorf("%s: %v", args, err)
		}
	}
}

// events turns lines of the form "ACTION TEST OUTPUT" into those of go test -json. The test - is the package.
func events(lines string) io.Reader {
	var text strings.Builder
	for line := range strings.SplitSeq(lines, ";") {
		action, rest, _ := strings.Cut(line, " ")
		test, output, _ := strings.Cut(rest, " ")
		e := event{Action: action, Package: module + "a", Test: strings.Trim(test, "-"), Output: output + "\n"}
		_ = json.NewEncoder(&text).Encode(e) // strings can always be encoded
	}
	return strings.NewReader(text.String())
}

func TestWhatHasNotRunHasNotPassed(t *testing.T) {
	const logs = "output TestA     a_test.go:1: "
	for name, c := range map[string]struct {
		events     string
		test, step verdict
	}{
		"all is well":      {"run TestA;pass TestA;pass -", passed, ""},
		"a failure":        {"run TestA;fail TestA;output - FAIL;fail -", failed, ""},
		"one of two runs":  {"run TestA;fail TestA;run TestA;pass TestA;output - FAIL;fail -", failed, ""},
		"untested":         {logs + "a cut: not tested;pass TestA;pass -", incomplete, ""},
		"left out":         {"pass TestA;output - lab: left out, since it is late;pass -", passed, incomplete},
		"a panic":          {"run TestA;fail TestA;output - panic: x;fail -", failed, failed},
		"a timeout":        {"run TestA;fail -", failed, failed},
		"another's panic":  {"run TestA;pause TestA;fail -", incomplete, failed},
		"TestMain fails":   {"pass TestA;output - PASS;fail -", passed, failed},
		"TestMain unsafe":  {"pass TestA;output - " + safetyMark + ";fail -", passed, unsafe},
		"a listed skip":    {logs + "make lab;skip TestA;pass -", skipped, ""},
		"a starved skip":   {logs + "incomplete: stalls;skip TestA;pass -", incomplete, ""},
		"an unlisted skip": {logs + "make lab;" + logs + "needs root;skip TestA;pass -", failed, ""},
		"a subtest's skip": {"pass TestA/a;skip TestA/b;pass TestA;pass -", failed, ""},
	} {
		ended, _ := tester{out: io.Discard}.read(events(c.events))
		got := ended[0].judge(regexp.MustCompile("^TestA: make lab$"))
		if got["a TestA"].Verdict != c.test || got[wholeStep].Verdict != c.step {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestOnlyACrashOfTheRaceDetectorIsRepeated(t *testing.T) {
	t.Setenv("PATH", "") // the repetition is only announced
	const crash = "run TestA;output TestA ThreadSanitizer: CHECK failed;"
	for lines, want := range map[string]bool{
		crash + "fail -": true,
		crash + "output TestB --- FAIL: TestB;fail -":  false,
		crash + "output TestB " + raceMark + ";fail -": false,
		"run TestA;output TestA panic: x;fail -":       false,
	} {
		var out strings.Builder
		racing := tester{&out, []string{"-race"}, regexp.MustCompile("")}
		ended, _ := racing.read(events(lines))
		got := racing.judgeOrRepeat(ended[0])
		if strings.Contains(out.String(), "repeating a") != want || !got.worst().red() {
			t.Errorf("%s: %v\n%s", lines, got, &out)
		}
	}
}

func FuzzJudge(f *testing.F) {
	f.Add("run TestA;pass TestA/b;output TestA a")
	f.Fuzz(func(t *testing.T, lines string) {
		ended, _ := tester{out: io.Discard}.read(events(lines + ";fail -"))
		if !ended[len(ended)-1].judge(regexp.MustCompile("")).worst().red() {
			t.Error("a package that has failed is not red")
		}
	})
}
