package cib

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/bits"
)

// This file is the XML parser's fast path. It reads "plain" tags, the way that programs write them: ASCII names, one space
// before each attribute, and values in double quotes. That takes a fifth of the lexer's time, because tags repeat:
//
//	<nvpair id="a" name="ip" value="10.0.0.1"/>
//	<nvpair id="b" name="ip" value="10.0.0.2"/>
//
// In the second line, the parser predicts the tag and each attribute name from the first, and recognizes ` name="ip"` with one
// comparison. At anything else, such as id='a' or character data, it stops, and [Parse] hands over to the lexer. So this file
// never reports an error, and must build exactly the tree that the lexer would ([FuzzPlain]).

const (
	notPlain = -1                 // returned in place of an offset if the text is not plain, or is cut off
	eachByte = 0x0101010101010101 // eachByte*c is a word that has c in all eight bytes
)

// ParsePlain is like [Parse], but reads the document in chunks, so that a large one is never in memory as a whole. It accepts
// only plain XML, as this package writes it, and returns nil for any other document.
func ParsePlain(r io.Reader) *Element { return parsePlain(r, make([]byte, 0, 256<<10)) }

func parsePlain(r io.Reader, window []byte) *Element {
	p := newParser(textSlab, nil)
	for {
		n, err := io.ReadFull(r, window[len(window):cap(window)])
		window = window[:len(window)+n]
		unread := window[p.plain(window, 0):]
		window = window[:copy(window, unread)]
		if err == nil && len(window) < cap(window) {
			continue // some tags were read, so there is room for more input
		}
		atEOF := err == io.EOF || err == io.ErrUnexpectedEOF
		rootClosed := p.root != nil && len(p.open) == 0
		if atEOF && rootClosed && len(bytes.TrimLeft(window, xmlSpace)) == 0 {
			return p.root
		}
		return nil
	}
}

// plain reads plain tags, beginning at offset from. It returns the offset after the last one.
func (p *parser) plain(doc []byte, from int) int {
	for {
		at, lines := skipIndent(doc, from)
		p.line += lines
		end := p.plainTag(doc, at)
		if end == notPlain {
			p.line -= lines // the white space will be read again
			return from
		}
		from = end
	}
}

// skipIndent returns the offset after any spaces and newlines, and the number of newlines.
func skipIndent(doc []byte, at int) (end, lines int) {
	for at < len(doc) && (doc[at] == ' ' || doc[at] == '\n') {
		if at+8 <= len(doc) && binary.LittleEndian.Uint64(doc[at:]) == eachByte*' ' {
			at += 8
			continue
		}
		if doc[at] == '\n' {
			lines++
		}
		at++
	}
	return at, lines
}

// plainTag reads one start tag, end tag or comment. It returns the offset after it, or notPlain.
func (p *parser) plainTag(doc []byte, at int) int {
	depth := len(p.open)
	afterRoot := depth == 0 && p.root != nil
	afterText := depth > 0 && len(p.open[depth-1].text) > 0 // white space may be part of that text
	if afterRoot || afterText || depth >= p.maxDepth || len(doc)-at < len("<a/>") || doc[at] != '<' {
		return notPlain
	}
	switch {
	case doc[at+1] == '/' && depth > 0:
		return p.plainEndTag(doc, at+len("</"))
	case doc[at+1] == '!' && depth > 0:
		return p.plainComment(doc, at)
	}
	tag, at := p.plainName(doc, at+len("<"), p.tag.next)
	if tag == nil {
		return notPlain
	}
	p.tag.next, p.tag = tag, tag
	at, attrs := p.plainAttributes(doc, at, tag.noAttrs)
	if attrs == nil {
		p.values = p.values[:0]
		return notPlain
	}
	selfClosing := doc[at] == '/'
	p.begin(attrs, p.line, selfClosing)
	if selfClosing {
		return at + len("/>")
	}
	return at + len(">")
}

// plainEndTag closes the innermost element if its name and ">" are at the offset. It returns the offset after them, or notPlain.
func (p *parser) plainEndTag(doc []byte, at int) int {
	name := p.open[len(p.open)-1].e.name
	end := at + len(name)
	if end >= len(doc) || doc[end] != '>' || string(doc[at:end]) != name {
		return notPlain
	}
	p.close()
	return end + len(">")
}

