package clitext

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// This file reads and prints the resources that contain others: group, clone, ms and bundle.

var containerWords = []string{"meta", "params"}

func (b *builder) group(s *scan) (*cib.Element, error) { return b.container(s, "group", "primitive") }
func (b *builder) clone(s *scan) (*cib.Element, error) {
	return b.container(s, "clone", "primitive", "group")
}
func (b *builder) ms(s *scan) (*cib.Element, error) {
	return b.container(s, "master", "primitive", "group")
}

// container reads a group, clone or ms. Its members must exist already; they are moved into it.
func (b *builder) container(s *scan, tag string, mayHold ...string) (*cib.Element, error) {
	id, err := b.ident(s, tag)
	if err != nil {
		return nil, err
	}
	e := cib.New(tag, "id", id)
	var members []*cib.Element
	has := map[string]bool{}
	for s.more() && !s.is(containerWords...) {
		if name, _, ok := s.peek().pair(); ok && name == "description" {
			break
		}
		w := s.next()
		m, err := b.member(w, id, mayHold)
		if err != nil {
			return nil, err
		}
		if has[m.ID()] {
			return nil, errorAt(w, "%s is listed twice in %s; list it only once", m.ID(), id)
		}
		has[m.ID()] = true
		members = append(members, m)
	}
	switch {
	case len(members) == 0:
		return nil, errorAt(s.peek(), "%s %s has no resource; specify one", tag, id)
	case len(members) > 1 && tag != "group":
		return nil, errorAt(s.words[s.pos-1], "a %s can contain only one resource; put the resources in a group and use the group instead", tag)
	}
	e = description(s, e)
	if e, err = b.sections(s, e, containerWords...); err != nil {
		return nil, err
	}
	return e.Append(members...), nil
}

// member finds the resource that w names, and checks that it may be moved into the container. mayHold lists the allowed tags.
func (b *builder) member(w word, container string, mayHold []string) (*cib.Element, error) {
	id := w.text
	if name, _, ok := w.pair(); ok {
		return nil, errorAt(w, "not expected here; put the keyword meta or params before %s=", name)
	}
	m, parent := b.draft.resource(id)
	if m == nil {
		return nil, &missingError{SyntaxError{w.line, w.text, "there is no such resource; define it first"}}
	}
	if !slices.Contains(mayHold, m.Name()) {
		return nil, errorAt(w, "%s is a %s; only a %s is allowed here", id, m.Name(), strings.Join(mayHold, " or "))
	}
	if parent != nil && parent.ID() != container {
		return nil, errorAt(w, "%s is already in %s %s; remove it from there first", id, parent.Name(), parent.ID())
	}
	return m, nil
}

// missingError means that something does not exist yet. It may be defined further down in the text.
type missingError struct{ SyntaxError }

// printContainer writes a group, clone or ms.
func printContainer(p *printer, e *cib.Element) []string {
	words := []string{p.keyword, e.ID()}
	p.markUsed(e.ID())
	for _, m := range membersOf(e) {
		words = append(words, m.ID())
	}
	parts := append([]string{strings.Join(words, " ")}, printDescription(e)...)
	return append(parts, printSets(p, e)...)
}

// printSets writes the meta and params sets of a container.
func printSets(p *printer, e *cib.Element) []string {
	var parts []string
	for _, c := range e.Children() {
		switch c.Name() {
		case "meta_attributes":
			parts = append(parts, printSet(p, "meta", c, e.ID()))
		case "instance_attributes":
			parts = append(parts, printSet(p, "params", c, e.ID()))
		}
	}
	return parts
}

var (
	bundleEngines = []string{"docker", "podman", "rkt"}
	bundleWords   = []string{"docker", "podman", "rkt", "network", "storage", "primitive", "meta", "port-mapping", "storage-mapping"}
)

// bundle reads a bundle: container engine, network, storage, at most one primitive.
func (b *builder) bundle(s *scan) (*cib.Element, error) {
	id, err := b.ident(s, "bundle")
	if err != nil {
		return nil, err
	}
	e := description(s, cib.New("bundle", "id", id))
	hasEngine := false
	for s.more() {
		w := s.next()
		var part *cib.Element
		switch {
		case fits(w, bundleEngines...):
			part, err = b.attributeWords(s, w.text)
			hasEngine = true
		case fits(w, "network"):
			part, err = b.withMappings(s, id, "network", "port-mapping")
		case fits(w, "storage"):
			part, err = b.withMappings(s, id, "storage", "storage-mapping")
		case fits(w, "primitive"):
			part, err = b.bundlePrimitive(s, id)
		case fits(w, "meta"):
			part, err = b.nvset(s, "meta_attributes", id, bundleWords...)
		default:
			err = errorAt(w, "not expected here; use docker, podman, network, storage, primitive or meta")
		}
		if err != nil {
			return nil, err
		}
		e = e.Append(part)
	}
	if !hasEngine {
		return nil, errorAt(s.peek(), "bundle %s has no container engine; add docker image=… or podman image=…", id)
	}
	return e, nil
}

// fits reports whether a word is one of the keywords, and not quoted.
func fits(w word, keywords ...string) bool { return !w.quoted && slices.Contains(keywords, w.text) }

// bundlePrimitive reads the primitive of a bundle.
func (b *builder) bundlePrimitive(s *scan, id string) (*cib.Element, error) {
	w, err := s.need("the primitive in the bundle")
	if err != nil {
		return nil, err
	}
	return b.member(w, id, []string{"primitive"})
}

// attributeWords reads name=value words and makes them attributes of an element.
func (b *builder) attributeWords(s *scan, tag string) (*cib.Element, error) {
	e := cib.New(tag)
	for s.more() && !s.is(bundleWords...) {
		w := s.next()
		name, value, ok := w.pair()
		if !ok {
			return nil, errorAt(w, "expected name=value after %s", tag)
		}
		if name == "id" {
			if err := b.claim(w, value); err != nil {
				return nil, err
			}
		}
		e = e.With(name, value)
	}
	return e, nil
}

// withMappings reads the network or storage part of a bundle, followed by its port or storage mappings (child).
func (b *builder) withMappings(s *scan, id, tag, child string) (*cib.Element, error) {
	e, err := b.attributeWords(s, tag)
	if err != nil {
		return nil, err
	}
	for s.accept(child) {
		m, err := b.attributeWords(s, child)
		if err != nil {
			return nil, err
		}
		if m.ID() == "" {
			m = m.With("id", b.freshNumber(id+"-", 0))
		}
		e = e.Append(m)
	}
	return e, nil
}

func printBundle(p *printer, e *cib.Element) []string {
	parts := append([]string{p.keyword + " " + e.ID()}, printDescription(e)...)
	p.markUsed(e.ID())
	for _, c := range e.Children() {
		switch c.Name() {
		case "primitive":
			parts = append(parts, "primitive "+c.ID())
		case "meta_attributes":
			parts = append(parts, printSet(p, "meta", c, e.ID()))
		default:
			words := printPlain(c)
			for _, m := range c.Children() {
				words = append(words, printPlain(m)...)
			}
			parts = append(parts, strings.Join(words, " "))
		}
	}
	return parts
}

// printPlain writes a tag and its attributes.
func printPlain(e *cib.Element) []string {
	words := []string{e.Name()}
	for _, a := range e.Attrs() {
		words = append(words, a.Name+"="+quote(a.Value))
	}
	return words
}
