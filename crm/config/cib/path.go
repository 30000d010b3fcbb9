package cib

import (
	"strconv"
	"strings"
)

// Path locates an element below a root by its child indexes, outermost first; comments count as children. The empty path is the
// root itself. A path is valid only for the tree that it was found in.
type Path []int

// In returns the element the path leads to.
func (p Path) In(root *Element) *Element {
	for _, i := range p {
		root = root.children[i]
	}
	return root
}

// Parent returns the path without its last step; the root has none.
func (p Path) Parent() (Path, bool) {
	if len(p) == 0 {
		return nil, false
	}
	return p[:len(p)-1], true
}

// Set returns root with the element at p replaced; everything beside the path
// is shared. A nil element removes what is there (never the root).
func (p Path) Set(root, e *Element) *Element {
	if len(p) == 0 {
		return e
	}
	child := p[1:].Set(root.children[p[0]], e)
	if child == nil {
		return root.RemoveChild(p[0])
	}
	return root.ReplaceChild(p[0], child)
}

// IDPath formats the path for patches and error messages, as in
// /cib/configuration/resources/primitive[@id='p']/meta_attributes[2]. An element without an id gets its position among the
// siblings with the same tag, if there are several.
func (p Path) IDPath(root *Element) string { return new(pathSteps).idPath(p, root) }

// pathSteps formats id paths. It remembers the positions of the siblings that it has counted, so that formatting the paths of
// all of them takes linear time. The zero value is ready for use.
type pathSteps struct {
	byParent map[*Element]tagPositions
}

// tagPositions numbers the children of one element separately for each tag, from 1.
type tagPositions struct {
	nth   map[*Element]int
	total map[string]int
}

func (s *pathSteps) idPath(p Path, root *Element) string {
	var b strings.Builder
	b.WriteString("/" + s.step(root, nil))
	for _, i := range p {
		parent := root
		root = root.children[i]
		b.WriteString("/" + s.step(root, parent))
	}
	return b.String()
}

// step is one step of an id path; parent is nil for the root.
func (s *pathSteps) step(e, parent *Element) string {
	if id, ok := e.Lookup("id"); ok {
		return e.name + "[@id=" + quoteXPath(id) + "]"
	}
	name := e.name
	if name == commentName {
		name = "comment()"
	}
	if parent == nil {
		return name
	}
	positions := s.positionsIn(parent)
	if positions.total[e.name] < 2 {
		return name
	}
	return name + "[" + strconv.Itoa(positions.nth[e]) + "]"
}

func (s *pathSteps) positionsIn(parent *Element) tagPositions {
	positions, counted := s.byParent[parent]
	if counted {
		return positions
	}
	positions = tagPositions{nth: map[*Element]int{}, total: map[string]int{}}
	for _, c := range parent.children {
		positions.total[c.name]++
		if _, hasID := c.Lookup("id"); !hasID {
			positions.nth[c] = positions.total[c.name]
		}
	}
	if s.byParent == nil {
		s.byParent = map[*Element]tagPositions{}
	}
	s.byParent[parent] = positions
	return positions
}

// quoteXPath makes an XPath string literal. XPath 1.0 has no escapes, so a text with both kinds of quotes needs concat().
func quoteXPath(s string) string {
	switch {
	case !strings.Contains(s, "'"):
		return "'" + s + "'"
	case !strings.Contains(s, `"`):
		return `"` + s + `"`
	}
	return "concat('" + strings.ReplaceAll(s, "'", `',"'",'`) + "')"
}

// Walk yields root and its descendants in document order, each with its path. The path is reused: clone it to keep it.
func Walk(root *Element) func(yield func(Path, *Element) bool) {
	return func(yield func(Path, *Element) bool) {
		if root != nil {
			walk(root, make(Path, 0, 16), yield)
		}
	}
}

func walk(e *Element, at Path, yield func(Path, *Element) bool) bool {
	if !yield(at, e) {
		return false
	}
	for i, c := range e.children {
		if !walk(c, append(at, i), yield) {
			return false
		}
	}
	return true
}

// All yields root and all elements below it in document order, without paths.
func All(root *Element) func(yield func(*Element) bool) {
	return func(yield func(*Element) bool) {
		if root != nil {
			all(root, yield)
		}
	}
}

func all(e *Element, yield func(*Element) bool) bool {
	if !yield(e) {
		return false
	}
	for _, c := range e.children {
		if !all(c, yield) {
			return false
		}
	}
	return true
}

// FindID returns the first element at or below root with the id, nil without one. Nothing has the id "".
func FindID(root *Element, id string) *Element {
	switch {
	case root == nil || id == "":
		return nil
	case root.ID() == id:
		return root
	}
	for _, c := range root.children {
		if found := FindID(c, id); found != nil {
			return found
		}
	}
	return nil
}
