package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// This file is the command testrunner test, through which the Makefile runs go test.

// The environment in which a step runs testrunner test.
const (
	reportEnv  = "SYSTOLE_REPORT"   // if set, the results go to the step, which alone decides whether it fails
	maySkipEnv = "SYSTOLE_MAY_SKIP" // a regular expression for the skips that are allowed; empty allows all
)

// reportMark precedes the results in the output. They travel there because the bare machine has its own files.
const reportMark = "verify results: "

type tester struct {
	out  io.Writer
	args []string // of go test
}

// goTest takes the arguments of go test.
func goTest(out io.Writer, args []string) error {
	maySkip, err := regexp.Compile(os.Getenv(maySkipEnv))
	if err != nil {
		return fmt.Errorf("%s: %w", maySkipEnv, err)
	}
	runs, err := tester{out, args}.run()
	all := results{}
	for _, p := range runs {
		for id, a := range p.judge(maySkip) {
			all.add(id, a)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if a := all[id]; a.Verdict.listed() {
			fmt.Fprintf(out, "%s\t%s\t%s\n", a.Verdict, id, a.Note)
		}
	}
	if os.Getenv(reportEnv) != "" {
		fmt.Fprint(out, reportMark)
		return errors.Join(err, json.NewEncoder(out).Encode(all))
	}
	if all.worst().red() {
		return errors.Join(err, errors.New("the tests above have failed"))
	}
	return err
}

const module = "systole/"

// run runs go test once, and prints what go test would print. It returns the packages that have ended, and an error
// if others have not, or if go test has failed for another reason than one of them.
func (t tester) run() (ended []*packageRun, err error) {
	cmd := exec.Command("go", append([]string{"test", "-json"}, t.args...)...)
	cmd.Env = append(os.Environ(), reportEnv+"=", maySkipEnv+"=")
	cmd.Stderr = os.Stderr
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	ended, unfinished := t.read(pipe)
	err = cmd.Wait()
	if unfinished != nil {
		return ended, errors.Join(err, fmt.Errorf("go test has no result for %s", strings.Join(unfinished, ", ")))
	}
	if slices.ContainsFunc(ended, func(p *packageRun) bool { return p.action == "fail" }) {
		err = nil
	}
	return ended, err
}

func (t tester) read(events io.Reader) (ended []*packageRun, unfinished []string) {
	verbose := slices.Contains(t.args, "-v")
	running, buildOutput := map[string]*packageRun{}, map[string]string{}
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return ended, slices.Sorted(maps.Keys(running))
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line)}
		}
		if verbose || e.Package == "" {
			fmt.Fprint(t.out, e.Output)
		}
		if e.Package == "" {
			buildOutput[e.ImportPath] += e.Output
			continue
		}
		p := running[e.Package]
		if p == nil {
			p = &packageRun{testRun{name: strings.TrimPrefix(e.Package, module)}, map[string]*testRun{}, slices.Contains(t.args, "-race")}
			running[e.Package] = p
		}
		if p.apply(e); p.unfinished() {
			continue
		}
		if !verbose {
			fmt.Fprint(t.out, p.summary())
		}
		if e.FailedBuild != "" {
			p.output.WriteString(buildOutput[e.FailedBuild])
		}
		ended = append(ended, p)
		delete(running, e.Package)
	}
}

// summary is what go test prints without -v.
func (p *packageRun) summary() string {
	if p.action == "fail" {
		return p.text(false)
	}
	output := strings.TrimSuffix(p.output.String(), "\n")
	return output[strings.LastIndexByte(output, '\n')+1:] + "\n"
}
