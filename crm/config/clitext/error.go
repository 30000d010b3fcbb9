package clitext

import "fmt"

// SyntaxError is a mistake in a text: where it is, what is wrong and what to do.
type SyntaxError struct {
	// Line is the number of the line, from 1; 0 for words of a command line.
	Line int
	// Word is the wrong word; "" if something is missing at the end of the statement.
	Word string
	Msg  string
}

func (e *SyntaxError) Error() string {
	s := ""
	if e.Line > 0 {
		s = fmt.Sprintf("line %d: ", e.Line)
	}
	if e.Word != "" {
		s += fmt.Sprintf("at %q: ", e.Word)
	}
	return s + e.Msg
}

// errorAt makes a SyntaxError for a word.
func errorAt(w word, format string, args ...any) error {
	return &SyntaxError{Line: w.line, Word: w.text, Msg: fmt.Sprintf(format, args...)}
}
