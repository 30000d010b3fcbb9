package cib

import "slices"

// This file keeps an operation fast that adds or replaces thousands of children of one element.

// scansBeforeIndex is how often a list of children is searched from its start before it gets an index. Building an index costs
// as much as several searches, and most changes need only one.
const scansBeforeIndex = 8

// siblings is the list of an element's children while an operation adds and replaces many of them. Doing that with
// [Element.Append] would copy and search the whole list for each child.
type siblings struct {
	parent *Element
	list   []*Element
	copied bool               // list is no longer the parent's own slice, and may be changed
	scans  int                // the searches so far that had no index
	index  map[siblingKey]int // the position of the first child with each key; nil until it is worth building
}

// siblingKey says which children an element of an operation stands for: those with its tag, and with its id if it has one.
// A comment stands for the comments with its text, which takes the place of the id.
type siblingKey struct {
	name, id string
	anyID    bool
}

func siblingKeyOf(like *Element) siblingKey {
	if like.name == commentName {
		return siblingKey{name: commentName, id: like.Text()}
	}
	id, hasID := like.Lookup("id")
	return siblingKey{name: like.name, id: id, anyID: !hasID}
}

// keysMatching returns the two keys that find e: its tag with its id, and its tag alone.
func keysMatching(e *Element) [2]siblingKey {
	k := keyOf(e)
	return [2]siblingKey{{name: k.name, id: k.id}, {name: k.name, anyID: true}}
}

func childrenOf(parent *Element) siblings { return siblings{parent: parent, list: parent.children} }

// indexOf returns the position of the first child that like stands for, -1 without one.
func (s *siblings) indexOf(like *Element) int {
	want := siblingKeyOf(like)
	if s.index == nil && s.scans < scansBeforeIndex {
		s.scans++
		return slices.IndexFunc(s.list, func(c *Element) bool {
			return c.name == want.name && (want.anyID || keyOf(c).id == want.id)
		})
	}
	if s.index == nil {
		s.index = make(map[siblingKey]int, len(s.list))
		for i := range s.list {
			s.addToIndex(i)
		}
	}
	if i, ok := s.index[want]; ok {
		return i
	}
	return -1
}

func (s *siblings) addToIndex(i int) {
	for _, k := range keysMatching(s.list[i]) {
		if _, earlier := s.index[k]; !earlier {
			s.index[k] = i
		}
	}
}

func (s *siblings) add(child *Element) {
	s.copyOnce()
	s.list = append(s.list, child)
	if s.index != nil {
		s.addToIndex(len(s.list) - 1)
	}
}

func (s *siblings) replace(i int, child *Element) {
	if s.list[i] == child {
		return
	}
	if keyOf(s.list[i]) != keyOf(child) { // a merge of id="id++" changes the id
		s.index, s.scans = nil, 0
	}
	s.copyOnce()
	s.list[i] = child
}

func (s *siblings) copyOnce() {
	if !s.copied {
		s.list, s.copied = slices.Clone(s.list), true
	}
}

// element returns the parent with the children as they are now; the parent itself if none has changed.
func (s *siblings) element() *Element {
	if !s.copied {
		return s.parent
	}
	return s.parent.WithChildren(s.list...)
}
