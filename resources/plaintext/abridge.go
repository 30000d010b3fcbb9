package plaintext

import (
	"fmt"
	"strings"
)

// This file bounds messages that quote their input, so that a wrong file is not printed back.

const (
	longestLine = 4096 // bytes; longer than any message that quotes no input
	clippedEnd  = 150  // bytes kept at each end of a longer line, which say where the error is and what to do
	maxErrors   = 50   // more than a person makes in one file
	firstErrors = 5    // how many errors are shown of a list that exceeds maxErrors
)

// Clipped shortens an overlong line by leaving out its middle.
func Clipped(line string) string {
	if len(line) <= longestLine {
		return line
	}
	return strings.ToValidUTF8(line[:clippedEnd]+"…"+line[len(line)-clippedEnd:], "")
}

// Abridged wraps an error that has one message per line, so that it shows only the first few of very many. nil stays nil.
func Abridged(err error) error {
	if err == nil {
		return nil
	}
	return abridged{err}
}

type abridged struct{ whole error }

func (a abridged) Unwrap() error { return a.whole }

func (a abridged) Error() string {
	lines := strings.Split(a.whole.Error(), "\n")
	if len(lines) > maxErrors {
		rest := fmt.Sprintf("%d more errors are not shown; check that this is the right file", len(lines)-firstErrors)
		lines = append(lines[:firstErrors], rest)
	}
	for i, line := range lines {
		lines[i] = Clipped(line)
	}
	return strings.Join(lines, "\n")
}
