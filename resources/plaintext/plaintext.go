// Package plaintext reads the texts that people have saved or pasted, and words messages for them.
//
// Every file and text from people must first pass [Read]. Read never guesses: what it does not understand stays as it is, and
// [Problem] describes it. [Clipped], [Abridged] and [Some] keep messages for people short.
package plaintext

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read returns a document in UTF-8, without a byte-order mark, and with lines that end with \n. The mark also tells UTF-16. Bytes of
// another encoding stay: see [Comment] and [Problem].
func Read(doc []byte) []byte {
	doc, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), doc) // bad UTF-16 is replaced, so there is no error
	doc = bytes.ReplaceAll(doc, []byte("\n\ufeff"), []byte("\n"))        // where files were joined
	if bytes.IndexByte(doc, '\r') < 0 {
		return doc
	}
	doc = regexp.MustCompile(windowsEnds).ReplaceAll(doc, []byte("\n"))
	if bytes.Count(doc, []byte("\r")) > bytes.Count(doc, []byte("\n")) { // an old Mac's, perhaps with a line added since
		doc = bytes.ReplaceAll(doc, []byte("\r"), []byte("\n"))
	}
	return doc
}

// windowsEnds matches the line ends of Windows, also with a doubled \r. A \r elsewhere belongs to a value.
const windowsEnds = `\r+\n`

// Comment cleans a text that only people read, such as a comment. Bytes that are not UTF-8 become U+FFFD, and control
// characters are removed.
func Comment(s string) string {
	return strings.Map(func(r rune) rune {
		if control(r) {
			return -1
		}
		return r
	}, s)
}

// control reports whether a character is a control character, which no text should have.
func control(r rune) bool {
	whitespace := r == '\t' || r == '\n' || r == '\r'
	return r < ' ' && !whitespace || r == 0xfffe || r == 0xffff
}

// Problem says in one sentence why a line cannot be part of a configuration or an XML document; "" if it can.
func Problem(line string) string {
	for i, r := range line {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(line[i:], "\ufffd"):
			return fmt.Sprintf("the byte 0x%02x is not UTF-8: the file was saved in an older encoding; save it as UTF-8", line[i])
		case r == 0:
			return "unexpected NUL byte: the file may be in UTF-16 without a byte-order mark; save it as UTF-8"
		case control(r):
			return fmt.Sprintf("unexpected control character (%U): delete it", r)
		}
	}
	return ""
}
