package oldcib

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/setup/importer"
)

// This file edits the elements of resources.

// edit replaces the element of the resources section that has an id, if there is one.
func (t *translator) edit(id string, edited func(*cib.Element) *cib.Element) {
	if e := cib.FindID(t.conf().Child("resources"), id); e != nil && id != "" {
		t.replace(e, edited(e))
	}
}

func (t *translator) add(section string, e *cib.Element) {
	if t.conf().Child(section) == nil {
		t.setConf(t.conf().Append(cib.New(section)))
	}
	t.replace(t.conf().Child(section), t.conf().Child(section).Append(e))
}

func without(e *cib.Element, tag string) *cib.Element {
	return e.WithChildren(slices.DeleteFunc(slices.Clone(e.Children()), func(c *cib.Element) bool { return c.Name() == tag })...)
}

// raiseTimeouts raises a resource's timeouts to least, for a new agent that needs more time than the old program.
func (t *translator) raiseTimeouts(v *effective.View, r effective.Resource, least time.Duration) {
	usual := v.Values(t.conf().Child("op_defaults"), "meta_attributes")["timeout"]
	tooShort := func(timeout string) bool {
		millis, _ := effective.Millis(cmp.Or(timeout, usual))
		return millis < least.Milliseconds()
	}
	before := t.root
	for _, op := range r.Ops {
		if tooShort(cmp.Or(op.Source.Get("timeout"), v.Values(op.Source, "meta_attributes")["timeout"])) {
			t.edit(op.ID, func(e *cib.Element) *cib.Element { return e.With("timeout", importer.Span(least)) })
		}
	}
	for _, name := range []string{"start", "stop"} {
		if tooShort("") && !slices.ContainsFunc(r.Ops, func(op model.Op) bool { return op.Name == name }) {
			t.addOp(r.ID, cib.New("op", "id", r.ID+"-"+name+"-0", "name", name, "interval", "0", "timeout", importer.Span(least)))
		}
	}
	if t.root != before {
		t.changed("%s: shorter timeouts are raised to %s", r.ID, importer.Span(least))
	}
}

func (t *translator) addOp(id string, op *cib.Element) {
	t.edit(id, func(e *cib.Element) *cib.Element {
		ops := cmp.Or(e.Child("operations"), cib.New("operations"))
		if ops.Get("id-ref") != "" { // they are another resource's
			return e
		}
		return without(e, "operations").Append(ops.Append(change.WithFreeIDs(op, t.root)))
	})
}
