package cib

// IsResource reports whether a tag is that of a resource.
func IsResource(tag string) bool {
	switch tag {
	case "primitive", "group", "clone", "master", "bundle":
		return true
	}
	return false
}

// Pairs yields the name/value pairs that appear in the attribute sets of e with this tag
// (instance_attributes, meta_attributes, utilization), in document order. It shows what is
// written, not what is in force: rules, scores and references are for those who know the
// time and the node (crm/effective, crm/options). It may be called on nil.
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
