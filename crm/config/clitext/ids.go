package clitext

import (
	"strconv"
	"strings"

	"systole/crm/config/cib"
)

// This file generates the ids that a text leaves out. They must be the same each time, and the same as those of crmsh:
// otherwise a text that was printed and loaded again would change the CIB.

// isReference reports whether the id of an element with this tag need not be unique: it refers to another element, or it is the
// id of a node, which a resource may share.
func isReference(tag string) bool {
	switch tag {
	case "resource_ref", "obj_ref", "role", "node":
		return true
	}
	return false
}

// idPool counts how often each id is used in a configuration.
type idPool map[string]int

// add changes the count of every id in e and its descendants: by is 1 when e is added, and -1 when it is removed.
func (p idPool) add(e *cib.Element, by int) {
	for x := range cib.All(e) {
		if id := x.ID(); id != "" && !isReference(x.Name()) {
			p[id] += by
			if p[id] <= 0 {
				delete(p, id)
			}
		}
	}
}

// namer makes ids for the parts of a new object. The ids of the object that it replaces may be used again.
type namer struct {
	pool       idPool          // all ids of the configuration
	idsToReuse idPool          // ids of the replaced object
	local      map[string]bool // ids of the new object so far
	auto       map[string]bool // the ids in local that were generated, not written by the user
	next       map[series]int  // the first number that may be free
}

// series identifies a sequence of generated ids, such as web-0, web-1, by its prefix and first number.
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

// ncName makes a valid XML id (an NCName) by replacing invalid characters with dots, as Pacemaker and crmsh do.
func ncName(s string) string {
	return strings.Map(func(r rune) rune {
		if invalidInID(r) {
			return '.'
		}
		return r
	}, s)
}
