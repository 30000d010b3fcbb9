package importer

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/redact"
	"systole/resources/plaintext"
)

type Outcome uint8

// The outcomes are ordered by how much they matter to the user. A line that is marked several times keeps the highest.
const (
	// Unread is the initial outcome. It is printed as "not supported", so that no line can be dropped silently.
	Unread Outcome = iota
	Comment
	// Needless is a line that was understood, but that the result does not need.
	Needless
	Taken       // imported with the same meaning
	Changed     // imported, but it works differently
	Unsupported // not imported
)

func (f Outcome) String() string {
	switch f {
	case Comment:
		return "comment"
	case Needless:
		return "not needed"
	case Taken:
		return "taken over"
	case Changed:
		return "changed"
	case Unread, Unsupported:
		return "not supported"
	}
	return fmt.Sprintf("outcome %d", f)
}

// Place is a line of a source file, counted from 1; 0 is the whole file.
type Place struct {
	File string
	Line int
}

func (p Place) String() string {
	if p.Line == 0 {
		return p.File
	}
	return fmt.Sprintf("%s:%d", p.File, p.Line)
}

type Line struct {
	Place
	Text    string
	Outcome Outcome
	Notes   []string // how it was changed, or why it has no counterpart
}

// Report records the outcome of every source line. Importers mark the lines as they go, and call [Report.Finish].
type Report struct {
	Names Resolver // nil resolves no names
	// Unfinished has the IDs of the imported fence devices that cannot work until the user adds a parameter.
	Unfinished []string

	lines   []Line
	index   map[Place]int
	secrets []string // passwords that Finish masks in comments
	// redacted has each note with its passwords masked. That is slow, and an included line may get the same note very often.
	redacted map[string]string
}

// AddFile adds the lines of a file to the report as unread, unless the file is already there. commentChars are those that
// begin a comment. It returns the text to parse: decoded, and with garbled lines blanked (see [plaintext]).
func (r *Report) AddFile(f File, commentChars string) File {
	if r.index == nil {
		r.index, r.redacted = map[Place]int{}, map[string]string{}
	}
	lines := File{Text: string(plaintext.Read([]byte(f.Text)))}.Lines()
	_, alreadyAdded := r.index[Place{f.Name, 1}]
	for i, text := range lines {
		l, toParse := cleanLine(Place{f.Name, i + 1}, text, commentChars)
		lines[i] = toParse
		if !alreadyAdded {
			r.index[l.Place] = len(r.lines)
			r.lines = append(r.lines, l)
		}
	}
	return File{Name: f.Name, Text: strings.Join(lines, "\n")}
}

// cleanLine returns a source line in two forms: for the report, with its passwords masked, and for the parser.
func cleanLine(at Place, source, commentChars string) (l Line, toParse string) {
	code := Uncommented(source, commentChars)
	comment := plaintext.Comment(source[len(code):])
	l = Line{Place: at, Text: masked(plaintext.Comment(code), comment)}
	toParse = plaintext.Typed(code)
	if strings.Contains(toParse, "\u00a0") {
		l.Notes = []string{"the quoted text contains a non-breaking space, perhaps copied from a web page; the import keeps it"}
	}
	toParse += comment
	if strings.TrimSpace(toParse) == "" {
		l.Outcome = Comment
	} else if msg := plaintext.Problem(toParse); msg != "" { // the line is garbled
		l.Outcome, l.Notes = Unsupported, []string{msg}
		return l, ""
	}
	return l, toParse
}

// Uncommented cuts a line at its first unquoted comment character. An apostrophe (it's) or an unclosed quote quotes nothing.
func Uncommented(s, commentChars string) string {
	for i := 0; i < len(s); i++ {
		switch {
		case strings.IndexByte(commentChars, s[i]) >= 0:
			return s[:i]
		case s[i] == '\\':
			i++
		case s[i] == '"' || s[i] == '\'' && (i == 0 || !letter(s[i-1])):
			if n := quotedLen(s[i:]); n > 0 {
				i += n - 1
			}
		}
	}
	return s
}

func letter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

// quotedLen returns the length of the quoted string at the start of s, including its quotes, or 0 if it is not closed.
func quotedLen(s string) int {
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case s[0]:
			return i + 1
		case '\\':
			i++
		}
	}
	return 0
}

// Lines returns the lines of all files, in the order in which the files were added.
func (r *Report) Lines() []Line { return slices.Clone(r.lines) }

// Comment marks a line that has no meaning to the old program, such as a comment or a brace.
func (r *Report) Comment(at Place) { r.mark(at, Comment, "") }

