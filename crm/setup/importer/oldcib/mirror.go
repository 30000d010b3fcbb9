package oldcib

import (
	"cmp"
	"slices"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// This file replaces Heartbeat's script drbddisk, whose start made a DRBD device primary, with a promotable clone. A resource
// that depended on the script being started must now depend on the clone being promoted.

// replaceDRBDDisk puts clone in the place of the drbddisk resource r, and rewrites the constraints on r.
func (t *translator) replaceDRBDDisk(r effective.Resource, clone *cib.Element) {
	old, parent := change.Resource(t.root, r.ID)
	inGroupWithOthers := old != nil && len(r.Within) == 1 && parent.Name() == "group" && len(change.Primitives(parent)) > 1
	topLevel := old != nil && len(r.Within) == 0
	if !(inGroupWithOthers || topLevel) || t.inSet(r.ID) {
		t.lost("%s: drbddisk is in a clone, a resource set or a group of its own: replace it with a promotable clone of ocf:linbit:drbd", r.ID)
		return
	}
	primitive := t.inherit(clone.Child("primitive"), without(old, "operations"))
	clone = change.WithFreeIDs(without(clone, "primitive"), t.root).Append(primitive)
	if inGroupWithOthers {
		t.replace(parent, parent.RemoveChild(slices.Index(parent.Children(), old)))
		t.add("resources", clone)
		t.followPromoted(parent.ID(), clone.ID())
	} else {
		t.replace(old, clone)
	}
	for _, tag := range []string{"rsc_location", "rsc_colocation", "rsc_order"} {
		for c := range t.conf().Child("constraints").Each(tag) {
			t.replace(c, promoted(c, r.ID, clone.ID()))
		}
	}
	t.changed("%s: drbddisk becomes the promotable clone %s, and what needed it runs where it is promoted; DRBD must not start at boot", r.ID, clone.ID())
}

func (t *translator) inSet(id string) bool {
	for e := range cib.All(t.conf()) {
		if e.ID() == id && (e.Name() == "resource_ref" || e.Name() == "obj_ref") {
			return true
		}
	}
	return false
}

func (t *translator) followPromoted(group, clone string) {
	with := cib.New("rsc_colocation", "id", group+"-with-"+clone, "score", "INFINITY", "rsc", group, "with-rsc", clone, "with-rsc-role", "Promoted")
	after := cib.New("rsc_order", "id", clone+"-before-"+group, "kind", "Mandatory", "first", clone, "first-action", "promote", "then", group, "then-action", "start")
	t.add("constraints", change.WithFreeIDs(with, t.root))
	t.add("constraints", change.WithFreeIDs(after, t.root))
}

// promoted rewrites a constraint on the drbddisk script so that it refers to the clone's promoted instance.
func promoted(c *cib.Element, script, clone string) *cib.Element {
	switch {
	case c.Name() == "rsc_order":
		return promotedOrder(c, script, clone)
	case c.Get("with-rsc") == script:
		return c.With("with-rsc", clone).With("with-rsc-role", "Promoted")
	case c.Get("rsc") != script:
		return c
	case c.Name() == "rsc_colocation":
		return c.With("rsc", clone).With("rsc-role", "Promoted")
	case c.Child("rule") == nil:
		return c.With("rsc", clone).With("role", "Promoted")
	}
	for i, rule := range c.Children() {
		if rule.Name() == "rule" {
			c = c.ReplaceChild(i, rule.With("role", "Promoted"))
		}
	}
	return c.With("rsc", clone)
}

func promotedOrder(c *cib.Element, script, clone string) *cib.Element {
	first := cmp.Or(c.Get("first-action"), "start")
	then := cmp.Or(c.Get("then-action"), first)
	cloneAction := map[string]string{"start": "promote", "stop": "demote"}
	switch script {
	case c.Get("first"):
		return c.With("first", clone).With("first-action", cmp.Or(cloneAction[first], first)).With("then-action", then)
	case c.Get("then"):
		return c.With("then", clone).With("first-action", first).With("then-action", cmp.Or(cloneAction[then], then))
	}
	return c
}
