package main

import (
	"slices"
	"strings"
	"time"
)

type verdict string

const (
	passed     verdict = "passed"
	skipped    verdict = "skipped"    // it belongs to another step
	incomplete verdict = "incomplete" // it could not judge, or has left something out
	failed     verdict = "failed"
	unsafe     verdict = "unsafe" // a safety rule was broken
)

// verdicts go from good to bad.
var verdicts = []verdict{passed, skipped, incomplete, failed, unsafe}

func (v verdict) red() bool { return v == failed || v == unsafe }

// listed says whether a test with this verdict needs attention.
func (v verdict) listed() bool { return v != passed && v != skipped }

func worse(a, b verdict) verdict {
	if slices.Index(verdicts, b) > slices.Index(verdicts, a) {
		return b
	}
	return a
}

// testID is "DIRECTORY TestName". Subtests count towards their test.
type testID string

// wholeStep stands for all that a step does outside its tests.
const wholeStep testID = "(the step)"

// attempt is one run of a test or a step.
type attempt struct {
	Verdict verdict
	Took    time.Duration
	Note    string `json:",omitempty"`
	Excerpt string `json:",omitempty"` // from the output of a failure
}

// results has the attempts of one run.
type results map[testID]attempt

// add keeps the worse verdict of a test that is there already.
func (r results) add(id testID, a attempt) {
	old := r[id]
	a.Verdict = worse(old.Verdict, a.Verdict)
	a.Took += old.Took
	a.Note = strings.Trim(old.Note+"; "+a.Note, "; ")
	a.Excerpt = old.Excerpt + a.Excerpt
	r[id] = a
}

// worst does not count skips.
func (r results) worst() verdict {
	worst := passed
	for _, a := range r {
		if a.Verdict.listed() {
			worst = worse(worst, a.Verdict)
		}
	}
	return worst
}

// excerpt returns the first and the last lines of a long output.
func excerpt(output string) string {
	const kept = 30
	lines := strings.SplitAfter(output, "\n")
	if len(lines) > 2*kept {
		lines = slices.Replace(lines, kept, len(lines)-kept, "[…]\n")
	}
	return strings.Join(lines, "")
}
