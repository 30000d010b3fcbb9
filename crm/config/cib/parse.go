package cib

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
	"unsafe"

	"systole/resources/plaintext"

	"github.com/tdewolff/parse/v2"
	"github.com/tdewolff/parse/v2/xml"
)

// These are the default limits of [Parse]. A CIB of 5000 resources on 16 nodes is about 60 MB, and nests at most 20 deep.
const (
	DefaultMaxBytes = 256 << 20
	DefaultMaxDepth = 100
)

// Limit changes a bound of [Parse].
type Limit func(*parser)

// MaxBytes bounds the size of the document.
func MaxBytes(n int) Limit { return func(p *parser) { p.maxBytes = n } }

// SyntaxError is a document that is not well-formed, or beyond a bound.
type SyntaxError struct {
	Line int // 1-based
	Msg  string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("XML line %d: %s", e.Line, e.Msg) }

// Parse reads one XML document and returns its root. It is strict about well-formedness, and refuses document types, and bytes
// that are not UTF-8, whatever encoding is declared. Processing instructions, comments outside the root and white space around text are dropped; other comments
// become children named "#comment". The error is a [*SyntaxError].
func Parse(doc []byte, limits ...Limit) (*Element, error) {
	p := &parser{maxBytes: DefaultMaxBytes, line: 1, symbols: make(map[string]*symbol, 64), textSlabSize: min(len(doc), textSlab)}
	for _, l := range limits {
		l(p)
	}
	if len(doc) > p.maxBytes {
		return nil, p.errorf("document of %d bytes is larger than the limit of %d", len(doc), p.maxBytes)
	}
	if bytes.IndexByte(doc[:min(len(doc), 2)], 0) >= 0 { // the lexer would find an element without a name
		return nil, p.errorf("%s", plaintext.Problem("\x00"))
	}
	p.lex = xml.NewLexer(parse.NewInputBytes(lexerInput(doc)))
	for {
		if err := p.next(); err == io.EOF {
			return p.root, nil
		} else if err != nil {
			return nil, err
		}
	}
}

// lexerInput returns a copy of a document, because the lexer writes into it, and needs room for one more byte.
func lexerInput(doc []byte) []byte {
	doc = append(make([]byte, 0, len(doc)+1), bytes.TrimPrefix(doc, []byte("\xef\xbb\xbf"))...)
	if bytes.IndexByte(doc, '\r') >= 0 { // line ends become \n (XML 1.0, 2.11)
		doc = bytes.ReplaceAll(doc, []byte("\r\n"), []byte("\n"))
		doc = bytes.ReplaceAll(doc, []byte("\r"), []byte("\n"))
	}
	return doc
}

// parser holds the state of one Parse. For speed, it allocates elements and values in batches ("slabs").
type parser struct {
	lex      *xml.Lexer
	line     int
	maxBytes int

	root    *Element
	open    []frame            // the elements whose end tag is still to come, innermost last
	kids    []*Element         // children of all open elements, innermost last
	symbols map[string]*symbol // the interned names

	elementSlabSize int // the size of the last element slab
	elementSlab     []Element
	childSlab       []*Element
	values          []string        // attribute values of the current tag; its spare capacity is the slab
	texts           strings.Builder // the slab for attribute values
	textSlabSize    int             // the size of a new slab for texts
}

// frame is an element whose end tag has not been seen.
type frame struct {
	e        *Element
	kidsFrom int // where its children begin in parser.kids
	text     []byte
}

func (p *parser) errorf(format string, args ...any) error {
	return &SyntaxError{p.line, fmt.Sprintf(format, args...)}
}

// next processes the lexer's next token. It returns io.EOF at the end of the document.
func (p *parser) next() error {
	kind, data := p.lex.Next()
	if err := p.token(kind, data); err != nil {
		return err
	}
	p.line += bytes.Count(data, newline)
	return nil
}

var newline = []byte("\n")

