package oldcib

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/setup/importer"
)

// This file has the helpers that edit the CIB's XML. Elements are immutable, so each edit replaces t.root.

// edit replaces the element with this id in the resources section by what edited returns. It does nothing if there is none.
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

// raiseTimeouts raises a resource's timeouts to at least minimum, for a new agent that needs more time than the old program.
func (t *translator) raiseTimeouts(v *effective.View, r effective.Resource, minimum time.Duration) {
	defaultTimeout := v.Values(t.conf().Child("op_defaults"), "meta_attributes")["timeout"]
	tooShort := func(timeout string) bool {
		millis, _ := effective.Millis(cmp.Or(timeout, defaultTimeout))
		return millis < minimum.Milliseconds()
	}
	before := t.root
	for _, op := range r.Ops {
		if tooShort(cmp.Or(op.Source.Get("timeout"), v.Values(op.Source, "meta_attributes")["timeout"])) {
			t.edit(op.ID, func(e *cib.Element) *cib.Element { return e.With("timeout", importer.Span(minimum)) })
		}
	}
	for _, name := range []string{"start", "stop"} {
		if tooShort("") && !slices.ContainsFunc(r.Ops, func(op model.Op) bool { return op.Name == name }) {
			t.addOp(r.ID, cib.New("op", "id", r.ID+"-"+name+"-0", "name", name, "interval", "0", "timeout", importer.Span(minimum)))
		}
	}
	if t.root != before {
		t.changed("%s: shorter timeouts are raised to %s", r.ID, importer.Span(minimum))
	}
}

func (t *translator) addOp(id string, op *cib.Element) {
	t.edit(id, func(e *cib.Element) *cib.Element {
		ops := cmp.Or(e.Child("operations"), cib.New("operations"))
		if ops.Get("id-ref") != "" { // the operations are defined in another resource, which must not change
			return e
		}
		return without(e, "operations").Append(ops.Append(change.WithFreeIDs(op, t.root)))
	})
}
