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

// results are those of one source tree.
type results struct {
	dir   string
	steps map[string]history
}

func openResults(dir string) (results, error) {
	r := results{dir, map[string]history{}}
	text, err := os.ReadFile(r.file())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = os.MkdirAll(dir, 0o755)
	case err == nil:
		err = json.Unmarshal(text, &r.steps)
	}
	return r, err
}

func (r results) file() string { return filepath.Join(r.dir, "results.json") }

func (r results) nextLog(step string) string {
	return filepath.Join(r.dir, fmt.Sprintf("%s.%d.log", step, len(r.steps[step])+1))
}

func (r results) add(step string, a attempt) error {
	r.steps[step] = append(r.steps[step], a)
	text, err := json.MarshalIndent(r.steps, "", "\t")
	if err != nil {
		return err
	}
	return renameio.WriteFile(r.file(), text, 0o644)
}
