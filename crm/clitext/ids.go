package clitext

import (
	"strconv"
	"strings"

	"systole/crm/cib"
)

// This file generates the ids that a text leaves out. They must be the same each time, and the same as those of crmsh:
// otherwise a text that was printed and loaded again would change the CIB.

// isReference reports whether the id of an element with this tag may be equal to that of another element. It either refers to the
// other element, or it belongs to a node: a resource may have the same id as a node.
func isReference(tag string) bool {
	switch tag {
	case "resource_ref", "obj_ref", "role", "node":
		return true
	}
	return false
}

// idPool counts how often each id is used in a configuration.
type idPool map[string]int

func (p idPool) add(e *cib.Element, by int) {
	for x := range cib.All(e) {
		if id := x.ID(); id != "" && !isReference(x.Name()) {
			if p[id] += by; p[id] <= 0 {
				delete(p, id)
			}
		}
	}
}

// namer makes ids for the parts of a new object. The ids of the object that it replaces may be used again.
type namer struct {
	pool       idPool
	idsToReuse idPool          // ids of the replaced object
	local      map[string]bool // given out for this object
	auto       map[string]bool // those made here, not written by the user
	next       map[series]int  // the first number that may be free
}

// series stands for ids made from a prefix and a number, beginning with start.
type series struct {
	prefix string
	start  int
}

func newNamer(pool idPool, replaced *cib.Element) *namer {
	n := &namer{pool: pool, idsToReuse: idPool{}, local: map[string]bool{}, auto: map[string]bool{}, next: map[series]int{}}
	if replaced != nil {
		n.idsToReuse.add(replaced, 1)
	}
	return n
}

func (n *namer) used(id string) bool { return n.local[id] || n.pool[id] > n.idsToReuse[id] }

// fresh makes an unused id: base itself, or base with -0, -1… if that is in use.
func (n *namer) fresh(base string) string {
	id := ncName(base)
	if n.used(id) {
		return n.freshNumber(id+"-", 0)
	}
	n.local[id], n.auto[id] = true, true
	return id
}

// freshNumber makes an id from a prefix and the first free number, beginning with start.
func (n *namer) freshNumber(prefix string, start int) string {
	prefix = ncName(prefix)
	of := series{prefix, start}
	i := max(start, n.next[of])
	for n.used(prefix + strconv.Itoa(i)) {
		i++
	}
	n.next[of] = i + 1
	id := prefix + strconv.Itoa(i)
	n.local[id], n.auto[id] = true, true
	return id
}

// claim notes an id that the user wrote. It is an error if that id is in use.
func (n *namer) claim(w word, id string) error {
	if id == "" {
		return errorAt(w, "the id is empty; specify a name")
	}
	if n.used(id) {
		return errorAt(w, "the id %q is already in use; choose another, or change the existing object", id)
	}
	n.local[id] = true
	return nil
}

// ncName replaces characters that an XML id must not have with dots, as Pacemaker does. Like crmsh it keeps #, so that
// both make the same ids.
func ncName(s string) string {
	return strings.Map(func(r rune) rune {
		if needsQuote(r) && r != '#' && r < 0x80 {
			return '.'
		}
		return r
	}, s)
}
