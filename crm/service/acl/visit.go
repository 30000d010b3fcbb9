package acl

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/redact"
	"systole/crm/planning/status"
)

// Visit returns the view for a user without a role while ACLs are disabled: read-only, and without the secrets.
func Visit(c *cib.CIB, user string, ask redact.Marks) (*Sight, error) {
	return rules{user: user, private: status.RecordedMarks(c.Root(), ask), permissions: []*cib.Element{
		cib.New("acl_permission", "id", "visit", "kind", "read", "xpath", "/cib"),
		cib.New("acl_permission", "id", "visit-secrets", "kind", "deny", "xpath", redact.XPath),
	}}.view(c.Root())
}

// ReadOnly reports whether the user may change nothing at all.
func (s *Sight) ReadOnly() bool {
	return !slices.ContainsFunc(s.rules.permissions, func(p *cib.Element) bool { return rights[p.Get("kind")] == write })
}
