package forecast

import (
	"cmp"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/planning/status"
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
	unmanages      bool    // the value that makes a resource unmanaged
	own, byDefault Setting // what to report if the attribute is set on the resource, or in rsc_defaults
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

// firstUnmanaged finds the first primitive with an unmanaged instance, and returns why it is unmanaged, or else the zero Cause.
func (x *search) firstUnmanaged(primitives []string) Cause {
	for _, id := range primitives {
		if r := x.unmanaged[id]; r != nil {
			return x.whyUnmanaged(r)
		}
	}
	return Cause{}
}

// whyUnmanaged looks for the cause in maintenance-mode, the meta attributes, is-managed-default, and then the resource's nodes.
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
	return cause // no setting is responsible: the resource is blocked after a failure
}

// origin returns where the user has to change the meta attribute m: on the outermost resource that has it, or in rsc_defaults.
func (x *search) origin(r *status.Resource, m metaSwitch) Cause {
	for r.Parent != status.NoRes && m.isSet(x.s.Resources[r.Parent].Meta[m.name]) {
		r = &x.s.Resources[r.Parent]
	}
	own := map[string]string{}
	x.view.Collect(own, r.Config.Meta, x.view.Facts(nil))
	defaults := cmp.Or(x.doc.Section("rsc_defaults"), cib.New("rsc_defaults"))
	set, pair := x.view.Origin(defaults, "meta_attributes", m.name, nil)
	// A default with a rule, such as a nightly maintenance window, is probably deliberate. Name the resource then, so that the
	// user overrides the default there instead of changing it.
	plainDefault := pair != nil && m.isSet(pair.Get("value")) && set.Child("rule") == nil
	if plainDefault && !m.isSet(own[m.name]) {
		return Cause{Reason: Unmanaged, Subject: set.ID(), Setting: m.byDefault}
	}
	return Cause{Reason: Unmanaged, Subject: r.BaseID, Setting: m.own}
}
