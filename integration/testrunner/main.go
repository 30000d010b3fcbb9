// Command testrunner runs tests and the steps of .ci/step, and goes on after a failure:
//
//	testrunner test PACKAGE… [FLAG…]        go test, for the Makefile
//	testrunner [-complete] [AREA | STEP]…   steps, for .ci/run; without names, all of them
//
// Everything runs once. A test that would pass in a second run has still failed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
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
	return runSteps(ctx, os.Stdout, args)
}

// runSteps works in the current directory. By default an incomplete step does not fail it, because a slow machine is no fault of the code.
func runSteps(ctx context.Context, out io.Writer, args []string) error {
	flags := flag.NewFlagSet("testrunner", flag.ContinueOnError)
	mustBeComplete := flags.Bool("complete", false, "fail if a step is incomplete, as before a release")
	if err := flags.Parse(args); err != nil {
		return err
	}
	steps, err := stepsOf(flags.Args())
	if err != nil {
		return err
	}
	began := time.Now()
	resultsByStep := map[step]results{}
	var notPassed []string
	for _, st := range steps {
		var all results
		if all, err = st.run(ctx, out); err != nil {
			break
		}
		resultsByStep[st] = all
		if worst := all.worst(); worst.red() || *mustBeComplete && worst == incomplete {
			notPassed = append(notPassed, st.name)
		}
	}
	report(out, steps, resultsByStep)
	fmt.Fprintf(out, "\ntotal time: %v\n", time.Since(began).Round(time.Second))
	if notPassed != nil {
		return errors.Join(err, fmt.Errorf("these steps have not passed: %s", strings.Join(notPassed, ", ")))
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