// Needless marks a line that the cluster does not need; the note says why. Importers first mark every line that they
// understand this way, without a note, and later raise those that the result uses to [Taken].
func (r *Report) Needless(at Place, format string, args ...any) {
	r.mark(at, Needless, fmt.Sprintf(format, args...))
}

// Taken marks a line that is imported with the same meaning.
func (r *Report) Taken(at Place) { r.mark(at, Taken, "") }

// Changed marks a line whose purpose is kept by other means; the note says how.
func (r *Report) Changed(at Place, format string, args ...any) {
	r.mark(at, Changed, fmt.Sprintf(format, args...))
}

// Opened adds a warning to the line that names a file, if the [Opener] has only guessed which file is meant.
func (r *Report) Opened(at Place, f File) {
	if f.Guessed {
		r.Changed(at, "no file was found at that path, so %s was read instead: check that it is the right file", f.Name)
	}
}

// Unsupported marks a line whose meaning is lost; the note says why, and what to do.
func (r *Report) Unsupported(at Place, format string, args ...any) {
	r.mark(at, Unsupported, fmt.Sprintf(format, args...))
}

func (r *Report) mark(at Place, f Outcome, note string) {
	if at == (Place{}) { // a default, which has no line
		return
	}
	i, ok := r.index[at]
	if !ok {
		panic("importer: " + at.String() + " is not a line of the source")
	}
	l := &r.lines[i]
	l.Outcome = max(l.Outcome, f)
	if _, known := r.redacted[note]; !known {
		r.redacted[note] = redact.Text(note) // it may quote a command
	}
	note = r.redacted[note]
	if note != "" && !slices.Contains(l.Notes, note) {
		l.Notes = append(l.Notes, note)
	}
}

// Forget resets a line to unread, unless it is unsupported. The caller must mark it again.
func (r *Report) Forget(at Place) {
	if i, ok := r.index[at]; ok && r.lines[i].Outcome != Unsupported {
		r.lines[i].Outcome, r.lines[i].Notes = Unread, nil
	}
}

// Like copies the outcome and the notes of the line other to the line at, which has the same meaning.
func (r *Report) Like(at, other Place) {
	if i, ok := r.index[other]; ok && at != other {
		l := r.lines[i]
		r.mark(at, l.Outcome, "")
		for _, n := range l.Notes {
			r.mark(at, l.Outcome, n)
		}
	}
}

// Remark adds a note on a file that is not reported line by line.
func (r *Report) Remark(file string, f Outcome, text string) {
	r.lines = append(r.lines, Line{Place: Place{File: file}, Outcome: f, Notes: []string{text}})
}

// Lost returns the lines that were not imported.
func (r *Report) Lost() []Line {
	return slices.DeleteFunc(r.Lines(), func(l Line) bool { return l.Outcome != Unread && l.Outcome != Unsupported })
}

// Finish marks the unread lines as unsupported, adds missing notes, and masks secrets in comments.
func (r *Report) Finish() {
	r.maskComments()
	for i := range r.lines {
		switch l := &r.lines[i]; {
		case l.Outcome == Unread:
			l.Outcome = Unsupported
			l.Notes = append(l.Notes, "not understood")
		case l.Outcome == Needless && l.Notes == nil:
			l.Notes = append(l.Notes, "the imported configuration does not need this line")
		}
	}
}

// String formats the report: each line with its number, its outcome and its notes, and then the totals.
func (r *Report) String() string {
	var b strings.Builder
	file := ""
	count := map[Outcome]int{}
	for _, l := range r.lines {
		if l.File != file {
			file = l.File
			fmt.Fprintln(&b, file)
		}
		outcome := l.Outcome.String()
		switch {
		case l.Line == 0:
			count[l.Outcome]++
			fmt.Fprintf(&b, "%7s%-13s  %s\n", "", outcome, plaintext.Clipped(l.Notes[0]))
			continue
		case strings.TrimSpace(l.Text) == "":
			continue
		case l.Outcome == Comment:
			outcome = ""
		}
		count[l.Outcome]++
		fmt.Fprintf(&b, "%5d  %-13s  %s\n", l.Line, outcome, plaintext.Clipped(strings.TrimRight(l.Text, " \t\r")))
		for _, n := range l.Notes {
			fmt.Fprintf(&b, "%22s-> %s\n", "", plaintext.Clipped(n))
		}
	}
	fmt.Fprintf(&b, "%d taken over, %d changed, %d not needed, %d not supported\n", count[Taken], count[Changed], count[Needless], count[Unsupported]+count[Unread])
	return b.String()
}

// Hint returns "; did you mean X?" if an unknown keyword resembles one of the known ones, and otherwise "".
func Hint(keyword string, known []string) string {
	if near := plaintext.Nearest(keyword, known); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}
