package cib

import (
	"github.com/tdewolff/parse/v2"
	"github.com/tdewolff/parse/v2/xml"

	"systole/crm/api/exit"
)

// This file refuses XML that is too large for a change of a running cluster, before any of it is built. The limits are no part
// of [Parse] or [CIB.Apply], which must always accept what an earlier release has written to the log.

// MaxResources is the most primitives that a configuration may have. It is twice the number with which the
// scheduler's speed is measured.
const MaxResources = 10_000

const (
	// maxRequestElements bounds the elements and comments of a request. The largest configuration, 10 MiB, would reach it only
	// with 21 bytes for each element; an nvpair alone has more.
	maxRequestElements = 500_000
	// The next two bound the parser's memory for names (see attrPrefix). A form is a tag with the names of its attributes, in
	// their order. No element of a CIB has more than 30 attributes, and all forms of a CIB have a few thousand names.
	maxAttributes   = 200
	maxNamesInForms = 20_000
)

// CheckRequest returns an error with [exit.Config] if the XML documents of one change exceed a limit. It stops reading at the
// limit, and does not report malformed XML. current is the root of the CIB that is to be changed. If it is nil, resources are
// not counted.
func CheckRequest(current *Element, documents ...string) error {
	m := requestMeter{current: current, forms: map[string]bool{}}
	for _, document := range documents {
		if err := m.read(document); err != nil {
			return err
		}
	}
	return nil
}

// requestMeter adds up the sizes of the documents of one change.
type requestMeter struct {
	current       *Element
	resourceLimit int             // 0 until a document has more than MaxResources
	elements      int             // including comments
	namesInForms  int             // the tags and attribute names in all of forms
	forms         map[string]bool // those seen so far, such as "nvpair id name value"
}

// read adds a document to the counts, and returns an error as soon as one exceeds its limit.
func (m *requestMeter) read(document string) error {
	// The lexer writes into its input, and needs room for one more byte.
	lexer := xml.NewLexer(parse.NewInputBytes(append(make([]byte, 0, len(document)+1), document...)))
	var form []byte // of the current element
	primitives := 0 // in this document
	attributes := 0 // of the current element
	for {
		switch kind, _ := lexer.Next(); kind {
		case xml.ErrorToken: // the end of the document, or malformed XML
			return nil
		case xml.CommentToken:
			m.elements++
		case xml.StartTagToken:
			m.elements++
			form, attributes = append(form[:0], lexer.Text()...), 0
			if string(form) == "primitive" {
				primitives++
			}
		case xml.AttributeToken:
			form, attributes = append(append(form, ' '), lexer.Text()...), attributes+1
		case xml.StartTagCloseToken, xml.StartTagCloseVoidToken:
			if !m.forms[string(form)] {
				m.forms[string(form)] = true
				m.namesInForms += 1 + attributes
			}
		}
		switch {
		case m.elements > maxRequestElements:
			return exit.Errorf(exit.Config, "the change has more than %d XML elements, which is the limit: split it into smaller changes", maxRequestElements)
		case attributes > maxAttributes:
			return exit.Errorf(exit.Config, "an element of the change has more than %d attributes, which is the limit: use nvpair elements for parameters", maxAttributes)
		case m.namesInForms > maxNamesInForms:
			return exit.Errorf(exit.Config, "the change has too many different tags and attribute names for a CIB: check that it is the right file")
		case m.tooManyResources(primitives):
			return exit.Errorf(exit.Config, "the change has more than %d resources, which is the limit for a configuration: move some resources to a second cluster", MaxResources)
		}
	}
}

// tooManyResources reports whether one document may not have that many primitives. A configuration that is over the limit
// already can still be written back.
func (m *requestMeter) tooManyResources(primitives int) bool {
	if primitives <= MaxResources || m.current == nil {
		return false
	}
	if m.resourceLimit == 0 {
		m.resourceLimit = max(MaxResources, CountResources(m.current))
	}
	return primitives > m.resourceLimit
}

// CountResources returns the number of primitives in the CIB with this root.
func CountResources(root *Element) (n int) {
	for e := range All(root.Path("configuration", "resources")) {
		if e.name == "primitive" {
			n++
		}
	}
	return n
}
