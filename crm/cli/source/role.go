package source

import (
	"os/user"
	"slices"
	"time"

	"systole/crm/acl"
	"systole/crm/cib"
	"systole/crm/exit"
)

// This file holds the user that CIB_user names to the access lists of a file or shadow, as the daemon does for the cluster. That
// protects nothing, since whoever runs the tool can read the file. It is how roles are tried out.

// As is the same CIB as another user has it; "" changes nothing. For the live cluster the user goes with each request instead.
func (s *Source) As(name string) *Source {
	c := *s
	if name != "" {
		c.user, c.enforceACL = name, true
	}
	return &c
}

// Account is a user with the groups that this machine has for them.
func Account(name string) acl.User {
	who := acl.User{Name: name}
	if u, err := user.Lookup(name); err == nil {
		ids, _ := u.GroupIds() // a system that cannot say gives no rights
		for _, id := range ids {
			if g, err := user.LookupGroupId(id); err == nil {
				who.Groups = append(who.Groups, g.Name)
			}
		}
	}
	return who
}

// aclView is what the user has of a file; nil is everything.
func (s *Source) aclView(c *cib.CIB) (*acl.Sight, error) {
	if !s.enforceACL || s.user == "root" || s.user == "hacluster" {
		return nil, nil
	}
	return acl.Look(c, Account(s.user), time.Now(), nil)
}

// readable is as much of a file as the user may read.
func (s *Source) readable(c *cib.CIB) (*cib.CIB, error) {
	view, err := s.aclView(c)
	if err != nil || view == nil {
		return c, err
	}
	return cib.FromRoot(view.Shown())
}

// permitted are the operations that do to the whole file what ops do to the part that the user sees.
func (s *Source) permitted(whole *cib.CIB, ops []cib.Op) ([]cib.Op, error) {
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
