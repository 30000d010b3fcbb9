package change

import (
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
)

// SanitizeID replaces each character that is not allowed in an XML ID with a dot.
func SanitizeID(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '-', r == '_', r == '.':
			return r
		}
		return '.'
	}, s)
}

// freeID returns the id, with a number after it if an element in one of the trees has it.
func freeID(id string, trees ...*cib.Element) string {
	free := id
	for n := 1; slices.ContainsFunc(trees, func(t *cib.Element) bool { return cib.FindID(t, free) != nil }); n++ {
		free = id + "-" + strconv.Itoa(n)
	}
	return free
}

// WithFreeIDs returns e with each of its IDs changed, if necessary, so that none occurs in trees. Even an ID derived
// from a resource's name may be taken, because a renamed resource keeps its inner IDs.
func WithFreeIDs(e *cib.Element, trees ...*cib.Element) *cib.Element {
	if e.ID() != "" {
		e = e.With("id", freeID(e.ID(), trees...))
	}
	for i, c := range e.Children() {
		e = e.ReplaceChild(i, WithFreeIDs(c, trees...))
	}
	return e
}
