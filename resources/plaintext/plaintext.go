// Package plaintext makes text readable that people have saved or pasted in unusual forms: with a byte-order mark, in
// UTF-16, with the line ends of Windows or an old Mac, with comments in an older encoding, or with quotation marks from
// a word processor.
//
// Every file and text from people must first pass [Read]. Read never guesses: what it does not understand stays as it is, and
// [Problem] describes it. [Clipped], [Abridged] and [Some] keep messages for people short.
package plaintext

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// mark is the byte-order mark in UTF-8.
var mark = []byte("\ufeff")

// Read returns a document in UTF-8, without byte-order marks and with lines that end with \n. If the document already has that
// form, it is returned without copying. Bytes of an unknown encoding stay: see [Comment] and [Problem].
func Read(doc []byte) []byte {
	doc = bytes.TrimRight(doc, "\x1a") // the end of a text on DOS
	doc = decodeDeclared(bytes.TrimPrefix(decodeUTF16(doc), mark))
	if ordinary(doc) {
		return doc
	}
	if bytes.HasPrefix(doc, []byte("<")) && !utf8.Valid(doc) { // XML whose comments may be in an old encoding
		doc = regexp.MustCompile(xmlComment).ReplaceAllFunc(doc, func(c []byte) []byte { return []byte(Comment(string(c))) })
	}
	if joined := append([]byte("\n"), mark...); bytes.Contains(doc, joined) { // the marks of concatenated files
		doc = bytes.ReplaceAll(doc, joined, []byte("\n"))
	}
	if bytes.IndexByte(doc, '\x1b') >= 0 {
		doc = regexp.MustCompile(colours).ReplaceAll(doc, nil)
	}
	if bytes.IndexByte(doc, '\r') < 0 {
		return doc
	}
	doc = regexp.MustCompile(windowsEnds).ReplaceAll(doc, []byte("\n"))
	if bytes.Count(doc, []byte("\r")) > bytes.Count(doc, []byte("\n")) { // an old Mac's, perhaps with a line added since
		doc = bytes.ReplaceAll(doc, []byte("\r"), []byte("\n"))
	}
	return doc
}

// ordinary reports whether Read need not change anything in a document. It checks one part after the other, because that
// is faster for a large document.
func ordinary(doc []byte) bool {
	for part := range slices.Chunk(doc, 16<<10) {
		if bytes.IndexByte(part, '\r') >= 0 || bytes.IndexByte(part, '\x1b') >= 0 || bytes.IndexByte(part, mark[0]) >= 0 || !utf8.Valid(part) {
			return false
		}
	}
	return true
}

// colours matches the control sequences for colours on a terminal, which may have been saved with a program's output.
const colours = `\x1b\[[0-9;]*[mK]`

// windowsEnds matches the line ends of Windows, also with a doubled \r. A \r elsewhere belongs to a value.
const windowsEnds = `\r+\n`

const xmlComment = `(?s)<!--.*?-->`

// decodeUTF16 converts a UTF-16 document, recognised by its byte-order mark or a zero byte in its first character, to UTF-8.
func decodeUTF16(doc []byte) []byte {
	var order binary.ByteOrder
	switch {
	case len(doc) < 2 || len(doc)%2 != 0:
		return doc
	case doc[0] == 0xff && doc[1] == 0xfe, doc[0] != 0 && doc[1] == 0:
		order = binary.LittleEndian
	case doc[0] == 0xfe && doc[1] == 0xff, doc[0] == 0 && doc[1] != 0:
		order = binary.BigEndian
	default:
		return doc
	}
	units := make([]uint16, len(doc)/2)
	for i := range units {
		units[i] = order.Uint16(doc[2*i:])
	}
	return []byte(string(utf16.Decode(units)))
}

// declaration matches the encoding at the beginning of an XML document.
const declaration = `^\s*<\?xml\s[^>]*?encoding=["']([A-Za-z0-9._-]+)["']`

// decodeDeclared converts an XML document that declares Latin-1 to UTF-8, and corrects the declaration, also one of
// UTF-16. Documents in other encodings stay as they are; the XML parser will refuse them.
func decodeDeclared(doc []byte) []byte {
	head := doc[:min(len(doc), 256)]
	if !bytes.Contains(head, []byte("encoding")) {
		return doc
	}
	m := regexp.MustCompile(declaration).FindSubmatchIndex(head)
	if m == nil {
		return doc
	}
	switch name := strings.ToLower(string(doc[m[2]:m[3]])); name { // m[2]:m[3] is the name of the encoding
	case "iso-8859-1", "latin1", "windows-1252":
		if !utf8.Valid(doc) {
			doc = []byte(decodeWindows1252(string(doc)))
		}
	case "utf-16", "utf-16le", "utf-16be":
	default:
		return doc
	}
	return bytes.Join([][]byte{doc[:m[2]], []byte("UTF-8"), doc[m[3]:]}, nil)
}

// windows has the characters of Windows-1252 from 0x80 to 0x9f. The others are those of Latin-1.
var windows = []rune("€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009dž\u009f")

// Comment cleans a text that only people read, such as a comment. Bytes that are not UTF-8 are read as Windows-1252,
// which may be wrong. Control characters are removed.
func Comment(s string) string {
	return strings.Map(func(r rune) rune {
		if control(r) {
			return -1
		}
		return r
	}, decodeWindows1252(s))
}

// control reports whether a character is a control character, which no text should have.
func control(r rune) bool {
	whitespace := r == '\t' || r == '\n' || r == '\r'
	return r < ' ' && !whitespace || r == 0xfffe || r == 0xffff
}

func decodeWindows1252(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		if c := s[0]; r == utf8.RuneError && n == 1 {
			r = rune(c)
			if c < 0xa0 {
				r = windows[c-0x80]
			}
		}
		b.WriteRune(r)
		s = s[n:]
	}
	return b.String()
}

// Problem says in one sentence why a line cannot be part of a configuration or an XML document; "" if it can.
func Problem(line string) string {
	for i, r := range line {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(line[i:], "\ufffd"):
			return fmt.Sprintf("the byte 0x%02x is not UTF-8: the file was saved in an older encoding; save it as UTF-8", line[i])
		case control(r):
			return fmt.Sprintf("unexpected control character (%U): delete it", r)
		}
	}
	return ""
}
