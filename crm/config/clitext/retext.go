package clitext

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// Edit applies a text that the user has edited; ids are the objects that were shown in the editor. Those that the text no longer
// defines are deleted. The text may create objects, but may not change an existing one outside ids. It may be statements or XML,
// as Show prints them. The notes are those of [Draft.Delete].
func (d *Draft) Edit(ids []string, text string) (notes []string, err error) {
	work := d.Clone()
	read := work.editText
	selected := map[string]bool{}
	for _, id := range ids {
		selected[id] = true
	}
	if strings.HasPrefix(strings.TrimSpace(text), "<") {
		read = work.editXML
		for _, top := range d.section("resources") { // the XML of a resource shows all of the container that it is in
			all := slices.Collect(cib.All(top))
			if slices.ContainsFunc(all, func(e *cib.Element) bool { return selected[e.ID()] }) {
				for _, e := range all {
					selected[e.ID()] = e.ID() != ""
				}
			}
		}
	}
	defined, err := read(text)
	if err != nil {
		return nil, err
	}
	for _, o := range d.objects() {
		edited, exists := work.find(o.id())
		outsideSelection := defined[o.id()] && !selected[o.id()]
		if outsideSelection && exists && !Equivalent(o.elem, edited.elem) {
			return nil, fmt.Errorf("%s %q already exists and is not one of the objects being edited; select it as well, or choose another id", o.kind.keyword, o.id())
		}
	}
	var gone []string
	for _, id := range ids {
		if _, exists := work.find(id); exists && !defined[id] {
			gone = append(gone, id)
		}
	}
	if len(gone) > 0 {
		if notes, err = work.Delete(gone...); err != nil {
			return nil, err
		}
	}
	*d = *work
	return notes, nil
}

// editXML loads edited XML, and returns the ids of its objects.
func (d *Draft) editXML(text string) (defined map[string]bool, _ error) {
	root, err := cib.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	if err := d.LoadXML(root, LoadUpdate); err != nil {
		return nil, err
	}
	defined = map[string]bool{}
	for _, o := range NewDraft(cmp.Or(root.Child("configuration"), root)).objects() {
		defined[o.id()] = true
	}
	return defined, nil
}

// editText loads edited statements, and returns the ids of their objects.
func (d *Draft) editText(text string) (defined map[string]bool, _ error) {
	statements, err := Statements(text)
	if err != nil {
		return nil, err
	}
	defined = map[string]bool{}
	for _, s := range statements {
		k, ok := objects[s.Keyword()]
		switch {
		case ok:
			defined[d.subject(k, s)] = true
			if k.isOptions() { // the text is the whole set, not an addition to it
				d.empty(d.subject(k, s))
			}
		case s.Keyword() == "xml":
			for _, id := range xmlIDs(s) {
				defined[id] = true
			}
		}
	}
	return defined, d.Load(text, LoadUpdate)
}

// empty removes a set of options, but remembers it in d.previous, so that redefined options keep their ids.
func (d *Draft) empty(id string) {
	if o, ok := d.find(id); ok && o.kind.isOptions() {
		if d.previous == nil {
			d.previous = map[string]*cib.Element{}
		}
		d.previous[id] = o.elem
		d.drop(o)
	}
}

// xmlIDs returns the ids of the objects in an xml statement.
func xmlIDs(s Statement) []string {
	e, err := parseXML(s)
	if err != nil {
		return nil // Load will return the error
	}
	if slices.Contains(sectionOrder, e.Name()) && e.Name() != "fencing-topology" {
		var ids []string
		for _, c := range e.Children() {
			ids = append(ids, c.ID())
		}
		return ids
	}
	if e.Name() == "fencing-topology" {
		return []string{"fencing_topology"}
	}
	ids := []string{e.ID()}
	for _, c := range e.Children() {
		if cib.IsResource(c.Name()) {
			ids = append(ids, c.ID())
		}
	}
	return ids
}

// LoadXML loads a <cib> or a <configuration>. With LoadUpdate, its objects are added to the draft's or replace them. In the other
// modes it replaces the whole configuration, except that the draft's nodes stay if the XML has none.
func (d *Draft) LoadXML(root *cib.Element, mode LoadMode) error {
	conf := root
	if root.Name() == "cib" {
		conf = root.Child("configuration")
	}
	if conf == nil || conf.Name() != "configuration" {
		return errNotConfiguration
	}
	if mode != LoadUpdate {
		next := NewDraft(conf)
		if len(next.section("nodes")) == 0 {
			next.setSection("nodes", d.section("nodes"))
		}
		d.tree, d.ids = next.tree, next.ids
		return nil
	}
	work := d.Clone()
	for _, section := range conf.Children() {
		if k, ok := kindOf("", section.Name()); ok { // the fencing topology
			o, _ := work.find(k.keyword)
			work.put(k, o.at, section)
			continue
		}
		for _, e := range section.Children() {
			if e.Name() == "#comment" {
				continue
			}
			if err := work.placeXML(Statement{words: []word{{text: "xml", line: e.Line()}}}, section.Name(), e, Update); err != nil {
				return err
			}
		}
	}
	*d = *work
	return nil
}

// errNotConfiguration means that an XML document is not a configuration.
var errNotConfiguration = errors.New("this XML is not a cluster configuration: its first element must be <cib> or <configuration>")
