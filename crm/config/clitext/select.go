package clitext

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// This file finds the objects that the words after show, save, edit and filter select.

// Select returns the ids of the objects that the terms select. A term is an id, a glob pattern of ids, type:KIND, tag:TAG,
// related:ID, related:AGENT, or "changed" (compared with the draft base). Terms are joined by "and" or "or"; the default is "or".
func (d *Draft) Select(terms []string, base *Draft) ([]string, error) {
	chosen, err := d.choose(terms, base)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, o := range chosen {
		ids = append(ids, o.id())
	}
	return ids, nil
}

func (d *Draft) choose(terms []string, base *Draft) ([]object, error) {
	if len(terms) == 1 && terms[0] != "changed" && !strings.Contains(terms[0], ":") { // one id, which is quick to find
		if found := d.named(terms[0]); len(found) > 0 {
			return found, nil
		}
	}
	all := d.objects()
	if len(terms) == 0 {
		return all, nil
	}
	chosen := map[*cib.Element]bool{}
	intersect := false
	for i, term := range terms {
		if (term == "and" || term == "or") && i > 0 && i+1 < len(terms) {
			intersect = term == "and"
			continue
		}
		match, err := d.matcher(term, base)
		if err != nil {
			return nil, err
		}
		for _, o := range all {
			if intersect {
				chosen[o.elem] = chosen[o.elem] && match(o)
			} else {
				chosen[o.elem] = chosen[o.elem] || match(o)
			}
		}
		intersect = false
	}
	return slices.DeleteFunc(all, func(o object) bool { return !chosen[o.elem] }), nil
}

// matcher returns a function that says whether an object matches one term of a selection.
func (d *Draft) matcher(term string, base *Draft) (func(object) bool, error) {
	kindName, arg, _ := strings.Cut(term, ":")
	switch {
	case term == "changed":
		return func(o object) bool { return base == nil || base.differs(o) }, nil
	case kindName == "type" && arg != "":
		k, ok := objects[arg]
		if !ok {
			return nil, fmt.Errorf("%q is not an object type: %s", arg, nearest(arg, Keywords()))
		}
		return func(o object) bool { return o.kind.keyword == k.keyword }, nil
	case kindName == "tag" && arg != "":
		o, ok := d.find(arg)
		if !ok || o.kind.keyword != "tag" {
			return nil, fmt.Errorf("there is no tag %q", arg)
		}
		return func(x object) bool {
			for r := range o.elem.Each("obj_ref") {
				if r.ID() == x.id() && x.kind.keyword != "node" {
					return true
				}
			}
			return false
		}, nil
	case kindName == "related" && IsPattern(arg):
		ids, err := d.Select([]string{arg}, base)
		return func(o object) bool { return slices.ContainsFunc(ids, func(id string) bool { return isRelated(o, id) }) }, err
	case kindName == "related" && arg != "":
		return func(o object) bool { return isRelated(o, arg) }, nil
	}
	match := func(o object) bool { return Matches(term, o.id()) }
	if len(d.named(term)) == 0 && !slices.ContainsFunc(d.objects(), match) {
		return nil, fmt.Errorf("there is no object %q; crm configure show lists all objects", term)
	}
	return match, nil
}

// named returns the objects with this id, in document order. There may be two, a node and a resource.
func (d *Draft) named(id string) (found []object) {
	collect := func(b *branch) bool {
		if o := b.object(); o.id() == id {
			found = append(found, o)
		}
		return true
	}
	if d.tree.several[id] {
		d.tree.root.each(collect)
		return found
	}
	indexed := d.tree.find(d.tree.root, id) // nodes are not indexed; go through the sections to get the document order
	for _, s := range d.tree.root.parts {
		switch {
		case s == nil:
		case s.elem.Name() == "nodes":
			s.each(collect)
		case indexed != nil && (indexed == s || indexed.section == s.elem.Name()):
			collect(indexed)
		}
	}
	return found
}

// differs reports whether the object is new or different compared with this draft.
func (d *Draft) differs(o object) bool {
	old, ok := d.find(o.id())
	return !ok || old.kind.keyword != o.kind.keyword || !Equivalent(old.elem, o.elem)
}

// isRelated reports whether o is the object with the id arg, refers to that object, or is a primitive with the agent arg.
func isRelated(o object, arg string) bool {
	if o.id() == arg && o.kind.keyword != "node" {
		return true
	}
	e := o.elem
	fullAgent := e.Get("class") + ":" + e.Get("provider") + ":" + e.Get("type")
	if e.Name() == "primitive" && (arg == agentName(e) || arg == e.Get("type") || arg == fullAgent) {
		return true
	}
	return refersTo(e, arg)
}

// Matches reports whether an id is the word, or fits it as a pattern with *, ? or [ ].
func Matches(word, id string) bool {
	ok, _ := path.Match(word, id) // nothing fits a malformed pattern
	return ok || word == id
}

// IsPattern reports whether a word may stand for several ids.
func IsPattern(word string) bool { return strings.ContainsAny(word, "*?[") }
