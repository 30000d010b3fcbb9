package source

import (
	"os/user"
	"slices"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/service/acl"
)

// This file applies the CIB's access control lists (ACLs) to a file or shadow, for the user in CIB_user, as the daemon
// does for the cluster. It is for trying out roles, and protects nothing: whoever runs the tool can read the file.

// As returns a Source that applies the ACLs of the user name; "" changes nothing. It has no effect on the live cluster,
// where the user is sent with each request.
func (s *Source) As(name string) *Source {
	c := *s
	if name != "" {
		c.user, c.enforceACL = name, true
	}
	return &c
}

// Account returns a user together with the user's groups on this machine.
func Account(name string) acl.User {
	who := acl.User{Name: name}
	if u, err := user.Lookup(name); err == nil {
		ids, _ := u.GroupIds() // unknown groups grant no rights
		for _, id := range ids {
			if g, err := user.LookupGroupId(id); err == nil {
				who.Groups = append(who.Groups, g.Name)
			}
		}
	}
	return who
}

// aclView returns the user's view of a file, or nil if the user has full access.
func (s *Source) aclView(c *cib.CIB) (*acl.Sight, error) {
	if !s.enforceACL || s.user == "root" || s.user == "hacluster" {
		return nil, nil
	}
	return acl.Look(c, Account(s.user), time.Now(), nil)
}

// readable returns the part of a file that the user may read.
func (s *Source) readable(c *cib.CIB) (*cib.CIB, error) {
	view, err := s.aclView(c)
	if err != nil || view == nil {
		return c, err
	}
	return cib.FromRoot(view.Shown())
}

// applyACLs checks ops against the user's ACLs. It applies them to the part of the CIB that the user may read, and returns the
// allowed result as a patch for the whole CIB. For a user with full access it returns ops unchanged.
func (s *Source) applyACLs(whole *cib.CIB, ops []cib.Op) ([]cib.Op, error) {
	view, err := s.aclView(whole)
	if err != nil || view == nil || view.Writes() && view.Reads() {
		return ops, err
	}
	if slices.ContainsFunc(ops, func(op cib.Op) bool { return op.Kind == cib.OpBump }) {
		return nil, exit.Errorf(exit.InsufficientPriv, "user %s may not change the CIB version, because that requires write access to the whole CIB", s.user)
	}
	shown, err := cib.FromRoot(view.Shown())
	if err != nil {
		return nil, err
	}
	if shown, err = shown.Apply(ops, nil, cib.Stamp{}); err != nil {
		return nil, err
	}
	after, err := view.Change(shown.Root())
	if err != nil {
		return nil, err
	}
	patch := cib.Diff(whole.Root(), after)
	patch.Source, patch.Target = nil, nil
	return []cib.Op{{Kind: cib.OpPatch, Data: patch.XML()}}, nil
}
