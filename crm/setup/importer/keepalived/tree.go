package keepalived

import (
	"errors"
	"fmt"
	"strings"

	"systole/crm/setup/importer"
)

// This file parses preprocessed lines into a tree of statements, with keepalived's rules for braces, quotes and escapes.

// statement is a keyword with its words, and the block that belongs to it.
type statement struct {
	at    importer.Place
	words []word
	block []*statement
	open  bool // a { followed the statement; the block may still be empty
}

func (s *statement) keyword() string { return s.words[0].text }

func (s *statement) args() []string {
	args := make([]string, len(s.words)-1)
	for i, w := range s.words[1:] {
		args[i] = w.text
	}
	return args
}

// arg is the nth word after the keyword, "" if there is none.
func (s *statement) arg(n int) string {
	if n+1 < len(s.words) {
		return s.words[n+1].text
	}
	return ""
}

// rest returns all words after the keyword, joined by blanks.
func (s *statement) rest() string { return strings.Join(s.args(), " ") }

// setting returns the first word after the keyword, with its source line.
func (s *statement) setting() setting { return setting{s.at, s.arg(0)} }

// maxDepth limits the nesting of blocks; a valid file needs five levels.
const maxDepth = 32

// tree parses lines. Each is a statement, and those between braces form the block of the statement before. Syntax
// errors are reported, and parsing goes on.
func tree(lines []line, report *importer.Report) ([]*statement, error) {
	root := &statement{}
	open := []*statement{root}
	var errs []error
	problem := func(at importer.Place, msg string) {
		report.Unsupported(at, "%s", msg)
		errs = append(errs, fmt.Errorf("%s: %s", at, msg))
	}
	for _, l := range lines {
		var s *statement // the statement that the next word belongs to; nil if that word begins a new one
		for _, w := range words(l.text) {
			if strings.ContainsFunc(w.text, isControl) {
				report.Changed(l.at, "a line break or control character was replaced by a space, because crm configure and the CIB do not allow such characters")
				w.text = strings.Map(func(r rune) rune {
					if isControl(r) {
						return ' '
					}
					return r
				}, w.text)
			}
			top := open[len(open)-1]
			switch {
			case w.text == "{" && !w.quoted:
				if s == nil && len(top.block) > 0 { // a { on a line of its own belongs to the previous statement
					s = top.block[len(top.block)-1]
				}
				if s == nil || s.open || len(open) > maxDepth {
					problem(l.at, misplacedBlock(len(open)))
					s = &statement{at: l.at, words: []word{w}}
					top.block = append(top.block, s)
				}
				s.open = true
				report.Comment(l.at)
				open = append(open, s)
				s = nil
			case w.text == "}" && !w.quoted:
				if len(open) == 1 {
					problem(l.at, "found } without a matching {")
					continue
				}
				report.Comment(l.at)
				open, s = open[:len(open)-1], nil
			case s == nil:
				s = &statement{at: l.at, words: []word{w}}
				top.block = append(top.block, s)
			default:
				s.words = append(s.words, w)
			}
		}
	}
	for _, s := range open[1:] {
		problem(s.at, fmt.Sprintf("the %s block has no closing }", s.keyword()))
	}
	return root.block, errors.Join(errs...)
}

// isControl reports whether r is a control character, which an escape can produce, but the CIB cannot hold.
func isControl(r rune) bool { return r < ' ' && r != '\t' }

// word is a word of a line without its quotation marks.
type word struct {
	text   string
	quoted bool // at least a part of it was quoted
	// pattern is the word as a regular expression, in which a backslash before a letter is kept.
	pattern string
}

// words splits a line at blanks. Quotes may begin within a word, and allow escapes; an unclosed one is plain text. A
// brace at the end of an unquoted word is a word of its own, as in "virtual_server 192.0.2.1 80{".
func words(s string) []word {
	var out []word
	for s = strings.TrimLeft(s, " \t"); s != ""; s = strings.TrimLeft(s, " \t") {
		var text, pattern strings.Builder
		w, i := word{}, 0
		for i < len(s) && s[i] != ' ' && s[i] != '\t' {
			if inner, ok := quotation(s[i:]); ok {
				w.quoted = true
				text.WriteString(unescaped(inner, false))
				pattern.WriteString(unescaped(inner, true))
				i += len(inner) + 2
				continue
			}
			text.WriteByte(s[i])
			pattern.WriteByte(s[i])
			i++
		}
		w.text, w.pattern, s = text.String(), pattern.String(), s[i:]
		out = append(out, splitBraces(w)...)
	}
	return out
}

// quotation returns the contents of the quoted string at the start of s.
func quotation(s string) (inner string, ok bool) {
	if s[0] != '"' && s[0] != '\'' {
		return "", false
	}
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case s[0]:
			return s[1:i], true
		case '\\':
			i++
		}
	}
	return "", false
}

// splitBraces splits unbalanced braces off the end of an unquoted word. Those of ${NAME} and x{2} are balanced, and stay.
func splitBraces(w word) []word {
	open, closed := strings.Count(w.text, "{"), strings.Count(w.text, "}")
	last := len(w.text) - 1
	unbalanced := open > closed && strings.HasSuffix(w.text, "{") || open < closed && strings.HasSuffix(w.text, "}")
	if w.quoted || last < 1 || !unbalanced {
		return []word{w}
	}
	brace := word{text: w.text[last:]}
	w.text, w.pattern = w.text[:last], w.pattern[:last]
	return append(splitBraces(w), brace)
}

// escapes has the escape sequences of one letter.
var escapes = map[byte]byte{'a': '\a', 'b': '\b', 'E': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// unescaped resolves \n and the like, \101, \x41 and \cA, and drops any other backslash. With isRegexp, it resolves only
// \\ and escaped quotes.
func unescaped(s string, isRegexp bool) string {
	if strings.IndexByte(s, '\\') < 0 {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' || i+1 == len(s) {
			b.WriteByte(s[i])
			continue
		}
		i++
		c := s[i]
		control, known := escapes[c]
		value, n := number(s[i:])
		switch {
		case isRegexp && c != '\\' && c != '"' && c != '\'':
			b.WriteByte('\\')
			b.WriteByte(c)
		case known:
			b.WriteByte(control)
		case n > 0:
			b.WriteByte(value)
			i += n - 1
		case c == 'c' && i+1 < len(s):
			i++
			b.WriteByte(s[i] & 0x1f)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// number reads up to three octal digits, or x and hexadecimal digits. n is the number of bytes that it has used.
func number(s string) (value byte, n int) {
	base, limit := 8, 3
	if s[0] == 'x' {
		n, base, limit = 1, 16, len(s)
	}
	first := n
	for ; n < len(s) && n < limit; n++ {
		d := strings.IndexByte("0123456789abcdef", s[n]|0x20)
		if d < 0 || d >= base {
			break
		}
		value = value*byte(base) + byte(d)
	}
	if n == first {
		return 0, 0
	}
	return value, n
}

// misplacedBlock says why no block can begin inside so many others.
func misplacedBlock(depth int) string {
	if depth > maxDepth {
		return fmt.Sprintf("found more than %d nested blocks; check for a missing }", maxDepth)
	}
	return "found { without a keyword before it"
}
