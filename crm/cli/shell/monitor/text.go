package monitor

import (
	"strings"

	"github.com/clipperhouse/displaywidth"

	"systole/crm/view/display"
	"systole/resources/plaintext"
)

// Style is the emphasis of a text. It never carries meaning alone, because a terminal may have no colours.
type Style uint8

// The styles.
const (
	Plain    Style = iota
	Quiet          // headings, and what is as it should be
	Good           // a resource runs, or a node is online
	Warning        // the services run, but something is wrong
	Alert          // a service is down, or may be
	Selected       // the resource or node that keys act on
)

// Span is a text of one style.
type Span struct {
	Text  string
	Style Style
}

// Line is a line of the screen.
type Line []Span

func line(style Style, text string) Line { return Line{{clean(text), style}} }

// String returns the text without styles.
func (l Line) String() string {
	var b strings.Builder
	for _, s := range l {
		b.WriteString(s.Text)
	}
	return strings.TrimRight(b.String(), " ")
}

func plain(lines []Line) []string {
	var texts []string
	for _, l := range lines {
		texts = append(texts, l.String())
	}
	return texts
}

// clean neutralizes control characters, so that a name or message cannot control the terminal.
func clean(text string) string { return display.OneLine(text) }

// cut shortens a text to width by replacing its middle with "..", because long names often differ only at the end.
func cut(text string, width int) string {
	if displaywidth.String(text) <= width {
		return text
	}
	if width < 6 {
		return displaywidth.TruncateString(text, max(width, 0), "")
	}
	const mark = ".."
	head := displaywidth.TruncateString(text, (width-len(mark)+1)/2, "")
	room := width - len(mark) - displaywidth.String(head)
	tail := text
	for g := displaywidth.StringGraphemes(text); displaywidth.String(tail) > room && g.Next(); {
		tail = strings.TrimPrefix(tail, g.Value())
	}
	return head + mark + tail
}

// fit cuts or pads a text to exactly width.
func fit(text string, width int) string {
	text = cut(clean(text), width)
	return text + strings.Repeat(" ", max(width-displaywidth.String(text), 0))
}

// wrap breaks a text into lines at its blanks, and indents the continuation lines. width must be at least 8.
func wrap(text string, width int) []string {
	text = clean(text)
	if displaywidth.String(text) <= width {
		return []string{text}
	}
	start := len(text) - len(strings.TrimLeft(text, " *"))
	lead, indent := text[:min(start, width/2)], strings.Repeat(" ", min(start+2, width/2))
	var words []string
	for word := range strings.SplitSeq(strings.TrimRight(text[start:], " "), " ") {
		for displaywidth.String(word) > width-len(indent) { // a word that is wider than the screen
			head := displaywidth.TruncateString(word, width-len(indent), "")
			words, word = append(words, head), strings.TrimPrefix(word, head)
		}
		words = append(words, word)
	}
	return plaintext.Wrap(words, width, lead, indent)
}
