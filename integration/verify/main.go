// Command verify runs the steps of .ci/run by area, for make verify and make verify-all:
//
//	verify [-show] [-all] [-again TEST] [AREA | STEP]…
//
// It keeps a verdict for each test, and runs only what has none for today's code. It goes on after a failure.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := verify(ctx, os.Stdout, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "verify:", err)
		os.Exit(1)
	}
}

// verify works in the current directory. Without areas it runs all.
func verify(ctx context.Context, out io.Writer, args []string) error {
	flags := flag.NewFlagSet("verify", flag.ContinueOnError)
	show := flags.Bool("show", false, "only print the table")
	all := flags.Bool("all", false, "list each test")
	again := flags.String("again", "", "repeat only this failed `test`")
	if err := flags.Parse(args); err != nil {
		return err
	}
	steps, err := stepsOf(flags.Args())
	if err != nil {
		return err
	}
	if *show {
		return report(out, steps, *all)
	}
	var touched []step
	for _, st := range steps {
		var ran bool
		if ran, err = runIfDue(ctx, out, st, *again); err != nil {
			break
		} else if ran {
			touched = append(touched, st)
		}
	}
	if *again != "" && err == nil {
		if steps = touched; steps == nil {
			return fmt.Errorf("%s has no failure that may be repeated; after a second failure or a broken safety rule, fix the cause", *again)
		}
	}
	return errors.Join(err, report(out, steps, *all))
}

type step struct{ area, name string }

// stepsOf returns the steps that are chosen by their own name or by that of their area.
func stepsOf(chosen []string) (steps []step, err error) {
	text, err := os.ReadFile(".ci/areas")
	if err != nil {
		return nil, err
	}
	var known []string
	for line := range strings.Lines(string(text)) {
		area, names, found := strings.Cut(line, ":")
		if !found || strings.HasPrefix(line, "#") {
			continue
		}
		known = append(known, area)
		for name := range strings.FieldsSeq(names) {
			if len(chosen) == 0 || slices.Contains(chosen, area) || slices.Contains(chosen, name) {
				steps = append(steps, step{area, name})
			}
		}
	}
	for _, name := range chosen {
		if !slices.ContainsFunc(steps, func(st step) bool { return st.area == name || st.name == name }) {
			return nil, fmt.Errorf("there is no area or step %q; the areas are %s", name, strings.Join(known, ", "))
		}
	}
	return steps, nil
}

// due returns what is to run: the whole step, some of its tests, or nothing. A failed test is repeated only if again names it.
func due(standings map[testID]standing, again string) (tests []testID) {
	if s := standings[wholeStep]; again == "" && (s.due() || s.repeatable()) {
		return []testID{wholeStep}
	}
	for id, s := range standings {
		_, name := id.split()
		asked := name == again && (s.due() || s.repeatable())
		if asked || again == "" && s.due() {
			tests = append(tests, id)
		}
	}
	return tests
}

// runIfDue records a run of a step. Its error means that no further step may run.
func runIfDue(ctx context.Context, out io.Writer, st step, again string) (ran bool, err error) {
	lock, err := claim(st)
	if errors.Is(err, errClaimed) {
		fmt.Fprintf(out, "%s: %v\n", st.name, err)
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer lock.Close()
	rec, err := readRecord(st)
	if err != nil || len(rec) == 0 && again != "" {
		return false, err
	}
	src, err := readSources() // before the run, so that an edit meanwhile makes its verdicts old
	if err != nil {
		return false, err
	}
	tests := due(rec.standings(st, src), again)
	if tests == nil {
		return false, nil
	}
	results, err := run(ctx, out, st, tests, src.commit)
	if err != nil {
		return false, err
	}
	if tests[0] != wholeStep { // of anything else, this run says only what went wrong
		maps.DeleteFunc(results, func(id testID, a attempt) bool { return !slices.Contains(tests, id) && !a.Verdict.red() })
	}
	rec.add(st, results, src)
	return true, rec.write(st)
}

// labTime lets a lab suite play all its faults on a slow machine too.
const labTime = "3h"

func run(ctx context.Context, out io.Writer, st step, tests []testID, commit string) (map[testID]attempt, error) {
	began := time.Now()
	base := st.file(began.Format("20060102-150405.000"))
	logFile, testFile := base+".log", base+".tests.log"
	log, err := os.Create(logFile)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	fmt.Fprintf(out, "%s: running, see %s\n", st.name, logFile)
	cmd := exec.CommandContext(ctx, ".ci/run", st.name)
	cmd.Env = slices.Concat([]string{"LABTIME=" + labTime}, os.Environ(), []string{"SYSTOLE_TEST_LOG=" + testFile}, selection(tests))
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	if err := cmd.Run(); ctx.Err() != nil {
		return nil, errors.New("interrupted; run the command again to resume")
	} else if cmd.ProcessState == nil {
		return nil, err
	}
	text, err := os.ReadFile(logFile)
	testText, _ := os.ReadFile(testFile) // some steps have no tests
	results := judgeStep(cmd.ProcessState.ExitCode(), string(text), string(testText))
	for id, a := range results {
		a.Commit, a.Log = commit, testFile
		if id == wholeStep {
			a.Took, a.Log = time.Since(began), logFile
		}
		results[id] = a
	}
	return results, err
}

// selection is the environment in which .ci/run runs only some tests.
func selection(tests []testID) []string {
	var dirs, names []string
	for _, id := range slices.Sorted(slices.Values(tests)) {
		if dir, name := id.split(); id != wholeStep {
			dirs, names = append(dirs, "./"+dir), append(names, name)
		}
	}
	return []string{"SYSTOLE_ONLY_PACKAGES=" + strings.Join(slices.Compact(dirs), " "), "SYSTOLE_ONLY_TESTS=" + strings.Join(names, "|")}
}
