package cib

import (
	"io"
	"strings"
)

// chunkSize is roughly how many bytes of a large document are written at a time. A growing buffer would copy the whole
// document in one step that cannot be preempted, and a garbage collection that waits for it would stall the whole program.
const chunkSize = 32 << 10

// String returns the element as XML, indented, without a final line end.
func (e *Element) String() string {
	var pieces []string
	rest := e.appendIndented(nil, 0, func(b []byte) { pieces = append(pieces, string(b)) })
	return strings.TrimSuffix(strings.Join(append(pieces, string(rest)), ""), "\n")
}

// AppendXML appends the element as cibadmin prints it: one element per line, indented by two spaces, with a final newline.
func (e *Element) AppendXML(b []byte) []byte { return e.appendIndented(b, 0, nil) }

// WriteTo writes the text of [Element.AppendXML] to w, in chunks.
func (e *Element) WriteTo(w io.Writer) (written int64, err error) {
	write := func(b []byte) {
		if err == nil {
			var n int
			n, err = w.Write(b)
			written += int64(n)
		}
	}
	write(e.appendIndented(nil, 0, write))
	return written, err
}

// appendIndented appends e at the given depth. Unless flush is nil, it passes each full chunk to flush and reuses b.
func (e *Element) appendIndented(b []byte, depth int, flush func([]byte)) []byte {
	if flush != nil && len(b) >= chunkSize {
		flush(b)
		b = b[:0]
	}
	for range depth {
		b = append(b, "  "...)
	}
	if e.name == commentName {
		return append(appendComment(b, e.Text()), '\n')
	}
	b = e.appendStart(b)
	switch {
	case len(e.children) == 0 && e.Text() == "":
		return append(b, "/>\n"...)
	case len(e.children) == 0:
		b = appendEscaped(append(b, '>'), e.Text(), false)
	default:
		b = append(appendEscaped(append(b, '>'), e.Text(), false), '\n')
		for _, c := range e.children {
			b = c.appendIndented(b, depth+1, flush)
		}
		for range depth {
			b = append(b, "  "...)
		}
	}
	return append(append(append(b, "</"...), e.name...), ">\n"...)
}

// AppendCompact appends the element as XML without white space between elements.
func (e *Element) AppendCompact(b []byte) []byte {
	if e.name == commentName {
		return appendComment(b, e.Text())
	}
	b = e.appendStart(b)
	if len(e.children) == 0 && e.Text() == "" {
		return append(b, "/>"...)
	}
	b = appendEscaped(append(b, '>'), e.Text(), false)
	for _, c := range e.children {
		b = c.AppendCompact(b)
	}
	return append(append(append(b, "</"...), e.name...), '>')
}

func (e *Element) appendStart(b []byte) []byte {
	b = append(append(b, '<'), e.name...)
	for _, a := range e.Attrs() {
		b = append(append(append(b, ' '), a.Name...), `="`...)
		b = append(appendEscaped(b, a.Value, true), '"')
	}
	return b
}

// appendComment writes a comment. It inserts spaces where the text has "--" or ends in "-", which XML forbids.
func appendComment(b []byte, text string) []byte {
	for strings.Contains(text, "--") {
		text = strings.ReplaceAll(text, "--", "- -")
	}
	if strings.HasSuffix(text, "-") {
		text += " "
	}
	return append(append(append(b, "<!--"...), text...), "-->"...)
}

// appendEscaped appends s, escaped so that a parser reads the same text back. In attributes, tabs and newlines are escaped too,
// because a parser would turn them into spaces. Characters that XML cannot hold become U+FFFD.
func appendEscaped(b []byte, s string, inAttr bool) []byte {
	copied := 0
	for i, r := range s {
		var escaped string
		switch {
		case r == '&':
			escaped = "&amp;"
		case r == '<':
			escaped = "&lt;"
		case r == '>':
			escaped = "&gt;"
		case r == '\'' && inAttr:
			escaped = "&apos;"
		case r == '"' && inAttr:
			escaped = "&quot;"
		case r == '\r':
			escaped = "&#13;"
		case r == '\n' && inAttr:
			escaped = "&#10;"
		case r == '\t' && inAttr:
			escaped = "&#9;"
		case r >= ' ' && r < 0xD800 || isChar(r) && r != '\uFFFD':
			continue
		default: // a control character, or bytes that are not UTF-8
			escaped = "\uFFFD"
		}
		b = append(append(b, s[copied:i]...), escaped...)
		copied = i + len(string(r))
		if r == '\uFFFD' && !strings.HasPrefix(s[i:], "\uFFFD") {
			copied = i + 1 // one byte that is not UTF-8
		}
	}
	return append(b, s[copied:]...)
}
