// Package acl enforces access control lists: it decides which parts of a CIB a user may read and write, from the roles,
// users and groups in the section acls. It is pure.
//
// [Look] returns a [Sight], which is one user's filtered view of a CIB. A server shows the user [Sight.Shown], applies the
// user's changes to that, and merges them back with [Sight.Change], so that no error can name a hidden element. Package
// crm/service/apiserver does this for every kind of client; no other package should.
//
// The rules are those in the manuals of pcs and crmsh. A permission covers the elements that it selects and their
// descendants. The closest one wins; for the same element, deny beats write, and write beats read. A change that makes the
// cluster act, for example fence a node, needs further rights wherever it is written (effect.go).
package acl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/options"
	"systole/crm/config/redact"
	"systole/crm/planning/status"
)

// User is the caller's account on the operating system.
type User struct {
	Name   string
	Groups []string
}

// right is an access level. If two apply to one element, the greater wins.
type right int

const (
	none right = iota
	read
	write
	deny
)

var rights = map[string]right{"read": read, "write": write, "deny": deny}

// rules are the permissions of one user.
type rules struct {
	user        string
	permissions []*cib.Element
	private     redact.Marks
}

// Enforced reports whether ACLs are enabled (enable-acl).
func Enforced(c *cib.CIB, now time.Time) bool {
	return options.Read(c.Configuration(), now).Truth("enable-acl")
}

// Roles returns the ids of a user's roles, sorted. An acl_target or acl_group is matched by its name, or by its id if it has
// none.
func Roles(c *cib.CIB, u User) []string {
	acls, roles := c.Section("acls"), map[string]bool{}
	for e := range acls.Each("acl_target") {
		if name(e) == u.Name {
			addRoles(roles, e)
		}
	}
	for e := range acls.Each("acl_group") {
		if slices.Contains(u.Groups, name(e)) {
			addRoles(roles, e)
		}
	}
	return slices.Sorted(maps.Keys(roles))
}

// rulesOf collects a user's permissions.
func rulesOf(c *cib.CIB, u User, ask redact.Marks) (rules, error) {
	out, roles := rules{user: u.Name, private: status.RecordedMarks(c.Root(), ask)}, Roles(c, u)
	for role := range c.Section("acls").Each("acl_role") {
		if slices.Contains(roles, role.ID()) {
			out.permissions = slices.AppendSeq(out.permissions, role.Each("acl_permission"))
		}
	}
	if len(out.permissions) == 0 {
		return out, exit.Errorf(exit.InsufficientPriv, "ACLs are enabled and user %s has no role: root can assign one (crm configure acl_target %s ROLE)", u.Name, u.Name)
	}
	return out, nil
}

func name(e *cib.Element) string { return cmp.Or(e.Get("name"), e.ID()) }

func addRoles(to map[string]bool, e *cib.Element) {
	for r := range e.Each("role") {
		to[r.ID()] = true
	}
}

// marks returns the right at each element that a permission selects. An invalid permission is an error, since it may be a deny.
func (r rules) marks(root *cib.Element) (map[*cib.Element]right, error) {
	out := map[*cib.Element]right{}
	for _, p := range r.permissions {
		kind, ok := rights[p.Get("kind")]
		found, err := r.selected(root, p)
		if kind == write && !withXPath(p) {
			found = slices.DeleteFunc(found, assignsRoles)
		}
		if err != nil || !ok {
			return nil, exit.Errorf(exit.InsufficientPriv, "user %s is denied access because one of their roles has an invalid permission (%q); root can correct it", r.user, p.ID())
		}
		for _, e := range found {
			out[e] = max(out[e], kind)
		}
	}
	denyRecords(root, out)
	return out, nil
}

// Rights returns the right ("read", "write" or "deny") at each element that a user's roles select, even if ACLs are disabled.
func Rights(c *cib.CIB, u User) (map[*cib.Element]string, error) {
	r, err := rulesOf(c, u, nil)
	if err != nil {
		return nil, err
	}
	marks, err := r.marks(c.Root())
	out := map[*cib.Element]string{}
	for e, mark := range marks {
		for word, right := range rights {
			if right == mark {
				out[e] = word
			}
		}
	}
	return out, err
}

func withXPath(p *cib.Element) bool { _, ok := p.Lookup("xpath"); return ok }

// assignsRoles reports whether e assigns roles. Its id is the name of a user, group or role, so the right to write to the
// id "x" must not let somebody change the roles of a user called x.
func assignsRoles(e *cib.Element) bool {
	return slices.Contains([]string{"acl_target", "acl_group", "role"}, e.Name())
}

func (r rules) selected(root, p *cib.Element) (found []*cib.Element, err error) {
	if p.Get("xpath") == redact.XPath {
		return slices.Collect(maps.Keys(redact.Find(root, r.private))), nil
	}
	if expr, ok := p.Lookup("xpath"); ok {
		return cib.Select(root, expr)
	}
	id, byID := p.Lookup("reference")
	tag, byTag := p.Lookup("object-type")
	attr, withAttr := p.Lookup("attribute")
	if !byID && !byTag {
		return nil, fmt.Errorf("permission %s selects nothing", p.ID())
	}
	for e := range cib.All(root) {
		_, has := e.Lookup(attr)
		matchesType := e.Name() == tag && (!withAttr || has)
		if byID && e.ID() == id || !byID && matchesType {
			found = append(found, e)
		}
	}
	return found, nil
}
