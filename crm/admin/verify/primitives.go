package verify

import (
	"strconv"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/options"
	"systole/crm/control/risk"
	"systole/crm/control/sizelimit"
	"systole/crm/view/display"
	"systole/resources"
)

// This file lists the primitives of a configuration for other packages, and checks for missing fencing and for size limits.

// Primitive is a resource with the values that its agent would receive.
type Primitive struct {
	ID     string
	Agent  resources.AgentID
	Params map[string]string // evaluated without node attributes
	Meta   map[string]string // the meta attributes that a clone instance receives; nil outside a clone
	Varies bool              // rules choose the parameters, so they may differ between nodes
}

// Primitives returns the primitives of a CIB in document order, except those whose template is missing.
func Primitives(root *cib.Element) (out []Primitive) {
	v := effective.Read(root, time.Now())
	for _, r := range v.Resources() {
		if r.Kind == model.Primitive && !lacksTemplate(v, r) {
			out = append(out, Primitive{ID: r.ID, Agent: r.Agent(), Params: v.Params(r, nil), Meta: cloneMeta(v, r), Varies: v.Varies(r)})
		}
	}
	return out
}

// InUse reports whether a cluster has services, and whether it has fence devices.
func InUse(root *cib.Element) (hasServices, hasDevices bool) {
	for _, p := range Primitives(root) {
		device := p.Agent.Class == resources.ClassStonith
		hasServices, hasDevices = hasServices || !device, hasDevices || device
	}
	return hasServices, hasDevices
}

func lacksTemplate(v *effective.View, r effective.Resource) bool {
	return r.Template != "" && v.Config.Templates[r.Template] == nil
}

// cloneMeta returns the meta attributes for the first instance of a cloned primitive, or nil if it is not cloned.
func cloneMeta(v *effective.View, r effective.Resource) map[string]string {
	clone, ok := v.Cloned(r)
	if !ok {
		return nil
	}
	meta := map[string]string{"clone": "0", "clone_node_max": strconv.Itoa(clone.NodeMax)}
	if cib.True(v.Meta(r)["notify"]) {
		meta["notify"] = "true"
	}
	if v.Meta(r)["clone-max"] != "" {
		meta["clone_max"] = strconv.Itoa(clone.Max)
	}
	if clone.Promotable {
		for _, role := range []string{"promoted", "master"} { // older agents know only the second name
			meta[role+"_max"] = strconv.Itoa(clone.PromotedMax)
			meta[role+"_node_max"] = strconv.Itoa(clone.PromotedNodeMax)
		}
	}
	return meta
}

// unfenced warns of resources that two nodes could run at once, because there is no fencing.
func (c *checker) unfenced() {
	u := risk.FindUnfenced(c.conf, time.Now())
	for _, id := range u.Data {
		if u.Accepted == "" {
			c.found = append(c.found, Finding{Severity: cib.Warning, Object: id, Refused: true,
				Msg: u.Cause() + ", so two nodes may write this resource's shared data at the same time; " + u.Remedy()})
		}
	}
	if u.Accepted != "" {
		c.add(cib.Warning, "property", "%s", display.Danger(c.conf, time.Now()))
	}
	// u.Unknown lists the resources that may or may not write shared data. They need no warning if only addresses are taken
	// over, or if the administrator has accepted the risk (u.Accepted), which the warning above covers.
	if c.takesOnlyAddresses() || u.Accepted != "" {
		u.Unknown = nil
	}
	for _, id := range u.Unknown {
		c.add(cib.Warning, id, "%s, so two nodes may run this resource at the same time; that is safe only if it writes no shared data "+
			"(if so, set the meta attribute shared-data=false)", u.Cause())
	}
	if day, set := options.Read(c.conf, time.Now()).Lookup(risk.Waiver); set && !risk.IsDay(day) {
		c.add(cib.Error, "property", "%s=%s is not a valid date; expected a date such as 2026-12-18", risk.Waiver, day)
	}
}

// sizes reports each size limit of package sizelimit that the configuration exceeds.
func (c *checker) sizes() {
	err := sizelimit.Check(cib.New("cib"), c.root)
	if all, ok := err.(interface{ Unwrap() []error }); ok {
		for _, one := range all.Unwrap() {
			c.add(cib.Error, "", "%v", one)
		}
	}
}
