package clitext

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// This file finds objects in a configuration, and puts new and changed ones in the right place. Draft calls it.

// sectionOrder is the order of the sections in a new configuration.
var sectionOrder = []string{"crm_config", "nodes", "resources", "constraints", "fencing-topology", "acls", "tags", "alerts", "rsc_defaults", "op_defaults"}

const requiredSections = 4 // the first entries of sectionOrder, which every configuration has

// setSection replaces the children of a section. It creates a missing section, and removes an optional one that is
// empty.
func (d *Draft) setSection(name string, children []*cib.Element) {
	s := d.tree.section(name)
	switch {
	case s != nil && len(children) == 0 && isOptional(name):
		d.tree.cut(s)
	case s != nil:
		d.tree.set(s, s.elem.WithChildren(children...))
	case len(children) > 0:
		d.tree.insert(d.tree.root, -1, cib.New(name).WithChildren(children...))
	}
}

// isOptional reports whether a section is left out if it is empty.
func isOptional(section string) bool { return slices.Index(sectionOrder, section) >= requiredSections }

// section returns the children of a section.
func (d *Draft) section(name string) []*cib.Element {
	if s := d.tree.section(name); s != nil {
		return s.element().Children()
	}
	return nil
}

// object is one object of the configuration.
type object struct {
	kind kind
	elem *cib.Element
	in   *cib.Element // the container of a resource, nil at the top; its members may have changed since
	at   *branch      // its place in the draft's tree
}

// id returns the id by which users know the object; for nodes this is the name.
func (o object) id() string {
	switch o.kind.keyword {
	case "node":
		return o.elem.Get("uname")
	case "fencing_topology":
		return "fencing_topology"
	}
	return o.elem.ID()
}

// objects returns all objects in document order, members before their container.
func (d *Draft) objects() []object {
	var out []object
	d.tree.root.each(func(b *branch) bool {
		out = append(out, b.object())
		return true
	})
	return out
}

// kindIn returns the kind of an element in a section. An element without a statement of its own is written as XML.
func kindIn(section, tag string) kind {
	if k, ok := kindOf(section, tag); ok {
		return k
	}
	return kind{keyword: "xml", tag: tag, section: section}
}

func isContainer(tag string) bool { return cib.IsResource(tag) && tag != "primitive" }

// membersOf returns the resources directly inside a group, clone or bundle; nil for any other element.
func membersOf(e *cib.Element) []*cib.Element {
	if !isContainer(e.Name()) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(e.Children()), func(c *cib.Element) bool { return !cib.IsResource(c.Name()) })
}

// find returns the object with the id. Nodes are found by their name, and only if no other object has that id.
func (d *Draft) find(id string) (object, bool) {
	b := d.tree.find(d.tree.root, id)
	if b == nil {
		b = d.tree.node(id)
	}
	if b == nil {
		return object{}, false
	}
	return b.object(), true
}

// resource finds a resource and the container it is in, nil at the top.
func (d *Draft) resource(id string) (e, in *cib.Element) {
	o, ok := d.findResource(id)
	if !ok {
		return nil, nil
	}
	return o.elem, o.in
}

func (d *Draft) findResource(id string) (object, bool) {
	section := d.tree.section("resources")
	if section == nil {
		return object{}, false
	}
	b := d.tree.find(section, id)
	if b == nil || !cib.IsResource(b.elem.Name()) {
		return object{}, false
	}
	return b.object(), true
}