// plainComment reads a comment without carriage returns. It returns the offset after it, or notPlain.
func (p *parser) plainComment(doc []byte, at int) int {
	length := bytes.Index(doc[at:], []byte("-->"))
	if length < 0 {
		return notPlain
	}
	comment := doc[at : at+length+len("-->")]
	if !bytes.HasPrefix(comment, []byte("<!--")) || bytes.IndexByte(comment, '\r') >= 0 || p.comment(comment) != nil {
		return notPlain
	}
	p.line += bytes.Count(comment, newline)
	return at + len(comment)
}

// plainAttributes reads the attributes of a start tag, and appends their values to p.values. It returns the offset of the
// closing ">" or "/>", and s extended by the attributes' names; that is nil if something is not plain.
func (p *parser) plainAttributes(doc []byte, at int, s *attrPrefix) (int, *attrPrefix) {
	for {
		if next := s.predicted; next != nil && next.lastText != nil && bytes.HasPrefix(doc[at:], next.lastText) {
			p.addValue(next.lastValue) // name and value are the same as the last time
			s, at = next, at+len(next.lastText)
			continue
		}
		switch {
		case at+1 >= len(doc):
			return at, nil
		case doc[at] == '>', doc[at] == '/' && doc[at+1] == '>':
			return at, s
		case doc[at] != ' ':
			return at, nil
		}
		name, equals := p.plainName(doc, at+1, s.predictedName)
		if name == nil || equals+1 >= len(doc) || doc[equals] != '=' || doc[equals+1] != '"' {
			return at, nil
		}
		if s = s.with(name); s == nil {
			return at, nil // a duplicate attribute
		}
		value, quote := p.plainValue(doc, equals+len(`="`))
		if quote == notPlain {
			return at, nil
		}
		s.lastValue = p.keep(value)
		s.lastText = append(s.lastText[:0], doc[at:quote+1]...)
		p.addValue(s.lastValue)
		at = quote + 1
	}
}

// plainValue returns a decoded attribute value, which may point into doc, and the offset of its closing quote, or notPlain.
func (p *parser) plainValue(doc []byte, from int) (string, int) {
	special := indexSpecial(doc, from)
	if special == notPlain {
		return "", notPlain
	}
	if doc[special] == '"' {
		return unsafeString(doc[from:special]), special
	}
	rest := bytes.IndexByte(doc[special:], '"')
	if rest < 0 || bytes.ContainsAny(doc[special:special+rest], "<\t\n\r") {
		return "", notPlain
	}
	value, err := p.unescape(doc[from : special+rest])
	if err != nil {
		return "", notPlain
	}
	return value, special + rest
}

// indexSpecial returns the offset of the next double quote, &, <, control character or non-ASCII byte. It tests eight bytes at
// a time, and returns notPlain when fewer are left. (w - eachByte*n) &^ w sets the top bit in each byte of w that is below n.
// A borrow can also set it in later bytes, so only the first hit is reliable.
func indexSpecial(doc []byte, at int) int {
	for ; at+8 <= len(doc); at += 8 {
		w := binary.LittleEndian.Uint64(doc[at:])     // non-ASCII bytes have their top bit set already
		quoteOrAmp := (w | eachByte*4) ^ eachByte*'&' // zero bytes for " and &, which differ only in the bit 4
		less := w ^ eachByte*'<'                      // zero bytes for <
		control := (w - eachByte*' ') &^ w
		markup := (quoteOrAmp-eachByte)&^quoteOrAmp | (less-eachByte)&^less
		if hits := (w | control | markup) & (eachByte * 0x80); hits != 0 {
			return at + bits.TrailingZeros64(hits)/8
		}
	}
	return notPlain
}

// plainName reads a name, trying the predicted one (which may be nil) first. It returns nil if there is no name, and the end offset.
func (p *parser) plainName(doc []byte, from int, predicted *symbol) (*symbol, int) {
	if predicted != nil {
		if end := from + len(predicted.text); end < len(doc) && !asciiName[doc[end]&0x7f] && string(doc[from:end]) == predicted.text {
			return predicted, end
		}
	}
	end := from
	for end < len(doc) && doc[end] < 0x80 && asciiName[doc[end]] && doc[end] != ':' {
		end++
	}
	name := doc[from:end]
	if known := p.symbols[string(name)]; known != nil || !isName(name) {
		return known, end
	}
	return p.intern(name), end
}
