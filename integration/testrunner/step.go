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
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// This file runs one step, and collects its results.

// logDir has the output of the last run of each step.
const logDir = "build/verify"

// run runs .ci/step. The output goes to out, and to a log.
func (st step) run(ctx context.Context, out io.Writer) (results, error) {
	began := time.Now()
	if err := os.MkdirAll(logDir, 0o755); err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(logDir, st.name+".log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	fmt.Fprintf(out, "== %s: running since %s, see %s\n", st.name, began.Format(time.TimeOnly), log.Name())
	output, pipe := io.Pipe()
	cmd := exec.CommandContext(ctx, ".ci/step", st.name)
	cmd.Env = append(os.Environ(), reportEnv+"=1")
	cmd.Stdout, cmd.Stderr = pipe, pipe
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second // a process that a test has left behind may keep the pipe open
	go func() { pipe.CloseWithError(cmd.Run()) }()
	all, text, err := readStep(output, io.MultiWriter(log, out))
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	whole := judgeStep(text, err != nil && !errors.Is(err, exec.ErrWaitDelay))
	whole.Took = time.Since(began)
	all.add(wholeStep, whole)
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
