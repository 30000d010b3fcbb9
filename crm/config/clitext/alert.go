package clitext

import (
	"strings"

	"systole/crm/config/cib"
)

// This file reads and prints the statement alert.

var alertWords = []string{"attributes", "meta", "select", "to", "{", "}"}

// alert reads `alert ID PATH [attributes…] [meta…] [select…] [to [{] RECIPIENT … [}]]…`.
func (b *builder) alert(s *scan) (*cib.Element, error) {
	id, err := b.ident(s, "alert")
	if err != nil {
		return nil, err
	}
	path, err := s.need("the path of the alert program")
	if err != nil {
		return nil, err
	}
	e := description(s, cib.New("alert", "id", id, "path", path.text))
	for s.more() {
		w := s.next()
		var part *cib.Element
		switch {
		case fits(w, "attributes", "meta"):
			part, err = b.nvset(s, setTags[w.text], id, alertWords...)
		case fits(w, "select"):
			part, err = b.selectEvents(s, id)
		case fits(w, "to"):
			part, err = b.recipient(s, id)
		default:
			err = errorAt(w, "not expected here; use \"attributes\", \"meta\", \"select\" or \"to\"")
		}
		if err != nil {
			return nil, err
		}
		e = e.Append(part)
	}
	return e, nil
}

// Problems is the pseudo-attribute by which the CIB stores "select problems" in an alert. The schema has no element for that
// event type, and earlier releases, crmsh and pcs must still accept the alert.
const Problems = "#problems"

// selectEvents reads the event types after "select", as in `select nodes attributes { a b }`. id is the alert's id.
func (b *builder) selectEvents(s *scan, id string) (*cib.Element, error) {
	e := cib.New("select")
	var problems *cib.Element
	for s.is("nodes", "fencing", "resources", "attributes", "problems") {
		kind := s.next().text
		if kind == "problems" {
			problems = cib.New("attribute", "name", Problems, "id", b.freshNumber(id+"-", 0))
			continue
		}
		selector := cib.New("select_" + kind)
		if kind == "attributes" && s.accept("{") {
			for s.more() && !s.is("}") {
				selector = selector.Append(cib.New("attribute", "name", s.next().text, "id", b.freshNumber(id+"-", 0)))
			}
			if !s.accept("}") {
				return nil, errorAt(s.peek(), "the list of attributes is not closed; add }")
			}
		}
		e = e.Append(selector)
	}
	// "problems" is stored in the list of attributes. An empty list means all attributes, which adding a name would undo.
	at := e.IndexFunc(func(c *cib.Element) bool { return c.Name() == "select_attributes" })
	switch {
	case problems == nil:
	case at < 0:
		e = e.Append(cib.New("select_attributes").Append(problems))
	case len(e.Children()[at].Children()) == 0:
		return nil, errorAt(s.peek(), "\"select problems\" can be combined with \"attributes\" only if you list the attribute names; use attributes { NAME… }, or use a second alert")
	default:
		e = e.ReplaceChild(at, e.Children()[at].Append(problems))
	}
	if len(e.Children()) == 0 {
		return nil, errorAt(s.peek(), "select needs an event type after it; use problems, nodes, fencing, resources or attributes { NAME… }")
	}
	return e, nil
}

// recipient reads one recipient with its attributes, in braces or not.
func (b *builder) recipient(s *scan, id string) (*cib.Element, error) {
	braced := s.accept("{")
	w, err := s.need("the recipient")
	if err != nil {
		return nil, err
	}
	e := cib.New("recipient", "id", b.freshNumber(id+"-recipient-", 1), "value", w.text)
	e = description(s, e)
	for s.is("attributes", "meta") {
		set, err := b.nvset(s, setTags[s.next().text], e.ID(), alertWords...)
		if err != nil {
			return nil, err
		}
		e = e.Append(set)
	}
	if braced && !s.accept("}") {
		return nil, errorAt(s.peek(), "the recipient is not closed; add }")
	}
	return e, nil
}

// printAlert writes an alert. A recipient gets braces if a set of attributes of the alert follows; without them the set
// would be read as the recipient's.
func printAlert(p *printer, e *cib.Element) []string {
	p.markUsed(e.ID())
	parts := append([]string{p.keyword + " " + e.ID() + " " + quote(e.Get("path"))}, printDescription(e)...)
	for i, c := range e.Children() {
		switch c.Name() {
		case "instance_attributes":
			parts = append(parts, printSet(p, "attributes", c, e.ID()))
		case "meta_attributes":
			parts = append(parts, printSet(p, "meta", c, e.ID()))
		case "select":
			parts = append(parts, printSelect(c))
		case "recipient":
			braces := i+1 < len(e.Children()) && strings.HasSuffix(e.Children()[i+1].Name(), "_attributes")
			parts = append(parts, printRecipient(p, c, braces))
		}
	}
	return parts
}

func printSelect(e *cib.Element) string {
	words := []string{"select"}
	for i, selector := range e.Children() {
		onlyProblems := len(selector.Children()) == 1 && selector.Children()[0].Get("name") == Problems
		if onlyProblems && i == len(e.Children())-1 {
			return strings.Join(append(words, "problems"), " ")
		}
		words = append(words, strings.TrimPrefix(selector.Name(), "select_"))
		if selector.Child("attribute") == nil {
			continue
		}
		words = append(words, "{")
		for a := range selector.Each("attribute") {
			words = append(words, printName(a.Get("name")))
		}
		words = append(words, "}")
	}
	return strings.Join(words, " ")
}

func printRecipient(p *printer, e *cib.Element, braces bool) string {
	words := []string{"to"}
	if braces {
		words = append(words, "{")
	}
	words = append(append(words, quote(e.Get("value"))), printDescription(e)...)
	p.markUsed(e.ID())
	for _, c := range e.Children() {
		switch c.Name() {
		case "instance_attributes":
			words = append(words, printSet(p, "attributes", c, e.ID()))
		case "meta_attributes":
			words = append(words, printSet(p, "meta", c, e.ID()))
		}
	}
	if braces {
		words = append(words, "}")
	}
	return strings.Join(words, " ")
}
