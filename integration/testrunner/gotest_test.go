package main

import (
	"encoding/json"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
)

// failing returns a package whose TestA has this body. It counts its runs in the file runs.
func failing(body string) string {
	return `package a

import ("os"; "testing")

func first(t *testing.T) bool { runs, _ := os.ReadFile("runs"); return len(runs) == 1 }

func TestA(t *testing.T) {
	runs, _ := os.ReadFile("runs")
	os.WriteFile("runs", append(runs, 'x'), 0o644)
	` + body + `
}
`
}

func TestNothingIsRepeated(t *testing.T) {
	cases := map[string]struct {
		body    string
		verdict verdict
	}{
		"agents/good":     {"", passed},
		"agents/flaky":    {`if first(t) { t.Fail() }`, failed},
		"agents/listed":   {`t.Skip("elsewhere")`, skipped},
		"agents/unlisted": {`t.Skip("needs nginx")`, failed},
		"agents/panics":   {`panic("x")`, failed},
		"agents/unsafe":   {`t.Run("a", func(t *testing.T) { t.Error("SAFE" + "TY: two owners") })`, unsafe},
	}
	files := map[string]string{}
	for dir, c := range cases {
		files[dir+"/a_test.go"] = failing(c.body)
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
		if got := all[testID(dir+" TestA")].Verdict; got != c.verdict || len(runs) != 1 {
			t.Errorf("%s is %s after %d runs, want %s after one", dir, got, len(runs), c.verdict)
		}
	}
	if a := all[wholeStep]; a.Verdict != failed || a.Note != "agents/panics did not build or finish" {
		t.Errorf("outside the tests: %+v", a)
	}
}

func TestExitStatusWithoutAStep(t *testing.T) {
	repository(t, map[string]string{
		"agents/good/a_test.go": failing(""),
		"crm/wrong/a_test.go":   failing("t.Fail()"),
		// go test exits with status 0, but its events have no result for the package.
		"crm/silent/a_test.go": `package a; import "testing"; func TestMain(*testing.M) { println("--- SKIP: TestMain") }`,
	})
	for args, green := range map[string]bool{
		"./agents/good": true, "./crm/wrong": false, "./crm/silent": false,
		"./missing": false, "./agents/good -count=x": false,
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

func TestACrashOfTheRaceDetectorIsNoVerdict(t *testing.T) {
	const crash = "run TestA;output TestA ThreadSanitizer: CHECK failed;"
	for lines, want := range map[string]verdict{
		crash + "fail -": incomplete,
		crash + "output TestB --- FAIL: TestB;fail -":         failed,
		crash + "output TestB WARNING: DATA" + " RACE;fail -": failed,
		"run TestA;output TestA panic: x;fail -":              failed,
	} {
		ended, _ := tester{io.Discard, []string{"-race"}}.read(events(lines))
		if got := ended[0].judge(regexp.MustCompile("")); got.worst() != want {
			t.Errorf("%s: %v", lines, got)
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
