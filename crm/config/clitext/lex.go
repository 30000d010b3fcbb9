package clitext

import (
	"slices"
	"strings"
	"unicode"

	"systole/crm/config/cib"
	"systole/resources/plaintext"
)

// This file divides a text into statements and words: it knows quotation marks, comments and continued lines, but no
// keywords.

// word is one word of a statement, without quotation marks.
type word struct {
	text   string
	quoted bool // it began with a quotation mark, so it is not a keyword
	eq     int  // position of the first = outside quotation marks, else of the first inside; -1 without one
	line   int
}

// Statement is one statement of the language; it may have been written over several lines.
type Statement struct {
	words    []word
	comments []string // the comment lines before it, without line ends
	raw      string   // everything after the first word, as it was written; for xml
}

// Line returns the number of the line where the statement begins, from 1; 0 if it was made by FromArgs.
func (s Statement) Line() int { return s.words[0].line }

// Keyword returns the first word.
func (s Statement) Keyword() string { return s.words[0].text }

// Args returns the words after the keyword, without quotation marks.
func (s Statement) Args() []string {
	args := make([]string, 0, len(s.words)-1)
	for _, w := range s.words[1:] {
		args = append(args, w.text)
	}
	return args
}

// Skip returns the statement without its first n words. At least one word must be left.
func (s Statement) Skip(n int) Statement {
	s.words = s.words[n:]
	for range n {
		_, s.raw, _ = cutSpace(s.raw)
	}
	return s
}

// FromArgs makes a statement from the arguments of a program. args must not be empty.
func FromArgs(args []string) Statement {
	s := Statement{raw: strings.Join(args[1:], " ")}
	for _, a := range args {
		eq := strings.IndexByte(a, '=')
		s.words = append(s.words, word{text: a[:eq+1] + plaintext.Value(a[eq+1:]), eq: eq})
	}
	return s
}

// unquoted removes the quotation marks around the values and words of a statement made by [FromArgs]. Scripts for crmsh pass
// arguments such as ip="10.0.0.1" with literal quotes, which crmsh strips. Around text with spaces, the quotes stay in the value.
func (s Statement) unquoted() Statement {
	if s.Line() > 0 { // parsed from a text, so the lexer has handled the quotes
		return s
	}
	s.words = slices.Clone(s.words)
	for i, w := range s.words {
		text := unenclosed(w.text)
		eq := strings.IndexByte(text, '=')
		s.words[i] = word{text: text[:eq+1] + unenclosed(text[eq+1:]), eq: eq}
	}
	return s
}

// unenclosed removes the quotation marks around s, unless s contains white space or further marks of that kind.
func unenclosed(s string) string {
	for _, mark := range []string{`"`, `'`} {
		parts := strings.Split(s, mark)
		enclosed := len(parts) == 3 && parts[0] == "" && parts[2] == ""
		if enclosed && !strings.ContainsFunc(s, unicode.IsSpace) {
			return parts[1]
		}
	}
	return s
}

// XMLStatement returns an xml statement with the element.
func XMLStatement(e *cib.Element) Statement {
	return Statement{words: []word{{text: "xml", eq: -1}}, raw: e.String()}
}

// Statements splits a text into statements, one per line. A backslash at the end of a line continues it. A line that begins with
// # is a comment, and belongs to the next statement. Words are split as in a shell: quotes group them, and a backslash escapes
// the next character (in double quotes only " and \, in single quotes none). [plaintext] cleans up text from word processors.
func Statements(text string) ([]Statement, error) {
	var out []Statement
	var comments []string
	lines := strings.Split(string(plaintext.Read([]byte(text))), "\n")
	for i, line := range lines {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			line = plaintext.Comment(line)
			lines[i] = line
		}
		if msg := plaintext.Problem(line); msg != "" {
			return nil, &SyntaxError{Line: i + 1, Msg: msg}
		}
	}
	for i := 0; i < len(lines); {
		start := i
		line := strings.TrimSpace(lines[i])
		i++
		switch {
		case line == "":
			continue
		case line[0] == '#':
			comments = append(comments, line)
			continue
		}
		logical := []string{line}
		for strings.HasSuffix(logical[len(logical)-1], "\\") {
			last := len(logical) - 1
			logical[last] = strings.TrimRightFunc(strings.TrimSuffix(logical[last], "\\"), unicode.IsSpace)
			if i == len(lines) {
				break
			}
			logical = append(logical, strings.TrimSpace(lines[i]))
			i++
		}
		s, err := statement(logical, start+1)
		if err != nil {
			return nil, err
		}
		if s.words == nil {
			continue
		}
		s, ok := withoutPrompt(s)
		if !ok {
			continue
		}
		s.comments, comments = comments, nil
		out = append(out, s)
	}
	return out, nil
}