func (p *parser) token(kind xml.TokenType, data []byte) error {
	switch kind {
	case xml.ErrorToken:
		return p.end()
	case xml.StartTagToken:
		return p.startTag(data)
	case xml.EndTagToken:
		if !bytes.HasSuffix(data, []byte(">")) {
			return p.errorf("end tag is missing its closing >")
		}
		return p.endTag(string(p.lex.Text()))
	case xml.TextToken:
		return p.textToken(data)
	case xml.CDATAToken:
		if !bytes.HasSuffix(data, []byte("]]>")) || len(p.open) == 0 {
			return p.errorf("CDATA section is unterminated or outside the root element")
		}
		if err := p.checkChars(p.lex.Text()); err != nil {
			return err
		}
		f := &p.open[len(p.open)-1]
		f.text = append(f.text, p.lex.Text()...)
		return nil
	case xml.CommentToken:
		return p.comment(data)
	case xml.StartTagPIToken:
		return p.instruction()
	case xml.DOCTYPEToken:
		return p.errorf("a document type declaration is not allowed in a CIB: remove it")
	}
	return p.errorf("unexpected %s", kind)
}

// end checks that the document is complete when the lexer has no more tokens. It returns io.EOF if so.
func (p *parser) end() error {
	if err := p.lex.Err(); err != io.EOF {
		return p.errorf("NUL byte in document")
	}
	if len(p.open) > 0 {
		e := p.open[len(p.open)-1].e
		return p.errorf("document ends inside <%s>, which was opened on line %d", e.name, e.line)
	}
	if p.root == nil {
		return p.errorf("document has no root element")
	}
	return io.EOF
}

func (p *parser) startTag(data []byte) error {
	name := p.lex.Text()
	if !isName(name) {
		return p.errorf("%q is not an element name", clip(name))
	}
	if len(p.open) == 0 && p.root != nil {
		return p.errorf("second root element <%s>", name)
	}
	if len(p.open) >= DefaultMaxDepth {
		return p.errorf("elements nest deeper than %d", DefaultMaxDepth)
	}
	s, line := p.intern(name).noAttrs, p.line
	for {
		kind, data := p.lex.Next()
		switch kind {
		case xml.StartTagCloseVoidToken, xml.StartTagCloseToken:
			p.line += bytes.Count(data, newline)
			p.begin(s, line, kind == xml.StartTagCloseVoidToken)
			return nil
		case xml.AttributeToken:
			var err error
			if s, err = p.attribute(s, data); err != nil {
				return err
			}
		default:
			return p.errorf("unterminated tag <%s>", s.name)
		}
	}
}

// begin adds the element whose start tag has been read.
func (p *parser) begin(s *attrPrefix, line int, closed bool) {
	e := p.newElement(p.takeAttrs(s), line)
	if p.root == nil {
		p.root = e
	} else {
		p.kids = append(p.kids, e)
	}
	if !closed {
		p.open = append(p.open, frame{e: e, kidsFrom: len(p.kids)})
	}
}

// attribute reads one attribute. s stands for the tag and the attribute names read so far; the result includes the new name.
func (p *parser) attribute(s *attrPrefix, data []byte) (*attrPrefix, error) {
	name, quoted := p.lex.Text(), p.lex.AttrVal()
	p.line += bytes.Count(data, newline) // the lexer has already made blanks of line ends inside the value
	if !isName(name) {
		return nil, p.errorf("<%s>: %q is not an attribute name", s.name, clip(name))
	}
	if !isSpace(data[0]) {
		return nil, p.errorf("<%s>: no white space before attribute %s", s.name, name)
	}
	if len(quoted) < 2 || quoted[0] != '"' && quoted[0] != '\'' || quoted[len(quoted)-1] != quoted[0] {
		return nil, p.errorf("<%s>: the value of attribute %s must be enclosed in straight quotes", s.name, name)
	}
	quoted = quoted[1 : len(quoted)-1]
	if bytes.IndexByte(quoted, '<') >= 0 {
		return nil, p.errorf("<%s>: < in the value of attribute %s must be escaped as &lt;", s.name, name)
	}
	value, err := p.unescape(quoted)
	if err != nil {
		return nil, err
	}
	next := s.with(p.intern(name))
	if next == nil {
		return nil, p.errorf("<%s>: duplicate attribute %s", s.name, name)
	}
	if value != next.lastValue { // most values repeat, and can share their memory
		next.lastValue = p.keep(value)
	}
	p.addValue(next.lastValue)
	return next, nil
}

