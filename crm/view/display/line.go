package display

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// OneLine makes a text safe for a terminal: control characters, line breaks and bidirectional overrides become "?".
func OneLine(text string) string { return sanitize(strings.ReplaceAll(text, "\t", " "), "") }

// Folded is [OneLine] for the output of an agent or a server. Each run of blanks and control characters becomes one blank.
func Folded(text string) string {
	return OneLine(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f }), " "))
}

// Lines is [OneLine] for a text that is laid out already: its line feeds and tabs stay.
func Lines(text string) string { return sanitize(text, "\n\t") }

// String returns the text of the line, sanitized as by [OneLine], except that the tabs between its columns stay.
func (l Line) String() string { return sanitize(l.Text, "\t") }

func sanitize(text, keep string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= ' ' && r <= '~', strings.ContainsRune(keep, r), r == '\u200c', r == '\u200d': // some languages are spelt with these zero-width joiners
			return r
		case r == utf8.RuneError, unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp):
			return '?'
		}
		return r
	}, text)
}

// Sentence adds a full stop, unless the text is empty, has one, or is a question.
func Sentence(text string) string {
	if text == "" || strings.ContainsRune(".?", rune(text[len(text)-1])) {
		return text
	}
	return text + "."
}
