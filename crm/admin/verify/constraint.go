package verify

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/options"
	"systole/resources/plaintext"
)

// This file checks constraints, cluster properties, and that fencing has a device.

// constraints checks that the resources, nodes and devices named by constraints, ACLs and fencing levels exist. It also warns of
// constraints that have no effect.
func (c *checker) constraints() {
	for _, e := range children(c.conf.Child("constraints")) {
		for _, attr := range []string{"rsc", "with-rsc", "first", "then"} {
			if id, ok := e.Lookup(attr); ok {
				c.reference(e, id)
			}
		}
		for set := range e.Each("resource_set") {
			for r := range set.Each("resource_ref") {
				c.reference(e, r.ID())
			}
		}
		if n, ok := e.Lookup("node"); ok && !c.nodes[n] {
			c.add(cib.Warning, e.ID(), "there is no node %q%s", n, didYouMean(n, c.nodes))
		}
		for rule := range e.Each("rule") {
			for x := range rule.Each("expression") {
				if n := x.Get("value"); x.Get("attribute") == "#uname" && x.Get("operation") == "eq" && !c.nodes[n] {
					c.add(cib.Warning, e.ID(), "there is no node %q%s", n, didYouMean(n, c.nodes))
				}
			}
		}
	}
	for _, k := range c.view.Config.Constraints {
		if k, ok := k.(*model.Colocation); ok && c.view.Config.JoinsTemplates(k) {
			c.add(cib.Warning, k.ID, "a colocation between two templates has no effect; put each template's resources into a tag, and colocate the two tags")
		}
		if o, ok := k.(*model.Order); ok && o.FirstAction == "promote" && o.ThenAction == "" && c.lacksRoles(o.Then) {
			c.add(cib.Warning, o.ID, "the constraint has no effect, because it applies to the promotion of %s, which is not promotable; use %[1]s:start", o.Then)
		}
	}
	for role := range c.conf.Child("acls").Each("acl_role") {
		for p := range role.Each("acl_permission") {
			if id := p.Get("reference"); id != "" && cib.FindID(c.conf, id) == nil {
				c.add(cib.Warning, role.ID(), "the rule \"%s ref:%s\" has no effect, because there is no object %[2]s; change or remove the rule", p.Get("kind"), id)
			}
		}
	}
	for level := range c.conf.Child("fencing-topology").Each("fencing-level") {
		for _, dev := range strings.Split(level.Get("devices"), ",") {
			if d := c.rsc[dev]; d == nil {
				c.reported[level.ID()] = true
				c.add(cib.Error, "fencing_topology", "there is no fence device %q; define it, or remove it from the fencing level for %s", dev, level.Get("target"))
			}
		}
	}
}

// lacksRoles reports whether a name is that of a resource that can never be promoted.
func (c *checker) lacksRoles(id string) bool {
	r, ok := c.view.Resource(id)
	return ok && r.Outermost().Bundle == nil && !c.view.Promotable(r)
}

// reference checks one resource ID in the constraint e.
func (c *checker) reference(e *cib.Element, id string) {
	kind := strings.TrimPrefix(e.Name(), "rsc_")
	switch {
	case c.rsc[id] == nil && c.tags[id] == nil && c.view.Config.Templates[id] == nil:
		hint := cmp.Or(didYouMean(id, c.rsc), "; define it, or delete the constraint")
		c.add(cib.Error, e.ID(), "the %s constraint names the resource %q, which does not exist%s", kind, id, hint)
	case c.parent[id] != nil && c.parent[id].Name() == "group" && e.Name() != "rsc_order":
		c.add(cib.Warning, e.ID(), "the constraint refers to %s, which is a member of the group %s; put the constraint on the group instead", id, c.parent[id].ID())
	case c.parent[id] != nil && c.parent[id].Name() != "group" && c.parent[id].Name() != "bundle":
		c.add(cib.Warning, e.ID(), "%s is in the %s %s, so the constraint applies to %[3]s as a whole; refer to %[3]s in the constraint instead", id, c.parent[id].Name(), c.parent[id].ID())
	}
}

func didYouMean[V any](name string, known map[string]V) string {
	if n := plaintext.Nearest(name, slices.Collect(maps.Keys(known))); n != "" {
		return "; did you mean " + n + "?"
	}
	return ""
}

// properties checks the cluster properties in cib-bootstrap-options. Other sets hold arbitrary data of agents.
func (c *checker) properties() {
	for set := range c.conf.Child("crm_config").Each("cluster_property_set") {
		if set.ID() != "cib-bootstrap-options" {
			continue
		}
		for nv := range set.Each("nvpair") {
			c.property(nv)
		}
	}
}

// internalProperties lists the properties that the cluster or its tools write, and that are in no table of options.
var internalProperties = []string{"last-lrm-refresh", "expected-quorum-votes"}

func (c *checker) property(nv *cib.Element) {
	name, value := nv.Get("name"), nv.Get("value")
	p, ok := options.Property(name)
	if !ok {
		switch nearest := plaintext.Nearest(name, options.Properties()); {
		case slices.Contains(internalProperties, name) || name == "":
		case nearest != "":
			c.add(cib.Error, "property", "%q is not a cluster property; did you mean %s?", name, nearest)
		default:
			c.add(cib.Warning, "property", "%q is not a known cluster property and has no effect (to store a custom value, put it in a separate property set: property SET-ID: %s=…)", name, name)
		}
		return
	}
	if err := p.Check(value); err != nil {
		c.reported[nv.ID()] = true
		c.add(cib.Error, "property", "%s: %v", name, err)
	}
}

// fencing warns if fencing is enabled but neither a device nor a watchdog can fence, because then no resource is started.
func (c *checker) fencing() {
	hasDevice, hasService := false, false
	for _, r := range c.view.Resources() {
		hasDevice = hasDevice || r.Class == "stonith"
		hasService = hasService || r.Kind == model.Primitive && r.Class != "stonith"
	}
	o := options.Read(c.conf, time.Now())
	byWatchdog := o.ReliesOnWatchdog()
	switch {
	case !hasService || hasDevice || !o.Fencing(): // no device is missing
	case byWatchdog && o.Truth("have-watchdog"): // the watchdog replaces a device
	case byWatchdog && c.pairNodes() != nil:
		c.addFailoverWarning(true, "no resource will be started: there is no fence device, and two nodes cannot rely on stonith-watchdog-timeout; "+
			"add a device or a witness (crm cluster fencing setup)")
	case byWatchdog:
		c.addFinding(Finding{Severity: cib.Warning, Object: "property", Fails: true, Rank: AboutFailover}, "no resource will be started: there is no fence device, and no node has the watchdog that stonith-watchdog-timeout relies on; set watchdog = /dev/watchdog in systole.conf on every node and reload systoled")
	default:
		c.addFinding(Finding{Severity: cib.Warning, Object: "property", Fails: true, Rank: AboutFailover}, "stonith-enabled is true and there is no fence device: no resource will be started; configure a device (crm ra list stonith), or set stonith-enabled=false if every resource can safely run on two nodes at the same time")
	}
}
