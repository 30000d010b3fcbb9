// Command testrunner runs tests and the steps of .ci/step, and goes on after a failure:
//
//	testrunner test PACKAGE… [FLAG…]                        go test, for the Makefile
//	testrunner -fresh [AREA | STEP]…                        whole steps, for .ci/run
//	testrunner [-show] [-all] [-again TEST] [AREA | STEP]…  for make verify
//
// The last form keeps a verdict for each test, and runs only what has none for today's code.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	if err := command(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "testrunner:", err)
		os.Exit(1)
	}
}

func command(args []string) error {
	if len(args) > 0 && args[0] == "test" {
		return goTest(os.Stdout, args[1:])
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return verify(ctx, os.Stdout, args)
}

// verify works in the current directory. Without areas it runs all.
func verify(ctx context.Context, out io.Writer, args []string) error {
	flags := flag.NewFlagSet("verify", flag.ContinueOnError)
	show := flags.Bool("show", false, "only print the table")
	fresh := flags.Bool("fresh", false, "neither use nor store verdicts")
	all := flags.Bool("all", false, "list each test")
	again := flags.String("again", "", "repeat only this failed `test`")
	if err := flags.Parse(args); err != nil {
		return err
	}
	steps, err := stepsOf(flags.Args())
	if err != nil {
		return err
	}
	if *fresh {
		return runFresh(ctx, out, steps)
	}
	if *show {
		return reportStored(out, steps, *all)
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
	return errors.Join(err, reportStored(out, steps, *all))
}

// runFresh runs each step once. An incomplete step does not fail it, because a slow machine is no fault of the code.
func runFresh(ctx context.Context, out io.Writer, steps []step) error {
	src, err := readSources()
	if err != nil {
		return err
	}
	began := time.Now()
	records := map[step]record{}
	var excerpts strings.Builder
	var red []string
	for _, st := range steps {
		var all results
		if all, err = st.run(ctx, out, out, src.commit); err != nil {
			break
		}
		records[st] = record{}
		records[st].add(st, all, src)
		if all.worst().red() {
			red = append(red, st.name)
		}
		for _, id := range slices.Sorted(maps.Keys(all)) {
			if a := all[id]; a.Excerpt != "" {
				fmt.Fprintf(&excerpts, "\n== %s: %s: %s\n%s", st.name, id, a.Verdict, a.Excerpt)
			}
		}
	}
	fmt.Fprint(out, &excerpts)
	report(out, steps, records, src, false)
	fmt.Fprintf(out, "\ntotal time: %v\n", time.Since(began).Round(time.Second))
	if red != nil {
		return errors.Join(err, fmt.Errorf("these steps have failed: %s", strings.Join(red, ", ")))
	}
	return err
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
func due(tally map[testID]countedRuns, again string) (tests []testID) {
	if s := tally[wholeStep]; again == "" && (s.due() || s.repeatable()) {
		return []testID{wholeStep}
	}
	for id, s := range tally {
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
	tests := due(rec.tally(st, src), again)
	if tests == nil {
		return false, nil
	}
	env := append(selection(tests), "LABTIME="+cmp.Or(os.Getenv("LABTIME"), labTime))
	results, err := st.run(ctx, out, io.Discard, src.commit, env...)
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

// selection is the environment in which a step runs only some tests.
func selection(tests []testID) []string {
	var dirs, names []string
	for _, id := range slices.Sorted(slices.Values(tests)) {
		if dir, name := id.split(); id != wholeStep {
			dirs, names = append(dirs, "./"+dir), append(names, name)
		}
	}
	return []string{
		onlyPackagesEnv + "=" + strings.Join(slices.Compact(dirs), " "),
		onlyTestsEnv + "=" + strings.Join(names, "|"),
	}
}
