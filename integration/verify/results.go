package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"
)

// This file judges the attempts at a step, and stores them.

type verdict string

const (
	passed     verdict = "passed"
	failed     verdict = "failed"
	incomplete verdict = "incomplete"
)

// outcome is how one attempt has ended.
type outcome string

const (
	notRun      outcome = "not run"
	succeeded   outcome = "succeeded"
	leftOut     outcome = "left something out"
	setupFailed outcome = "could not be set up"
	testFailed  outcome = "a test failed"
	unsafe      outcome = "a safety rule was broken"
)

// setupFailure matches what .ci/run prints when a step's packages or machines cannot be had.
var setupFailure = regexp.MustCompile(`(?m)^(E: |debian-root: |MySQL is missing)`)

func judge(step string, success bool, log string) outcome {
	begun := strings.Contains(log, "\n== "+step+" ")
	switch {
	case strings.Contains(log, "SAFETY: "):
		return unsafe
	case success && strings.Contains(log, "left out, since"):
		return leftOut
	case success:
		return succeeded
	case strings.Contains(log, "--- FAIL"):
		return testFailed
	case !begun, setupFailure.MatchString(log):
		return setupFailed
	}
	return testFailed
}

type attempt struct {
	Outcome outcome
	Took    time.Duration
	Log     string
}

// history are the attempts at one step.
type history []attempt

func (h history) last() attempt {
	if len(h) == 0 {
		return attempt{Outcome: notRun}
	}
	return h[len(h)-1]
}

func (h history) verdict() verdict {
	switch h.last().Outcome {
	case succeeded:
		return passed
	case notRun, leftOut:
		return incomplete
	}
	return failed
}

// due says whether the step is to run. Of all failures, only a first attempt that could not be set up is repeated.
func (h history) due() bool {
	mayRetry := len(h) == 1 && h.last().Outcome == setupFailed
	return h.verdict() == incomplete || mayRetry
}

func (h history) note() string {
	if len(h) == 0 {
		return string(notRun)
	}
	var notes []string
	for i, a := range h {
		if a.Outcome != succeeded {
			notes = append(notes, fmt.Sprintf("attempt %d: %s (%s)", i+1, a.Outcome, a.Log))
		}
	}
	return strings.Join(notes, "; ")
}

// results are those of one source tree. Each step has a file of its own, so that several runs can share the work.
type results struct{ dir string }

func (r results) file(step, suffix string) string { return filepath.Join(r.dir, step+"."+suffix) }

var errClaimed = errors.New("another run is at this step")

// claim keeps other runs from a step until the file is closed.
func (r results) claim(step string) (*os.File, error) {
	lock, err := os.Create(r.file(step, "lock"))
	if err != nil {
		return nil, err
	}
	if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return nil, errors.Join(errClaimed, lock.Close())
	}
	return lock, nil
}

func (r results) read(step string) (h history, err error) {
	text, err := os.ReadFile(r.file(step, "json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	return h, err
}

func (r results) write(step string, h history) error {
	text, err := json.MarshalIndent(h, "", "\t")
	if err != nil {
		return err
	}
	return renameio.WriteFile(r.file(step, "json"), text, 0o644)
}
