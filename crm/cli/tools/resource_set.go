package tools

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file sets and deletes parameters, meta attributes and utilization of resources.

// overriding returns the members of a group, clone or bundle, at any depth, that have their own value for an attribute.
func overriding(v *effective.View, e *cib.Element, tag, name string) (ids []string) {
	for inner := range cib.All(e) {
		if inner == e || !cib.IsResource(inner.Name()) {
			continue
		}
		if _, pair := v.Origin(inner, tag, name, nil); pair != nil {
			ids = append(ids, inner.ID())
		}
	}
	return ids
}

// owners returns the resources on which a meta attribute must be changed, so that the change takes effect for id. For example,
// stopping a group must also change each member that has its own target-role. Those members come first, unless --set-name or
// --nvpair is given. Last comes id, or its clone if id has no value of its own. With --force, or without --meta, the result is
// only id.
func (a *resourceCall) owners(p *program, root *cib.Element, id, name string) ([]string, error) {
	e, parent := change.Resource(root, id)
	if e == nil {
		return nil, exit.Errorf(exit.NoSuch, textNoResource, id)
	}
	v := effective.Read(root, p.now)
	members := overriding(v, e, a.tag(), name)
	onlyID := !a.meta || a.force
	if onlyID || a.set != "" || a.nvpair != "" {
		if len(members) > 0 && !a.utilization && !a.quiet {
			fmt.Fprintf(p.Err, "%s: the change does not affect %s, whose own value of %s takes precedence\n", p.Tool, strings.Join(members, ", "), name)
		}
		members = nil
	}
	inClone := parent != nil && (parent.Name() == "clone" || parent.Name() == "master")
	if _, own := v.Origin(e, a.tag(), name, nil); !onlyID && own == nil && inClone {
		if !a.quiet {
			p.Printf("%s applies to the whole clone %s; use --force to apply the setting only to %s\n", name, parent.ID(), id)
		}
		e = parent
	}
	return append(a.withoutUnmanaged(p, v, members, name), e.ID()), nil
}

// withoutUnmanaged removes from members those of a cloned group that are unmanaged, and that the change would make managed again.
// In other groups they stay in the list, as in Pacemaker. An administrator may be working on them, so it warns even with --quiet.
func (a *resourceCall) withoutUnmanaged(p *program, v *effective.View, members []string, name string) []string {
	return slices.DeleteFunc(members, func(id string) bool {
		r, ok := v.Resource(id)
		if !ok {
			return false
		}
		own := v.Meta(r)[name]
		if !unmanages(name, own) || unmanages(name, a.value) {
			return false
		}
		inClonedGroup := len(r.Within) > 1
		if inClonedGroup {
			fmt.Fprintf(p.Err, "%s: %s keeps its own %s=%s; to change that too, repeat the command with -r %[2]s\n", p.Tool, id, name, own)
		} else {
			fmt.Fprintf(p.Err, "%s: %s loses its own %s=%s, because the change applies to members too\n", p.Tool, id, name, own)
		}
		return inClonedGroup
	})
}

// unmanages reports whether a meta attribute with this value stops the cluster from managing a resource.
func unmanages(name, value string) bool {
	return !effective.Managed(map[string]string{name: value}, nil)
}

// attr returns the selector for an attribute of id. --set-name and --nvpair apply only if isNamed: id is the main target.
func (a *resourceCall) attr(id, name string, isNamed bool) change.Attr {
	at := change.ResourceAttr(a.tag(), id, name)
	if isNamed {
		at.Set, at.ID = a.set, a.nvpair
	}
	return at
}

// editAttribute calls editOne for each resource from [resourceCall.owners], in one commit. editOne returns the new element and a
// message.
func (a *resourceCall) editAttribute(p *program, name string, editOne func(*effective.View, *cib.Element, change.Attr, effective.Attributes) (*cib.Element, string, error)) error {
	var lines []string
	err := a.edit(p, func(root *cib.Element) (*cib.Element, error) {
		lines = nil // the edit may be tried again
		nodeAttrs := a.ruleAttributes(status.Unpack(root, p.now))
		ids := []string{a.resource}
		if a.recursive && a.meta {
			ids = dependents(root, a.resource, p.now)
		}
		for i, id := range ids {
			owners, err := a.owners(p, root, id, name)
			if err != nil {
				return nil, err
			}
			for j, id := range owners {
				owner, _ := change.Resource(root, id)
				isNamed := i == 0 && j == len(owners)-1 // the resource of --resource, or its clone
				changed, line, err := editOne(effective.Read(root, p.now), owner, a.attr(id, name, isNamed), nodeAttrs)
				if err != nil {
					return nil, err
				}
				root, lines = change.With(root, owner, changed), append(lines, line)
			}
		}
		return root, nil
	})
	if err == nil && !a.quiet {
		p.Printf("%s", strings.Join(lines, ""))
	}
	return err
}

func (a *resourceCall) setParameter(p *program, name string) error {
	if a.value == "" {
		return exit.Errorf(exit.Usage, "specify the new value with -v")
	}
	if a.recursive && !a.meta {
		fmt.Fprintf(p.Err, "%s: --recursive applies only to meta attributes, so %s is set only for %s\n", p.Tool, name, a.resource)
	}
	return a.editAttribute(p, name, func(v *effective.View, owner *cib.Element, at change.Attr, nodeAttrs effective.Attributes) (*cib.Element, string, error) {
		at = at.Target(v, owner, nodeAttrs)
		changed, set, pair := change.Set(owner, at, a.value)
		line := fmt.Sprintf(textSet, owner.ID(), pair)
		if len(change.Find(owner, at)) == 0 {
			line += " set=" + set
		}
		return changed, fmt.Sprintf("%s name=%s value=%s\n", line, name, a.value), nil
	})
}

func (a *resourceCall) deleteParameter(p *program, name string) error {
	return a.editAttribute(p, name, func(v *effective.View, owner *cib.Element, at change.Attr, nodeAttrs effective.Attributes) (*cib.Element, string, error) {
		found := change.Find(owner, at)
		if a.node != "" && nodeAttrs != nil && at.Set == "" && at.ID == "" { // only the values for that node are meant
			found = slices.DeleteFunc(found, func(f change.Found) bool { return !v.Applies(f.Set, v.Facts(nodeAttrs)) })
		}
		if err := checkUnambiguous(found, owner.ID()); err != nil || len(found) == 0 {
			return owner, "", err
		}
		at.Set = found[0].Set.ID()
		changed, deleted, _ := change.Delete(owner, at)
		return changed, fmt.Sprintf(textDeleted, owner.ID(), deleted.Pair.ID(), name), nil
	})
}

// dependents returns id and all resources that are colocated with it, directly or indirectly.
func dependents(root *cib.Element, id string, now time.Time) []string {
	out, constraints := []string{id}, pairwise(root, now)
	for i := 0; i < len(out); i++ {
		_, parent := change.Resource(root, out[i])
		if parent != nil && parent.Name() == "group" { // a colocation with a clone counts for its child, but one with a group does not
			parent = nil
		}
		for _, c := range constraints {
			l, ok := c.(*model.Colocation)
			follows := ok && (l.Primary == out[i] || parent != nil && l.Primary == parent.ID())
			if !follows || slices.Contains(out, l.Dependent) || strings.HasPrefix(l.Score, "-") {
				continue
			}
			if e, _ := change.Resource(root, l.Dependent); e != nil {
				out = append(out, l.Dependent)
			}
		}
	}
	return out
}
