package command

import "systole/crm/config/cib"

// This file edits what the root of a CIB says about quorum and the DC, outside the log.

// WithoutQuorum is [WithoutDC], and have-quorum is 0.
func WithoutQuorum(c *cib.CIB, unheard func(node string) bool) *cib.CIB {
	return withoutDC(c, c.Root().With("have-quorum", "0"), unheard)
}

// WithoutDC returns a copy of a CIB to display while there is no DC. Nodes for which unheard is true are shown as offline, or as
// unclean if they ran resources. dc-uuid is set to "" and not removed, because crmsh would crash without it.
func WithoutDC(c *cib.CIB, unheard func(node string) bool) *cib.CIB {
	return withoutDC(c, c.Root(), unheard)
}

func withoutDC(c *cib.CIB, root *cib.Element, unheard func(node string) bool) *cib.CIB {
	root = root.With("dc-uuid", "")
	if status := root.Child("status"); status != nil {
		at := root.IndexFunc(func(e *cib.Element) bool { return e == status })
		for i, state := range status.Children() {
			if r := ReadRecord(state); r.Exists() && unheard(r.Name) {
				state = state.With("in_ccm", "false").With("crmd", "offline").With("join", "down")
				if len(r.MayRun()) > 0 { // without fencing, they would be shown as stopped
					state = state.With(attrUnproven, "true")
				}
				status = status.ReplaceChild(i, state)
			}
		}
		root = root.ReplaceChild(at, status)
	}
	shown, err := cib.FromRoot(root)
	if err != nil {
		return c
	}
	return shown
}

// WithQuorum prepares a document that is to replace the whole CIB: it copies have-quorum and dc-uuid from the current CIB into
// it. With the values of an old backup, the DC might plan as if it had no quorum. A document that is not a whole CIB is left
// unchanged.
func WithQuorum(current *cib.CIB, doc string) string {
	root, err := cib.Parse([]byte(doc))
	if err != nil || root.Name() != "cib" {
		return doc // a part of a CIB, or not valid and refused later
	}
	now := current.Root()
	for _, name := range []string{"have-quorum", "dc-uuid"} {
		if value, known := now.Lookup(name); known && value != root.Get(name) {
			root = root.With(name, value)
			doc = root.String()
		}
	}
	return doc
}