// put stores the element e in the configuration, in place of old, or at the end of its section if old is nil. If e is a
// container, its members are moved into it, and former members go to the end of the section. A new container takes the place of
// its first member if that is in d.existedBefore, because the order of resources affects their placement.
func (d *Draft) put(k kind, old *branch, e *cib.Element) {
	if old != nil {
		if old.element() == e {
			return
		}
		d.ids.add(old.elem, -1)
	}
	if k.section == "" { // the fencing topology, which is a section by itself
		d.ids.add(e, 1)
		d.setSection(e.Name(), e.Children())
		return
	}
	section := d.tree.section(k.section)
	if section == nil {
		d.tree.insert(d.tree.root, -1, cib.New(k.section))
		section = d.tree.section(k.section)
	}
	var first *branch
	var released []*cib.Element
	if isContainer(e.Name()) && k.section == "resources" {
		first, released = d.gather(section, old, e)
	}
	d.ids.add(e, 1)
	switch {
	case old != nil:
		d.tree.set(old, e)
	case first != nil && d.existedBefore[first.elem.ID()]:
		d.tree.insert(section, first.at, e)
	default:
		d.tree.insert(section, -1, e)
	}
	for _, r := range released {
		d.ids.add(r, 1)
	}
	d.tree.insert(section, -1, released...)
}

// gather removes the members of container e from the top level of the section. first is the earliest of those removed. released
// are the members of the old container that e no longer has.
func (d *Draft) gather(section, old *branch, e *cib.Element) (first *branch, released []*cib.Element) {
	member := map[string]bool{}
	for _, c := range membersOf(e) {
		member[c.ID()] = true
		if b := d.tree.find(section, c.ID()); b != nil && b != old && b.parent == section {
			if first == nil || b.at < first.at {
				first = b
			}
			d.ids.add(b.element(), -1)
			d.tree.cut(b)
		}
	}
	if old != nil {
		for _, c := range old.elem.Children() {
			if cib.IsResource(c.Name()) && !member[c.ID()] {
				released = append(released, c)
			}
		}
	}
	return first, released
}

// defineXML reads an object in XML: its element, or a section with several objects.
func (d *Draft) defineXML(s Statement, mode Mode) error {
	e, err := parseXML(s)
	if err != nil {
		return err
	}
	for _, section := range sectionOrder {
		if e.Name() == section && section != "fencing-topology" {
			for _, c := range e.Children() {
				if err := d.placeXML(s, section, c, mode); err != nil {
					return err
				}
			}
			return nil
		}
	}
	for _, k := range kinds {
		if k.tag == e.Name() {
			return d.placeXML(s, k.section, e, mode)
		}
	}
	return errorAt(s.words[0], "<%s> is not a configuration object", e.Name())
}

// parseXML reads the document of an xml statement.
func parseXML(s Statement) (*cib.Element, error) {
	e, err := cib.Parse([]byte(joinLines(s.raw)))
	if err != nil {
		return nil, errorAt(s.words[0], "not well-formed XML: %v", err)
	}
	return e, nil
}

// joinLines removes the backslashes at the ends of lines from XML that was written over several lines.
func joinLines(raw string) string {
	return strings.ReplaceAll(raw, "\\\n", "\n")
}

// placeXML puts one object, given as XML, into a section, after checking that its ids are free. s is for errors.
func (d *Draft) placeXML(s Statement, section string, e *cib.Element, mode Mode) error {
	k := kindIn(section, e.Name())
	id := object{kind: k, elem: e}.id()
	if id == "" {
		return errorAt(s.words[0], "the <%s> element has no id; add one", e.Name())
	}
	o, exists := d.find(id)
	exists = exists && o.kind.section == section && o.elem.Name() == e.Name()
	if exists && mode == Create {
		if Equivalent(o.elem, e) {
			return nil
		}
		return errorAt(s.words[0], "%s %q already exists; use \"load update\" to change it", k.keyword, id)
	}
	if !exists {
		o = object{}
	}
	n := newNamer(d.ids, o.elem)
	if isContainer(e.Name()) && section == "resources" {
		for _, c := range e.Children() { // members that are outside now are moved into the container
			if m, in := d.resource(c.ID()); cib.IsResource(c.Name()) && m != nil && in == nil {
				n.idsToReuse.add(m, 1)
			}
		}
	}
	seen := idPool{}
	seen.add(e, 1)
	for id, times := range seen {
		if times > 1 || n.used(id) {
			return errorAt(s.words[0], "the id %q in <%s> is already in use; choose another", id, e.Name())
		}
	}
	d.put(k, o.at, e)
	return nil
}