func (p *parser) endTag(name string) error {
	if len(p.open) == 0 {
		return p.errorf("end tag </%s> without a start tag", name)
	}
	f := p.open[len(p.open)-1]
	if f.e.name != name {
		return p.errorf("end tag </%s> does not match <%s>, which was opened on line %d", name, f.e.name, f.e.line)
	}
	p.close()
	return nil
}

func (p *parser) close() {
	f := p.open[len(p.open)-1]
	f.e.children = p.newChildren(p.kids[f.kidsFrom:])
	p.kids = p.kids[:f.kidsFrom]
	p.open = p.open[:len(p.open)-1]
	if text := bytes.Trim(f.text, xmlSpace); len(text) > 0 {
		f.e.attributes = f.e.WithText(string(text)).attributes
	}
}

func (p *parser) textToken(data []byte) error {
	if len(bytes.TrimLeft(data, xmlSpace)) == 0 {
		if len(p.open) > 0 && len(p.open[len(p.open)-1].text) > 0 {
			f := &p.open[len(p.open)-1]
			f.text = append(f.text, data...)
		}
		return nil
	}
	if len(p.open) == 0 {
		return p.errorf("text %q outside the root element", clip(data))
	}
	if bytes.Contains(data, []byte("]]>")) {
		return p.errorf("]]> in text must be escaped as ]]&gt;")
	}
	text, err := p.unescape(data)
	if err != nil {
		return err
	}
	f := &p.open[len(p.open)-1]
	f.text = append(f.text, text...)
	return nil
}

func (p *parser) comment(data []byte) error {
	if !bytes.HasSuffix(data, []byte("-->")) || len(data) < len("<!---->") {
		return p.errorf("unterminated comment")
	}
	text := data[len("<!--") : len(data)-len("-->")]
	if bytes.Contains(text, []byte("--")) || bytes.HasSuffix(text, []byte("-")) {
		return p.errorf("-- inside a comment")
	}
	if len(p.open) > 0 { // a comment may be in any encoding
		p.kids = append(p.kids, p.newElement(attributesOf(nil, commentName, nil, Clean(string(text))), p.line))
	}
	return nil
}

const commentName = "#comment"

// instruction skips <?…?>. The lexer reads its inside as attributes.
func (p *parser) instruction() error {
	target := string(p.lex.Text())
	if !isName([]byte(target)) {
		return p.errorf("processing instruction without a name")
	}
	for {
		kind, data := p.lex.Next()
		p.line += bytes.Count(data, newline)
		switch kind {
		case xml.StartTagClosePIToken:
			return nil
		case xml.AttributeToken:
			v := strings.Trim(string(p.lex.AttrVal()), `"'`)
			if target == "xml" && string(p.lex.Text()) == "version" && v != "1.0" {
				return p.errorf("XML version %q: only 1.0 is supported", v)
			}
		default:
			return p.errorf("unterminated processing instruction %s", target)
		}
	}
}

// unescape resolves the five entities and character references of XML.
func (p *parser) unescape(raw []byte) (string, error) {
	if err := p.checkChars(raw); err != nil {
		return "", err
	}
	amp := bytes.IndexByte(raw, '&')
	if amp < 0 {
		return unsafeString(raw), nil
	}
	out := make([]byte, 0, len(raw))
	for amp >= 0 {
		out = append(out, raw[:amp]...)
		raw = raw[amp+1:]
		semicolon := bytes.IndexByte(raw, ';')
		if semicolon < 0 {
			return "", p.errorf("a literal & must be escaped as &amp;")
		}
		r, ok := entity(string(raw[:semicolon]))
		if !ok {
			return "", p.errorf("unknown entity &%s;", clip(raw[:semicolon]))
		}
		out = utf8.AppendRune(out, r)
		raw = raw[semicolon+1:]
		amp = bytes.IndexByte(raw, '&')
	}
	return string(append(out, raw...)), nil
}

// unsafeString returns part of the document as a string without copying. It is valid only until the end of the current tag.
func unsafeString(part []byte) string { return unsafe.String(unsafe.SliceData(part), len(part)) }

