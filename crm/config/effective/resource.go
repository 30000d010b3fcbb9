package effective

import (
	"cmp"
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/rules"
)

// Params returns the parameters that a resource's agent gets on a node: its own, then those of its group, clone or bundle.
func (v *View) Params(r Resource, on Attributes) map[string]string {
	values := v.values(r.Params, on)
	for _, outer := range r.Within {
		v.Collect(values, outer.Params, v.Facts(on))
	}
	return values
}

// Varies reports whether rules choose among the parameters of a resource, so that they may depend on the node or the time.
func (v *View) Varies(r Resource) bool {
	return slices.ContainsFunc(append([]*model.Resource{r.Resource}, r.Within...), func(c *model.Resource) bool {
		return slices.ContainsFunc(c.Params, func(set *cib.Element) bool { return v.Resolve(set).Child("rule") != nil })
	})
}

// Utilization returns what a resource needs of a node's capacity.
func (v *View) Utilization(c *model.Resource) map[string]string { return v.values(c.Utilization, nil) }

// Meta returns the meta attributes in force for a resource.
func (v *View) Meta(r Resource) map[string]string {
	if len(r.Within) == 0 {
		return v.Inherit(r.Resource, nil, nil)
	}
	return v.Inherit(r.Resource, r.Within[0], v.Meta(Resource{r.Within[0], r.Within[1:]}))
}

// Managed reports whether its meta attributes let the cluster start and stop a resource. properties are those of the cluster.
func Managed(meta, properties map[string]string) bool {
	return TruthOr(meta["is-managed"], TruthOr(properties["is-managed-default"], true)) && !InMaintenance(meta)
}

// InMaintenance reports whether the meta attributes of a resource, or the attributes of a node, put it into maintenance.
func InMaintenance(attributes map[string]string) bool {
	return TruthOr(attributes["maintenance"], false)
}

// Inherit is like [View.Meta], for a caller that has the parent's meta attributes already. By precedence, it merges c's XML
// attributes (such as id and type), c's meta attributes, ofParent without the parent's XML attributes, and rsc_defaults.
func (v *View) Inherit(c, parent *model.Resource, ofParent map[string]string) map[string]string {
	meta := map[string]string{}
	for _, a := range c.Source.Attrs() {
		meta[a.Name] = a.Value
	}
	facts := v.metaFacts(c)
	v.Collect(meta, c.Meta, facts)
	for name, value := range ofParent {
		if _, own := meta[name]; !own && parent.Source.Get(name) != value {
			meta[name] = value
		}
	}
	v.Collect(meta, v.Config.ResourceDefaults, facts)
	return meta
}

// metaFacts returns what the rules of meta attributes may know: the agent, but no node.
func (v *View) metaFacts(c *model.Resource) rules.Facts {
	facts := rules.Facts{Now: v.Now}
	if c.Kind == model.Primitive {
		facts.Agent = &rules.Agent{Class: c.Class, Provider: c.Provider, Type: c.Type}
	}
	return facts
}

// TargetRole returns the role that meta attributes ask for, RoleUnknown if they ask for none.
func TargetRole(meta map[string]string) Role { return ParseRole(meta["target-role"]) }

// Guest returns the meta attributes as written in a resource or its template. It serves to read remote-node and the other
// settings of a guest node. It ignores rules, because the nodes must be known before rules can be evaluated.
func Guest(c *model.Resource) map[string]string {
	own := map[string]string{}
	for pair := range cib.Pairs(c.Source, "meta_attributes") {
		own[pair.Get("name")] = pair.Get("value")
	}
	return own
}

// Clone is what the meta attributes of a clone say about its instances.
type Clone struct {
	Max, NodeMax                 int
	PromotedMax, PromotedNodeMax int // 0 unless it is promotable
	Ordered, Interleave          bool
	Promotable, Unique           bool
}

// ReadClone parses the meta attributes of clone c. nodes is the number of cluster nodes, which is the default of clone-max.
func ReadClone(c *model.Resource, meta map[string]string, nodes int) Clone {
	out := Clone{
		Max: Limit(meta["clone-max"], max(nodes, 1)), NodeMax: Limit(meta["clone-node-max"], 1),
		Ordered: cib.True(meta["ordered"]), Interleave: cib.True(meta["interleave"]),
		Promotable: cib.True(meta["promotable"]) || c.OldPromotable,
	}
	out.Unique = TruthOr(meta["globally-unique"], out.NodeMax > 1) && !Any(c.Members, anonymous)
	if out.Promotable {
		out.PromotedMax = Limit(cmp.Or(meta["promoted-max"], meta["master-max"]), 1)
		out.PromotedNodeMax = Limit(cmp.Or(meta["promoted-node-max"], meta["master-node-max"]), 1)
	}
	return out
}

// anonymous reports whether the agent cannot tell instances apart, like an init script or a systemd unit.
func anonymous(r *model.Resource) bool {
	return slices.Contains([]string{"lsb", "systemd", "service", "upstart", "nagios"}, r.Class)
}

// Cloned returns the settings of the clone that contains a resource, or false if no clone does.
func (v *View) Cloned(r Resource) (Clone, bool) {
	for i, c := range r.Within {
		if c.Kind == model.Clone {
			return ReadClone(c, v.Meta(Resource{c, r.Within[i+1:]}), len(v.Config.Nodes)), true
		}
	}
	return Clone{}, false
}

// Promotable reports whether a resource is a promotable clone, or is in one.
func (v *View) Promotable(r Resource) bool {
	top := Resource{Resource: r.Outermost()}
	return top.Kind == model.Clone && ReadClone(top.Resource, v.Meta(top), 0).Promotable
}

// Any reports whether match is true for one of the resources or their descendants.
func Any(resources []*model.Resource, match func(*model.Resource) bool) bool {
	return slices.ContainsFunc(resources, func(r *model.Resource) bool { return match(r) || Any(r.Members, match) })
}
