package cib

import "strings"

// Operations know an element by its tag and id, so they take <instance_attributes id-ref="x"/> for any sister with that tag. The
// logs of running clusters hold operations, so that stays. A client that means the reference uses this file, and sends the difference.

// referenceID is the beginning of the id that a reference has meanwhile. No real id has a blank.
const referenceID = "ref "

// Refers tells whether the operation looks for the place of an element that has an id-ref instead of an id.
func (op Op) Refers() bool {
	switch {
	case op.Data == nil:
		return false
	case op.Kind == OpReplace: // only the outermost element is looked for
		return isReference(op.Data)
	case op.Kind != OpModify && op.Kind != OpCreate:
		return false
	}
	for e := range All(op.Data) {
		if isReference(e) {
			return true
		}
	}
	return false
}

func isReference(e *Element) bool { return e.Get("id-ref") != "" && e.ID() == "" }

// WithReferences is the document after the operation, with references told apart by what they refer to. Nothing is validated.
func (op Op) WithReferences(root *Element) (*Element, error) {
	named := func(e *Element) []*Element {
		if isReference(e) {
			e = e.With("id", referenceID+e.Get("id-ref"))
		}
		return []*Element{e}
	}
	op.Data = named(rewrite(op.Data, named))[0]
	next, err := op.apply(rewrite(root, named))
	if err != nil {
		return nil, err
	}
	return rewrite(next, func(e *Element) []*Element {
		if strings.HasPrefix(e.ID(), referenceID) {
			e = e.Without("id")
		}
		return []*Element{e}
	}), nil
}
