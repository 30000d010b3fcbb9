package cib

import "strings"

// Operations match elements by tag and id, so <instance_attributes id-ref="x"/>, which has no id, matches any sibling with that
// tag. That cannot change, because running clusters replay operations from their logs. A client that means one particular
// reference calls [Op.WithReferences] on its own copy of the CIB, and sends the difference.

// referenceID is the prefix of the temporary id that a reference gets. No real id contains a space.
const referenceID = "ref "

// Refers reports whether the operation has to match an element that has an id-ref instead of an id.
func (op Op) Refers() bool {
	switch {
	case op.Data == nil:
		return false
	case op.Kind == OpReplace: // only the outermost element is matched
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

// WithReferences applies the operation to root, matching references by their id-ref. It does not validate the result.
func (op Op) WithReferences(root *Element) (*Element, error) {
	addTemporaryID := func(e *Element) []*Element {
		if isReference(e) {
			e = e.With("id", referenceID+e.Get("id-ref"))
		}
		return []*Element{e}
	}
	op.Data = addTemporaryID(rewrite(op.Data, addTemporaryID))[0]
	next, err := op.apply(rewrite(root, addTemporaryID))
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
