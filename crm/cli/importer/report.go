package importer

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/redact"
	"systole/resources/plaintext"
)

// Fate is what became of a source line.
type Fate uint8

// The fates, from the least to the most that a reader has to know. Where a line
// holds several things, the greatest is the line's.
const (
	// Unread is where every line begins. A line that no part of an importer
	// named stays so, and is printed as not supported: nothing can be dropped silently.
	Unread Fate = iota
	Comment
	// Needless is a line that was understood and that nothing of the result needs.
	Needless
	Taken
	Changed
	Unsupported
)

func (f Fate) String() string {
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
	return fmt.Sprintf("fate %d", f)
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

// Line is one source line in the report.
type Line struct {
	Place
	Text  string
	Fate  Fate
	Notes []string // how it was changed, or why it has no counterpart
}

// Report tells for every line of the source what became of it.
type Report struct {
	Names Names // nil knows none
	// Unfinished are the fence devices that lack a parameter.
	Unfinished []string

	lines   []Line
	index   map[Place]int
	secrets []string
}

// Add puts all lines of a file into the report, as yet unread. Blank lines are
// comments. A file that is there already is not added again. It returns the file
// as it is to be read: comments, which begin with one of the marks, in any encoding, and
// without lines that nobody can have meant (see [plaintext]).
func (r *Report) Add(f File, marks string) File {
	if r.index == nil {
		r.index = map[Place]int{}
	}
	lines := File{Text: string(plaintext.Read([]byte(f.Text)))}.Lines()
	_, again := r.index[Place{f.Name, 1}]
	for i, text := range lines {
		code := Uncommented(text, marks)
		comment := plaintext.Comment(text[len(code):])
		l := Line{Place: Place{f.Name, i + 1}, Text: masked(plaintext.Comment(code), comment)}
		text = plaintext.Typed(code)
		if strings.Contains(text, "\u00a0") {
			l.Notes = []string{"the quoted text contains a non-breaking space, perhaps copied from a web page; the import keeps it"}
		}
		text += comment
		lines[i] = text
		if strings.TrimSpace(text) == "" {
			l.Fate = Comment
		} else if msg := plaintext.Problem(text); msg != "" {
			l.Fate, l.Notes = Unsupported, []string{msg}
			lines[i] = ""
		}
		if !again {
			r.index[l.Place] = len(r.lines)
			r.lines = append(r.lines, l)
		}
	}
	return File{Name: f.Name, Text: strings.Join(lines, "\n")}
}

// Uncommented is a line up to a character that begins a comment. One between
// quotation marks does not; one without an end, or after a letter, is an apostrophe.
func Uncommented(s, marks string) string {
	for i := 0; i < len(s); i++ {
		switch {
		case strings.IndexByte(marks, s[i]) >= 0:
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

// quotedLen is how long a text between quotation marks is, with them; 0 without an end.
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

// Lines are the lines of all files, in the order in which files were added.
func (r *Report) Lines() []Line { return slices.Clone(r.lines) }

// Comment marks a line that says nothing to the program.
func (r *Report) Comment(at Place) { r.mark(at, Comment, "") }

// Needless marks a line that says nothing to the cluster; the note says why. An
// importer marks each line that it understands so, without a note, and then as
// taken over what its result is made of.
func (r *Report) Needless(at Place, format string, args ...any) {
	r.mark(at, Needless, fmt.Sprintf(format, args...))
}

// Taken marks a line whose meaning is kept: the result has something that is made of it.
func (r *Report) Taken(at Place) { r.mark(at, Taken, "") }

// Changed marks a line whose purpose is kept by other means; the note says how.
func (r *Report) Changed(at Place, format string, args ...any) {
	r.mark(at, Changed, fmt.Sprintf(format, args...))
}

// Opened tells at the line that names a file if it is only a guess that this is the file.
func (r *Report) Opened(at Place, f File) {
	if f.Guessed {
		r.Changed(at, "no file was found at that path, so %s was read instead: check that it is the right file", f.Name)
	}
}

// Unsupported marks a line whose meaning is lost; the note says why, and what to do.
func (r *Report) Unsupported(at Place, format string, args ...any) {
	r.mark(at, Unsupported, fmt.Sprintf(format, args...))
}

func (r *Report) mark(at Place, f Fate, note string) {
	if at == (Place{}) { // a default, which no line says
		return
	}
	i, ok := r.index[at]
	if !ok {
		panic("importer: " + at.String() + " is not a line of the source")
	}
	l := &r.lines[i]
	l.Fate = max(l.Fate, f)
	note = redact.Text(note) // it may quote a command
	if note != "" && !slices.Contains(l.Notes, note) {
		l.Notes = append(l.Notes, note)
	}
}

// Forget takes back what was said of a line, unless it is lost. It must be marked again.
func (r *Report) Forget(at Place) {
	if i, ok := r.index[at]; ok && r.lines[i].Fate != Unsupported {
		r.lines[i].Fate, r.lines[i].Notes = Unread, nil
	}
}

// Like marks a line that says the same as another one: what became of that became of it.
func (r *Report) Like(at, other Place) {
	if i, ok := r.index[other]; ok && at != other {
		l := r.lines[i]
		r.mark(at, l.Fate, "")
		for _, n := range l.Notes {
			r.mark(at, l.Fate, n)
		}
	}
}

// Remark adds what became of something in a file that is not reported line by line.
func (r *Report) Remark(file string, f Fate, text string) {
	r.lines = append(r.lines, Line{Place: Place{File: file}, Fate: f, Notes: []string{text}})
}

// Lost are the lines without a counterpart.
func (r *Report) Lost() []Line {
	return slices.DeleteFunc(r.Lines(), func(l Line) bool { return l.Fate != Unread && l.Fate != Unsupported })
}

// Settle gives lines that nobody named their reason, and masks the comments.
func (r *Report) Settle() {
	r.maskComments()
	for i := range r.lines {
		switch l := &r.lines[i]; {
		case l.Fate == Unread:
			l.Fate = Unsupported
			l.Notes = append(l.Notes, "not understood")
		case l.Fate == Needless && l.Notes == nil:
			l.Notes = append(l.Notes, "the imported configuration does not need this line")
		}
	}
}

// String is the report as people read it: each line with its number, its fate
// and the notes below it; then the counts.
func (r *Report) String() string {
	var b strings.Builder
	file := ""
	count := map[Fate]int{}
	for _, l := range r.lines {
		if l.File != file {
			file = l.File
			fmt.Fprintln(&b, file)
		}
		fate := l.Fate.String()
		switch {
		case l.Line == 0:
			count[l.Fate]++
			fmt.Fprintf(&b, "%7s%-13s  %s\n", "", fate, plaintext.Clipped(l.Notes[0]))
			continue
		case strings.TrimSpace(l.Text) == "":
			continue
		case l.Fate == Comment:
			fate = ""
		}
		count[l.Fate]++
		fmt.Fprintf(&b, "%5d  %-13s  %s\n", l.Line, fate, plaintext.Clipped(strings.TrimRight(l.Text, " \t\r")))
		for _, n := range l.Notes {
			fmt.Fprintf(&b, "%22s-> %s\n", "", plaintext.Clipped(n))
		}
	}
	fmt.Fprintf(&b, "%d taken over, %d changed, %d not needed, %d not supported\n", count[Taken], count[Changed], count[Needless], count[Unsupported]+count[Unread])
	return b.String()
}
