package model

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
)

// Decode reads the configuration section of a cib element. It never fails, because one bad constraint must not stop the
// scheduler: what it cannot understand is left out and listed in Problems. An outdated document is first converted by
// [cib.Upgrade], and Source is then the converted one.
func Decode(root *cib.Element) *Config {
	if cib.Outdated(root) {
		if upgraded, _, err := cib.Upgrade(root); err == nil {
			root = upgraded
		}
	}
	conf := root.Child("configuration")
	c := &Config{Source: root, Templates: map[string]*cib.Element{}, Tags: map[string][]string{}}
	c.Options = Sets(conf.Child("crm_config"), "cluster_property_set")
	for n := range conf.Child("nodes").Each("node") {
		c.Nodes = append(c.Nodes, NodeConfig{
			ID: n.ID(), Name: n.Get("uname"), Type: n.Get("type"), Score: n.Get("score"), Source: n,
			Attributes: Sets(n, "instance_attributes"), Utilization: Sets(n, "utilization"),
		})
	}
	c.ResourceDefaults = Sets(conf.Child("rsc_defaults"), "meta_attributes")
	c.OpDefaults = Sets(conf.Child("op_defaults"), "meta_attributes")
	c.decodeResources(conf.Child("resources"))
	for t := range conf.Child("tags").Each("tag") {
		for ref := range t.Each("obj_ref") {
			c.Tags[t.ID()] = append(c.Tags[t.ID()], ref.ID())
		}
	}
	c.decodeConstraints(conf.Child("constraints"))
	c.decodeFencing(conf.Child("fencing-topology"))
	return c
}

// Sets returns the attribute sets with the tag under an element.
func Sets(parent *cib.Element, tag string) []*cib.Element { return slices.Collect(parent.Each(tag)) }

func (c *Config) problem(format string, args ...any) {
	c.Problems = append(c.Problems, fmt.Sprintf(format, args...))
}

func (c *Config) decodeResources(resources *cib.Element) {
	for t := range resources.Each("template") {
		c.Templates[t.ID()] = t
	}
	if resources == nil {
		return
	}
	ops := newIDIndex(resources)
	for _, e := range resources.Children() {
		if r := c.decodeResource(e, ops); r != nil {
			c.Resources = append(c.Resources, r)
		}
	}
}

func (c *Config) decodeResource(e *cib.Element, ops *idIndex) *Resource {
	r := &Resource{ID: e.ID(), Template: e.Get("template")}
	switch e.Name() {
	case "primitive":
		e = c.expandTemplate(e)
		r.Class, r.Provider, r.Type = e.Get("class"), e.Get("provider"), e.Get("type")
	case "group":
		r.Kind = Group
	case "clone", "master":
		r.Kind, r.OldPromotable = Clone, e.Name() == "master"
	case "bundle":
		r.Kind, r.Bundle = Bundle, decodeBundle(e)
		if r.Bundle == nil {
			c.problem("bundle %s is ignored: it has no known container engine", r.ID)
			return nil
		}
	default:
		return nil
	}
	if r.ID == "" {
		c.problem("%s on line %d is ignored: it has no id", e.Name(), e.Line())
		return nil
	}
	r.Source = e
	r.Meta, r.Params, r.Utilization = Sets(e, "meta_attributes"), Sets(e, "instance_attributes"), Sets(e, "utilization")
	for op := range ops.resolve(e.Child("operations")).Each("op") {
		op = ops.resolve(op)
		r.Ops = append(r.Ops, Op{ID: op.ID(), Name: op.Get("name"), Interval: op.Get("interval"), Source: op})
	}
	if r.Kind != Primitive {
		for _, child := range e.Children() {
			if m := c.decodeResource(child, ops); m != nil {
				r.Members = append(r.Members, m)
			}
		}
	}
	if (r.Kind == Clone || r.Kind == Group) && len(r.Members) == 0 {
		c.problem("%s %s is ignored: it is empty", r.Kind, r.ID)
		return nil
	}
	return r
}