// statement splits the lines of one statement into words. firstLine is the number of the first of these lines.
func statement(lines []string, firstLine int) (Statement, error) {
	var s Statement
	joined := strings.TrimSpace(strings.Join(lines, "\n"))
	keyword, rest, _ := cutSpace(joined)
	s.raw = rest
	if keyword == "xml" {
		s.words = []word{{text: keyword, eq: -1, line: firstLine}}
		return s, nil
	}
	l := lexer{line: firstLine}
	for _, r := range plaintext.Typed(joined) {
		l.next(r)
	}
	if l.quote != 0 {
		return Statement{}, &SyntaxError{Line: l.word.line, Msg: "the quote is not closed; add " + string(l.quote)}
	}
	l.end()
	s.words = l.words
	return s, nil
}

func cutSpace(s string) (before, after string, found bool) {
	i := strings.IndexFunc(s, unicode.IsSpace)
	if i < 0 {
		return s, "", false
	}
	return s[:i], strings.TrimSpace(s[i:]), true
}

type lexer struct {
	words  []word
	word   word
	buf    strings.Builder
	inWord bool
	quote  rune // the open quotation mark
	escape bool // after a backslash
	line   int
}

func (l *lexer) next(r rune) {
	if !l.inWord && !unicode.IsSpace(r) {
		l.inWord = true
		l.word = word{line: l.line, eq: -1, quoted: r == '"' || r == '\''}
	}
	switch {
	case l.escape:
		if l.quote == '"' && r != '"' && r != '\\' {
			l.buf.WriteByte('\\')
		}
		l.buf.WriteRune(r)
		l.escape = false
	case r == '\\' && l.quote != '\'':
		l.escape = true
	case l.quote != 0 && r == l.quote:
		l.quote = 0
	case l.quote != 0 && r == '\n': // a line continued inside quotation marks, as crmsh joins it
		l.buf.WriteByte(' ')
	case l.quote != 0:
		l.buf.WriteRune(r)
	case r == '"' || r == '\'':
		l.quote = r
	case unicode.IsSpace(r):
		l.end()
	default:
		if r == '=' && l.word.eq < 0 {
			l.word.eq = l.buf.Len()
		}
		l.buf.WriteRune(r)
	}
	if r == '\n' {
		l.line++
	}
}

func (l *lexer) end() {
	if !l.inWord {
		return
	}
	if l.escape {
		l.buf.WriteByte('\\')
		l.escape = false
	}
	l.word.text = l.buf.String()
	if l.word.eq < 0 { // programs write 'name=value'
		l.word.eq = strings.IndexByte(l.word.text, '=')
	}
	l.words = append(l.words, l.word)
	l.buf.Reset()
	l.inWord = false
}

// quote writes a value so that Statements reads it as one word. It needs no quotation marks if it has only letters,
// digits and the characters - _ .
func quote(s string) string {
	if s != "" && strings.IndexFunc(s, needsQuote) < 0 {
		return s
	}
	var b strings.Builder
	b.WriteByte('"')
	for i := 0; i < len(s); i++ {
		c := s[i]
		readAsEscape := c == '\\' && (i+1 == len(s) || s[i+1] == '"' || s[i+1] == '\\') // other backslashes are literal
		if c == '"' || readAsEscape {
			b.WriteByte('\\')
		}
		b.WriteByte(c)
	}
	b.WriteByte('"')
	return b.String()
}

func needsQuote(r rune) bool {
	alphanumeric := r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z'
	return !alphanumeric && !strings.ContainsRune("-_.", r)
}
