package forecast

import (
	"cmp"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/status"
)

// This file finds the setting that keeps the cluster from managing a resource.

// Setting is what makes a resource unmanaged.
type Setting string

// The settings. Programs read these names.
const (
	MetaMaintenance    Setting = "maintenance"         // of the resource Subject
	MetaIsManaged      Setting = "is-managed"          // of the resource Subject
	DefaultMaintenance Setting = "default-maintenance" // in the set of resource defaults Subject
	DefaultIsManaged   Setting = "default-is-managed"  // in the set of resource defaults Subject
	IsManagedDefault   Setting = "is-managed-default"  // the cluster option
	MaintenanceMode    Setting = "maintenance-mode"    // the cluster option
)

// metaSwitch is a meta attribute that can make a resource unmanaged.
type metaSwitch struct {
	name           string
	unmanages      bool // the value that does so
	own, byDefault Setting
}

var metaSwitches = []metaSwitch{
	{"maintenance", true, MetaMaintenance, DefaultMaintenance},
	{"is-managed", false, MetaIsManaged, DefaultIsManaged},
}

// isSet reports whether a value of the attribute makes a resource unmanaged.
func (m metaSwitch) isSet(text string) bool {
	value, valid := cib.ParseBool(text)
	return valid && value == m.unmanages
}

// firstUnmanaged is the cause for the first of some primitives that has an unmanaged instance; zero if none has.
func (x *search) firstUnmanaged(primitives []string) Cause {
	for _, id := range primitives {
		if r := x.unmanaged[id]; r != nil {
			return x.whyUnmanaged(r)
		}
	}
	return Cause{}
}

func (x *search) whyUnmanaged(r *status.Resource) Cause {
	cause := Cause{Reason: Unmanaged, Subject: x.s.Resources[x.s.Top(r.Index)].ID}
	if x.s.Options.Maintenance {
		cause.Setting = MaintenanceMode
		return cause
	}
	for _, m := range metaSwitches {
		if m.isSet(r.Meta[m.name]) {
			return x.origin(r, m)
		}
	}
	if !effective.Managed(r.Meta, x.s.Options.All) {
		return Cause{Reason: Unmanaged, Setting: IsManagedDefault}
	}
	for _, n := range r.Active {
		if x.s.Nodes[n].Maintenance {
			return Cause{Reason: Maintenance, Node: x.s.NameOf(n)}
		}
	}
	return cause // it is blocked after a failure
}

// origin names where a meta attribute comes from: the outermost resource that has it, or the defaults.
func (x *search) origin(r *status.Resource, m metaSwitch) Cause {
	for r.Parent != status.NoRes && m.isSet(x.s.Resources[r.Parent].Meta[m.name]) {
		r = &x.s.Resources[r.Parent]
	}
	own := map[string]string{}
	x.view.Collect(own, r.Config.Meta, x.view.Facts(nil))
	defaults := cmp.Or(x.doc.Section("rsc_defaults"), cib.New("rsc_defaults"))
	set, pair := x.view.Origin(defaults, "meta_attributes", m.name, nil)
	// A default that depends on a rule may be meant, so the resource is to override it.
	plainDefault := pair != nil && m.isSet(pair.Get("value")) && set.Child("rule") == nil
	if plainDefault && !m.isSet(own[m.name]) {
		return Cause{Reason: Unmanaged, Subject: set.ID(), Setting: m.byDefault}
	}
	return Cause{Reason: Unmanaged, Subject: r.BaseID, Setting: m.own}
}