// expandTemplate returns a primitive with its template merged in. The template's attribute sets come first, because later sets
// take precedence. An operation of the primitive replaces the template's operation with the same name and role.
func (c *Config) expandTemplate(e *cib.Element) *cib.Element {
	ref := e.Get("template")
	if ref == "" {
		return e
	}
	template := c.Templates[ref]
	if template == nil {
		c.problem("%s refers to the template %s, which does not exist", e.ID(), ref)
		return e
	}
	merged := cib.New(e.Name(), "id", e.ID())
	for _, a := range template.Attrs() {
		if a.Name != "id" {
			merged = merged.With(a.Name, a.Value)
		}
	}
	ownOps := e.Child("operations")
	var children []*cib.Element
	for _, child := range template.Children() {
		if child.Name() != "operations" || ownOps == nil {
			children = append(children, child)
		}
	}
	for _, child := range e.Children() {
		if child == ownOps {
			child = mergeOps(ownOps, template.Child("operations"))
		}
		children = append(children, child)
	}
	return merged.WithChildren(children...)
}

func mergeOps(own, template *cib.Element) *cib.Element {
	seen := map[string]bool{}
	for op := range own.Each("op") {
		seen[templateOpKey(op)] = true
	}
	for op := range template.Each("op") {
		if !seen[templateOpKey(op)] {
			own = own.Append(op)
		}
	}
	return own
}

func templateOpKey(op *cib.Element) string {
	role := op.Get("role")
	switch role {
	case "", "Started", "Unpromoted", "Slave":
		role = "Unknown" // these all count as the default role
	}
	return op.Get("name") + "-" + role
}

// idIndex resolves id-refs to elements below root. byID, keyed by "TAG ID", is built when the first id-ref is met.
type idIndex struct {
	root *cib.Element
	byID map[string]*cib.Element
}

func newIDIndex(root *cib.Element) *idIndex { return &idIndex{root: root} }

func (x *idIndex) resolve(e *cib.Element) *cib.Element {
	if e == nil {
		return nil
	}
	ref, ok := e.Lookup("id-ref")
	if !ok {
		return e
	}
	if x.byID == nil {
		x.byID = map[string]*cib.Element{}
		x.add(x.root)
	}
	if target := x.byID[e.Name()+" "+ref]; target != nil {
		return target
	}
	return e
}

func (x *idIndex) add(e *cib.Element) {
	if id := e.ID(); id != "" {
		x.byID[e.Name()+" "+id] = e
	}
	for _, child := range e.Children() {
		x.add(child)
	}
}

func decodeBundle(e *cib.Element) *BundleSpec {
	for _, engine := range []string{"docker", "podman", "rkt"} {
		ct := e.Child(engine)
		if ct == nil {
			continue
		}
		b := &BundleSpec{
			Engine: engine, Container: ct, Image: ct.Get("image"), RunCommand: ct.Get("run-command"),
			Network: ct.Get("network"), Options: ct.Get("options"), Replicas: ct.Get("replicas"),
			ReplicasPerHost: ct.Get("replicas-per-host"), PromotedMax: cmp.Or(ct.Get("promoted-max"), ct.Get("masters")),
		}
		if n := e.Child("network"); n != nil {
			b.IPRangeStart, b.ControlPort, b.AddHost = n.Get("ip-range-start"), n.Get("control-port"), n.Get("add-host")
			b.HostInterface, b.HostNetmask = n.Get("host-interface"), n.Get("host-netmask")
			for p := range n.Each("port-mapping") {
				b.Ports = append(b.Ports, PortMapping{p.ID(), p.Get("port"), p.Get("internal-port"), p.Get("range")})
			}
		}
		for m := range e.Child("storage").Each("storage-mapping") {
			b.Mounts = append(b.Mounts, StorageMapping{
				ID: m.ID(), SourceDir: m.Get("source-dir"), SourceDirRoot: m.Get("source-dir-root"),
				TargetDir: m.Get("target-dir"), Options: m.Get("options"),
			})
		}
		return b
	}
	return nil
}

func (c *Config) decodeFencing(topology *cib.Element) {
	for l := range topology.Each("fencing-level") {
		index, err := strconv.Atoi(l.Get("index"))
		if err != nil || index < 1 || index > 9 {
			c.problem("fencing level %s is ignored: its index %q is not between 1 and 9", l.ID(), l.Get("index"))
			continue
		}
		c.FencingLevels = append(c.FencingLevels, FencingLevel{
			ID: l.ID(), Target: l.Get("target"), TargetPattern: l.Get("target-pattern"),
			TargetAttribute: l.Get("target-attribute"), TargetValue: l.Get("target-value"),
			Index: index, Devices: splitList(l.Get("devices")),
		})
	}
}

// splitList takes a list separated by commas or white space apart.
func splitList(s string) []string {
	return slices.Collect(strings.FieldsFuncSeq(s, func(r rune) bool { return strings.ContainsRune(", \t\n", r) }))
}
