// Package acl decides what a person may see and change of a CIB: it reads the roles,
// users and groups of the section acls. It is pure.
//
// [Look] gives the [Sight] a user has of one CIB. Whoever answers people shows
// them [Sight.Shown], makes their changes on that and brings them back with
// [Sight.Change]: so no error can name what they do not see. crm/api does it for
// every way in; nothing else should.
//
// The rules are those of the manuals of pcs and crmsh. A permission holds for the
// elements it selects with all that is in them; the closest one counts, and of
// several for one element first deny, then write, then read. A change that gives
// the cluster an order needs the right to that order too, wherever it is written.
package acl

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/exit"
	"systole/crm/options"
	"systole/crm/redact"
)

// User is who asks, as the operating system knows them.
type User struct {
	Name   string
	Groups []string
}

// right is what a permission allows. Of two for one element the greater counts.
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

// Enforced says whether the lists are in force.
func Enforced(c *cib.CIB, now time.Time) bool {
	return options.Read(c.Configuration(), now).Truth("enable-acl")
}

// Roles returns the ids of a user's roles, sorted. A target or group is named by its name, else by its id.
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
	out, roles := rules{user: u.Name, private: redact.Recorded(c.Root(), ask)}, Roles(c, u)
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

func name(e *cib.Element) string {
	if n := e.Get("name"); n != "" {
		return n
	}
	return e.ID()
}

func addRoles(to map[string]bool, e *cib.Element) {
	for r := range e.Each("role") {
		to[r.ID()] = true
	}
}

// marks are the rights that permissions give at the elements they select. One that
// cannot be evaluated is an error: it may be the one that hides something.
func (r rules) marks(root *cib.Element) (map[*cib.Element]right, error) {
	out := map[*cib.Element]right{}
	for _, p := range r.permissions {
		kind, ok := rights[p.Get("kind")]
		found, err := r.selected(root, p)
		if kind == write && !withXPath(p) {
			found = slices.DeleteFunc(found, grants)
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

// Rights are the elements at which the roles of a user give a right, "read", "write" or "deny", whether or not the lists are in force.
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

// grants tells the elements that give people roles. Their ids are names of users, groups and
// roles: who may write to what has the id x does not thereby become what x may be.
func grants(e *cib.Element) bool {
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
		if byID && e.ID() == id || !byID && e.Name() == tag && (!withAttr || has) {
			found = append(found, e)
		}
	}
	return found, nil
}
