package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// This file runs one step, and collects its results.

// run runs .ci/step. The output goes to a log, and to echo.
func (st step) run(ctx context.Context, out, echo io.Writer, commit string, env ...string) (results, error) {
	began := time.Now()
	if err := os.MkdirAll(resultsDir, 0o755); err != nil {
		return nil, err
	}
	log, err := os.Create(st.file(began.Format("20060102-150405.000") + ".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	fmt.Fprintf(out, "== %s: running since %s, see %s\n", st.name, began.Format(time.TimeOnly), log.Name())
	output, pipe := io.Pipe()
	cmd := exec.CommandContext(ctx, ".ci/step", st.name)
	cmd.Env = slices.Concat(os.Environ(), env, []string{reportEnv + "=1"})
	cmd.Stdout, cmd.Stderr = pipe, pipe
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second // a process that a test has left behind may keep the pipe open
	go func() { pipe.CloseWithError(cmd.Run()) }()
	all, text, err := readStep(output, io.MultiWriter(log, echo))
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	all.add(wholeStep, judgeStep(text, err != nil && !errors.Is(err, exec.ErrWaitDelay)))
	for id, a := range all {
		a.Commit, a.Log = commit, log.Name()
		if id == wholeStep {
			a.Took = time.Since(began)
		}
		all[id] = a
	}
	fmt.Fprintf(out, "== %s: %s after %v\n", st.name, all.worst(), time.Since(began).Round(time.Second))
	return all, nil
}

// readStep separates the results of testrunner test from the rest of a step's output, which it also copies to log.
func readStep(output io.Reader, log io.Writer) (all results, text string, err error) {
	all = results{}
	var rest strings.Builder
	for lines := bufio.NewReader(output); err == nil; {
		var line string
		line, err = lines.ReadString('\n')
		line, report, found := strings.Cut(line, reportMark)
		fmt.Fprint(io.MultiWriter(&rest, log), line)
		var reported results
		if found && json.Unmarshal([]byte(report), &reported) != nil {
			all.add(wholeStep, attempt{Verdict: failed, Note: "the results of some tests are unreadable"})
		}
		for id, a := range reported {
			all.add(id, a)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return all, rest.String(), err
}

var (
	failedTarget = regexp.MustCompile(`(?m)^make\S* \*\*\* \[(?:\S+ )?(\S+)\] Error`)
	leftOutLine  = regexp.MustCompile(`(?m)^left out, since .*`)
)

// judgeStep judges what a step does outside its tests, which have no part in its exit status.
func judgeStep(output string, exitFailed bool) attempt {
	if !exitFailed {
		if line := leftOutLine.FindString(output); line != "" {
			return attempt{Verdict: incomplete, Note: line}
		}
		return attempt{Verdict: passed}
	}
	a := attempt{Verdict: failed, Excerpt: excerpt(output)}
	if strings.Contains(output, safetyMark) {
		a.Verdict = unsafe
	}
	for _, m := range failedTarget.FindAllStringSubmatch(output, -1) {
		a.Note += "make " + m[1] + "; "
	}
	return a
}
