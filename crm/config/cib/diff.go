package cib

import "slices"

// Diff returns the patch that turns old into new; both are roots of whole documents. It carries both versions if they are
// <cib> elements. Elements are matched by tag and id. Siblings that share both are either left alone, or deleted and
// created again. Changes are in the order of crm_diff: all deletions, then the rest in the order of the new document.
func Diff(old, new *Element) Patch {
	var p Patch
	if old.name == "cib" && new.name == "cib" {
		p.Source, p.Target = versionIn(old), versionIn(new)
	}
	if keyOf(old) != keyOf(new) {
		p.Changes = []Change{{Kind: ChangeCreate, Path: "/", Element: new}}
		return p
	}
	root := pair(old, new)
	deletions := root.deletions(idStep(old), nil)
	p.Changes = root.changes(idStep(old), deletions)
	return p
}

func versionIn(root *Element) *Version {
	v, err := versionOf(root)
	if err != nil {
		return nil
	}
	return &v
}

// key identifies an element among its siblings. A comment is identified by its text.
type key struct{ name, id string }

func keyOf(e *Element) key {
	if e.name == commentName {
		return key{commentName, e.Text()}
	}
	return key{e.name, e.ID()}
}

// pairing maps the children of an element in the old document to those of the same element in the new one.
type pairing struct {
	old, new *Element
	toNew    []int      // for each old child its position in new, -1 if deleted
	fromOld  []int      // for each new child its position in old, -1 if created
	nested   []*pairing // for each new child that is in both and differs
	moved    []bool     // for each new child
}

func pair(old, new *Element) *pairing {
	p := &pairing{old: old, new: new, nested: make([]*pairing, len(new.children)), moved: make([]bool, len(new.children))}
	ambiguous := p.match()
	for p.markMoves(ambiguous) { // repeat until no more children are unpaired
	}
	for j, c := range new.children {
		if i := p.fromOld[j]; i >= 0 && !Equal(old.children[i], c) {
			p.nested[j] = pair(old.children[i], c)
		}
	}
	return p
}

// match pairs the old and new children that have equal keys. A patch cannot address a comment, or a child whose key is not
// unique, so those are paired only if all children with the key are unchanged. The result marks such new children.
func (p *pairing) match() (ambiguous []bool) {
	p.toNew, p.fromOld = slices.Repeat([]int{-1}, len(p.old.children)), slices.Repeat([]int{-1}, len(p.new.children))
	ambiguous = make([]bool, len(p.new.children))
	oldByKey := make(map[key][]int, len(p.old.children))
	for i, c := range p.old.children {
		oldByKey[keyOf(c)] = append(oldByKey[keyOf(c)], i)
	}
	newByKey := make(map[key][]int, len(p.new.children))
	for j, c := range p.new.children {
		newByKey[keyOf(c)] = append(newByKey[keyOf(c)], j)
	}
	for k, newIndexes := range newByKey {
		oldIndexes := oldByKey[k]
		unique := len(oldIndexes) == 1 && len(newIndexes) == 1 && k.name != commentName
		if !unique && !slices.EqualFunc(oldIndexes, newIndexes, func(i, j int) bool { return Equal(p.old.children[i], p.new.children[j]) }) {
			continue
		}
		for n, j := range newIndexes {
			i := oldIndexes[n]
			p.toNew[i], p.fromOld[j] = j, i
			ambiguous[j] = !unique
		}
	}
	return ambiguous
}

// markMoves marks the paired children whose relative position has changed. If an ambiguous child would have to move, it
// unpairs all children with that key and returns true; the caller must then call it again.
func (p *pairing) markMoves(ambiguous []bool) (again bool) {
	clear(p.moved)
	rank := newRanks(p.fromOld)
	expected := 0 // the position that the next child has among the paired ones, if it has not moved
	for _, j := range p.toNew {
		if j < 0 {
			continue
		}
		actual := rank.before(j)
		if expected == actual {
			expected++
			continue
		}
		p.moved[j] = true
		if expected < actual { // it moved towards the end; stop counting it in the new order
			rank.drop(j)
			expected++
		}
	}
	last := -1 // the children that are not marked must keep their old order; mark those that do not
	for j, i := range p.fromOld {
		if i < 0 || p.moved[j] {
			continue
		}
		p.moved[j] = i < last
		if !p.moved[j] {
			last = i
		}
	}
	for j, moved := range p.moved {
		if moved && ambiguous[j] {
			p.unpair(keyOf(p.new.children[j]))
			again = true
		}
	}
	return again
}

func (p *pairing) unpair(k key) {
	for j, i := range p.fromOld {
		if i >= 0 && keyOf(p.new.children[j]) == k {
			p.toNew[i], p.fromOld[j] = -1, -1
		}
	}
}

// ranks is a Fenwick tree that counts, in logarithmic time, the paired new children before a position.
type ranks []int

func newRanks(fromOld []int) ranks {
	r := make(ranks, len(fromOld)+1)
	for j, i := range fromOld {
		if i >= 0 {
			r.add(j, 1)
		}
	}
	return r
}

func (r ranks) add(j, n int) {
	for i := j + 1; i < len(r); i += i & -i {
		r[i] += n
	}
}

func (r ranks) drop(j int) { r.add(j, -1) }

func (r ranks) before(j int) (n int) {
	for i := j; i > 0; i -= i & -i {
		n += r[i]
	}
	return n
}

// deletions appends the deletions to the list to, in the order of the old document. A comment is addressed by its position,
// counted after the earlier deletions.
func (p *pairing) deletions(path string, to []Change) []Change {
	gone := 0
	for i, c := range p.old.children {
		j := p.toNew[i]
		if j >= 0 {
			if p.nested[j] != nil {
				to = p.nested[j].deletions(path+idStep(c), to)
			}
			continue
		}
		change := Change{Kind: ChangeDelete, Path: path + idStep(c), Position: -1}
		if c.name == commentName {
			change.Position = i - gone
		}
		to = append(to, change)
		gone++
	}
	return to
}

// changes appends the modifications, creations and moves to the list to, in the order of the new document.
func (p *pairing) changes(path string, to []Change) []Change {
	if set, unset := attrChanges(p.old, p.new); len(set)+len(unset) > 0 || p.old.Text() != p.new.Text() {
		to = append(to, Change{Kind: ChangeModify, Path: path, Position: -1, Set: set, Unset: unset, Element: p.new.WithChildren()})
	}
	for j, i := range p.fromOld {
		if i < 0 {
			to = append(to, Change{Kind: ChangeCreate, Path: path, Position: j, Element: p.new.children[j]})
			continue
		}
		step := idStep(p.old.children[i])
		if p.nested[j] != nil {
			to = p.nested[j].changes(path+step, to)
		}
		if p.moved[j] {
			to = append(to, Change{Kind: ChangeMove, Path: path + step, Position: j})
		}
	}
	return to
}

func attrChanges(old, new *Element) (set []Attr, unset []string) {
	for _, a := range new.Attrs() {
		if v, ok := old.Lookup(a.Name); !ok || v != a.Value {
			set = append(set, a)
		}
	}
	for _, a := range old.Attrs() {
		if _, ok := new.Lookup(a.Name); !ok {
			unset = append(unset, a.Name)
		}
	}
	return set, unset
}
