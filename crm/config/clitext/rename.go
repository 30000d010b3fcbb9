package clitext

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
)

// This file renames an object together with everything that refers to it.

// Rename changes the id of an object and every reference to it. It also changes the ids of its parts, which begin with
// the old id (old-instance_attributes…).
func (d *Draft) Rename(oldID, newID string) error {
	o, ok := d.find(oldID)
	switch {
	case !ok:
		return fmt.Errorf("there is no object %q; crm configure show lists all objects", oldID)
	case !validID(newID):
		return fmt.Errorf("%q is not a valid id; begin with a letter or _ and use only letters, digits, dots, - and _", newID)
	case o.kind.keyword == "node" || o.kind.section == "":
		return fmt.Errorf("a %s cannot be renamed", o.kind.keyword)
	case d.ids[newID] > 0:
		return fmt.Errorf("the id %q is already in use; choose another", newID)
	}
	shared := map[string]bool{} // the ids that an id-ref names
	for e := range cib.All(d.Configuration()) {
		shared[e.Get("id-ref")] = true
	}
	renamed := d.renameIn(o.elem, oldID, newID, shared).With("id", newID)
	// Collect the old and new ids for the ACLs, which may also name the constraint that "crm resource move" creates.
	ids := map[string]string{model.MovePrefix + oldID: model.MovePrefix + newID}
	after := slices.Collect(cib.All(renamed))
	for i, e := range slices.Collect(cib.All(o.elem)) {
		if e.ID() != after[i].ID() {
			ids[e.ID()] = after[i].ID()
		}
	}
	if isContainer(o.elem.Name()) { // its members are unchanged, so none has to be moved
		d.swap(o, renamed)
	} else {
		d.put(o.kind, o.at, renamed)
	}
	for _, other := range d.objects() {
		if other.elem != renamed && refersTo(other.elem, oldID) && !isContainer(other.elem.Name()) {
			d.put(other.kind, other.at, redirect(other.elem, oldID, newID))
		}
	}
	d.redirectRoles(ids)
	if cib.IsResource(o.elem.Name()) && o.in == nil {
		d.Notes = append(d.Notes, d.patternNotes(oldID, newID)...)
	}
	return nil
}

// swap replaces a container with one that has the same members.
func (d *Draft) swap(o object, e *cib.Element) {
	d.ids.add(o.elem, -1)
	d.ids.add(e, 1)
	d.tree.set(o.at, e)
}

// renameIn renames the ids in e that begin with oldID and "-". It keeps an id that is in shared, or whose new form is in use.
func (d *Draft) renameIn(e *cib.Element, oldID, newID string, shared map[string]bool) *cib.Element {
	rest, derived := strings.CutPrefix(e.ID(), oldID+"-")
	if derived && !isReference(e.Name()) && !shared[e.ID()] && d.ids[newID+"-"+rest] == 0 {
		e = e.With("id", newID+"-"+rest)
	}
	children := slices.Clone(e.Children())
	for i, c := range children {
		if !cib.IsResource(c.Name()) {
			children[i] = d.renameIn(c, oldID, newID, shared)
		}
	}
	return e.WithChildren(children...)
}

// redirect changes references to oldID into references to newID.
func redirect(e *cib.Element, oldID, newID string) *cib.Element {
	for _, name := range refAttrs[e.Name()] {
		if e.Get(name) == oldID {
			e = e.With(name, newID)
		}
	}
	if e.Name() == "fencing-level" {
		devices := strings.Split(e.Get("devices"), ",")
		for i, dev := range devices {
			if dev == oldID {
				devices[i] = newID
			}
		}
		e = e.With("devices", strings.Join(devices, ","))
	}
	children := slices.Clone(e.Children())
	for i, c := range children {
		children[i] = redirect(c, oldID, newID)
	}
	return e.WithChildren(children...)
}

// namedID finds the ids that an XPath compares an attribute with.
var namedID = regexp.MustCompile(`(@(?:id|rsc|with-rsc|first|then)\s*=\s*['"])([^'"]*)`)

// redirectRoles updates the ACL permissions that name a renamed id. Otherwise, renaming an object would lift a "deny" on it.
func (d *Draft) redirectRoles(renamed map[string]string) {
	for _, o := range d.objects() {
		role := o.elem
		for i, p := range role.Children() {
			if p.Name() != "acl_permission" {
				continue
			}
			if id := renamed[p.Get("reference")]; id != "" {
				role = role.ReplaceChild(i, p.With("reference", id))
			}
			xpath := namedID.ReplaceAllStringFunc(p.Get("xpath"), func(comparison string) string {
				parts := namedID.FindStringSubmatch(comparison)
				return parts[1] + cmp.Or(renamed[parts[2]], parts[2])
			})
			if xpath != p.Get("xpath") {
				role = role.ReplaceChild(i, p.With("xpath", xpath))
			}
		}
		if role != o.elem {
			d.put(o.kind, o.at, role)
		}
	}
}

// patternNotes names the location constraints whose pattern matches only one of a resource's two names.
func (d *Draft) patternNotes(oldID, newID string) (notes []string) {
	for _, o := range d.constraints() {
		pattern, has := o.elem.Lookup("rsc-pattern")
		match := model.Pattern(pattern)
		_, before := match(oldID)
		_, after := match(newID)
		switch {
		case has && before && !after:
			notes = append(notes, fmt.Sprintf("location %s no longer applies to %s, because its pattern does not match the new name", o.id(), newID))
		case has && after && !before:
			notes = append(notes, fmt.Sprintf("location %s now applies to %s, because its pattern matches the new name", o.id(), newID))
		}
	}
	return notes
}
