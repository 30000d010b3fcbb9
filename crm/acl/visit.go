package acl

import (
	"systole/crm/cib"
	"systole/crm/redact"
)

// Visit is the [Sight] of a person to whom nobody has given a role, while no access lists are
// in force: everything except for the secrets, and the right to change nothing.
func Visit(c *cib.CIB, user string, ask redact.Marks) (*Sight, error) {
	return rules{user: user, private: redact.Recorded(c.Root(), ask), permissions: []*cib.Element{
		cib.New("acl_permission", "id", "visit", "kind", "read", "xpath", "/cib"),
		cib.New("acl_permission", "id", "visit-secrets", "kind", "deny", "xpath", redact.XPath),
	}}.look(c.Root())
}

// ReadOnly says whether the user may change nothing at all.
func (s *Sight) ReadOnly() bool {
	for _, p := range s.rules.permissions {
		if rights[p.Get("kind")] == write {
			return false
		}
	}
	return true
}
