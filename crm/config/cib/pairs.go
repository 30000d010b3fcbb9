package cib

// IsResource reports whether a tag is that of a resource.
func IsResource(tag string) bool {
	switch tag {
	case "primitive", "group", "clone", "master", "bundle":
		return true
	}
	return false
}

// Pairs yields the nvpairs in e's attribute sets with this tag (such as meta_attributes), in document order. It ignores rules,
// scores and id-refs; for the values in force, use crm/config/effective or crm/config/options. e may be nil.
func Pairs(e *Element, tag string) func(yield func(*Element) bool) {
	return func(yield func(*Element) bool) {
		for set := range e.Each(tag) {
			for pair := range set.Each("nvpair") {
				if !yield(pair) {
					return
				}
			}
		}
	}
}

// Written returns the value of the first of [Pairs] with the name, "" when there is none.
func Written(e *Element, tag, name string) string {
	for pair := range Pairs(e, tag) {
		if pair.Get("name") == name {
			return pair.Get("value")
		}
	}
	return ""
}