func entity(name string) (rune, bool) {
	switch name {
	case "amp":
		return '&', true
	case "lt":
		return '<', true
	case "gt":
		return '>', true
	case "quot":
		return '"', true
	case "apos":
		return '\'', true
	}
	digits, isRef := strings.CutPrefix(name, "#")
	if !isRef {
		return 0, false
	}
	base := rune(10)
	if hex, isHex := strings.CutPrefix(digits, "x"); isHex {
		digits, base = hex, 16
	}
	if digits == "" {
		return 0, false
	}
	var r rune
	for _, c := range digits {
		d := rune(strings.IndexRune("0123456789abcdef", c|0x20)) // 0x20 makes a letter lower case
		if '0' <= c && c <= '9' {
			d = c - '0'
		}
		if d < 0 || d >= base || c > 'f' {
			return 0, false
		}
		if r = r*base + d; r > utf8.MaxRune {
			return 0, false
		}
	}
	return r, isChar(r)
}

// checkChars refuses bytes that are not UTF-8 and characters XML 1.0 excludes.
func (p *parser) checkChars(b []byte) error {
	for i := 0; i < len(b); {
		if c := b[i]; c < utf8.RuneSelf {
			if c < ' ' && c != '\t' && c != '\n' && c != '\r' {
				return p.errorf("control character %#02x", c)
			}
			i++
			continue
		}
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n == 1 {
			return p.errorf("byte %#02x is not UTF-8: save the document as UTF-8", b[i])
		}
		if !isChar(r) {
			return p.errorf("character %#U is not allowed in XML", r)
		}
		i += n
	}
	return nil
}

// isChar checks the Char production of XML 1.0.
func isChar(r rune) bool {
	whitespace := r == '\t' || r == '\n' || r == '\r'
	return whitespace || ' ' <= r && r <= 0xD7FF || 0xE000 <= r && r <= 0xFFFD || 0x10000 <= r && r <= utf8.MaxRune
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

func (p *parser) newElement(a attributes, line int) *Element {
	if len(p.elementSlab) == 0 {
		p.elementSlabSize = min(2*p.elementSlabSize+2, 128) // start small: any element that is kept holds on to its whole slab
		p.elementSlab = make([]Element, p.elementSlabSize)
	}
	e := &p.elementSlab[0]
	p.elementSlab = p.elementSlab[1:]
	e.attributes, e.line = a, int32(line)
	return e
}

// textSlab is room for the values of many elements.
const textSlab = 64 << 10

// keep copies a value out of the document.
func (p *parser) keep(value string) string {
	if p.texts.Cap()-p.texts.Len() < len(value) {
		p.texts.Reset()
		p.texts.Grow(max(p.textSlabSize, len(value)))
	}
	p.texts.WriteString(value)
	return p.texts.String()[p.texts.Len()-len(value):]
}

// addValue appends an attribute value of the current tag. If the slab is full, it moves the tag's values to a new one.
func (p *parser) addValue(value string) {
	if n := len(p.values); n == cap(p.values) {
		p.values = append(make([]string, 0, max(8, 8*p.elementSlabSize, 2*n)), p.values...)
	}
	p.values = append(p.values, value)
}

// takeAttrs returns the attributes of the tag just read, and leaves the rest of the slab for the next tag.
func (p *parser) takeAttrs(s *attrPrefix) attributes {
	n := len(p.values)
	a := attributes{s.layout, p.values[:n:n]}
	p.values = p.values[n:]
	return a
}

func (p *parser) newChildren(kids []*Element) []*Element {
	n := len(kids)
	if n == 0 {
		return nil
	}
	if len(p.childSlab) < n {
		p.childSlab = make([]*Element, max(2*p.elementSlabSize, n))
	}
	children := p.childSlab[:n:n]
	p.childSlab = p.childSlab[n:]
	copy(children, kids)
	return children
}

type symbol struct {
	text    string
	noAttrs *attrPrefix // the root of the trie for tags of this name
}

func (p *parser) intern(name []byte) *symbol {
	if w, ok := p.symbols[string(name)]; ok {
		return w
	}
	w := &symbol{text: string(name)}
	w.noAttrs = &attrPrefix{layout: &layout{name: w.text}}
	p.symbols[w.text] = w
	return w
}

func clip(b []byte) string {
	const most = 40
	if len(b) > most {
		return string(b[:most]) + "…"
	}
	return string(b)
}
