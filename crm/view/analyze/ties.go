package analyze

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/rules"
	"systole/crm/planning/status"
)

// divider groups top-level resources into parts that can be scheduled independently. Two resources join one part if a constraint
// or a rule links them. It is a union-find structure over indexes in Status.Listing. Joining too much only costs time; joining
// too little would give wrong results.
type divider struct {
	s    *status.Status
	sets *rules.Sets
	// roots maps the name of a resource, history entry, template or tag to the top-level resources that it refers to.
	roots  map[string][]int
	parent []int // the union-find parent of each top-level resource
	base   []int // the top-level resources that connect remote nodes or unfence
	// unclear is true if the resources of some constraint cannot be determined, so the cluster must not be divided.
	indivisible bool
}

// index fills d.roots and d.base. It joins all resources of d.base, and each container with the resources inside it. It returns,
// for every resource, the index of its top-level resource.
func (d *divider) index() []int {
	top := make([]int, len(d.s.Resources))
	for i, r := range d.s.Listing {
		top[r] = i
	}
	for i := range d.s.Resources {
		r := &d.s.Resources[i]
		if r.Parent != status.NoRes {
			top[i] = top[r.Parent]
		}
		if r.RemoteConnection || r.FenceDevice && r.Meta["provides"] == "unfencing" {
			d.base = append(d.base, top[i])
		}
		names := []string{r.ID, r.BaseID, r.HistoryName()}
		if r.Config != nil && r.Config.Template != "" {
			names = append(names, r.Config.Template)
		}
		for _, name := range names {
			if known := d.roots[name]; len(known) == 0 || known[len(known)-1] != top[i] {
				d.roots[name] = append(known, top[i])
			}
		}
	}
	for i := range d.s.Resources {
		// A resource that runs in a container must be scheduled together with that container.
		if c := d.s.Resources[i].Container; c != status.NoRes {
			d.join([]int{top[i], top[c]})
		}
	}
	d.join(d.base)
	tags := map[string][]int{}
	for tag, members := range d.s.Config.Tags {
		for _, m := range members {
			tags[tag] = append(tags[tag], d.roots[m]...)
		}
	}
	for tag, roots := range tags {
		d.roots[tag] = append(d.roots[tag], roots...)
	}
	return top
}

// leader returns the representative of a top-level resource's part (the "find" of union-find).
func (d *divider) leader(i int) int {
	for d.parent[i] != i {
		d.parent[i] = d.parent[d.parent[i]]
		i = d.parent[i]
	}
	return i
}

// join merges the parts of these top-level resources.
func (d *divider) join(roots []int) {
	for i := 1; i < len(roots); i++ {
		a, b := d.leader(roots[0]), d.leader(roots[i])
		d.parent[max(a, b)] = min(a, b)
	}
}

// tie joins the resources that constraints and rules tie together.
func (d *divider) tie(configuration *cib.Element) {
	for _, e := range children(configuration.Child("resources")) {
		if tested := d.testedByRules(e); len(tested) > 0 {
			d.join(append(tested, d.roots[e.ID()]...))
		}
	}
	for _, c := range children(configuration.Child("constraints")) {
		if tested := d.testedByRules(c); len(tested) > 0 || !isPerResource(c) {
			d.join(append(tested, d.named(c)...))
		}
	}
	// The scheduler fences nodes only if some resource is managed, so unmanaged resources must share a part with a managed one.
	managed := slices.IndexFunc(d.s.Listing, d.manages)
	for i, r := range d.s.Listing {
		if managed >= 0 && !d.manages(r) {
			d.join([]int{managed, i})
		}
	}
}

// manages reports whether a resource and everything in it is managed.
func (d *divider) manages(r status.ResID) bool {
	return d.s.Resources[r].Managed && !slices.ContainsFunc(d.s.Resources[r].Children, func(c status.ResID) bool { return !d.manages(c) })
}

// isPerResource reports whether a constraint applies to each of its resources separately, and so ties none together.
func isPerResource(c *cib.Element) bool {
	return c.Name() == "rsc_location" || c.Name() == "rsc_ticket"
}

// references are the attributes that name resources.
var references = map[string]bool{"rsc": true, "with-rsc": true, "first": true, "then": true}

// named returns the top-level resources that a constraint names, including in its resource sets.
func (d *divider) named(constraint *cib.Element) (out []int) {
	for e := range cib.All(constraint) {
		out = append(out, d.referred(e)...)
		if e.Name() == "resource_ref" {
			out = append(out, d.roots[e.ID()]...)
		}
	}
	return out
}

// referred returns the top-level resources that an element's own attributes name.
func (d *divider) referred(e *cib.Element) []int {
	out := d.matched(e)
	for _, a := range e.Attrs() {
		if references[a.Name] {
			out = append(out, d.roots[a.Value]...)
		}
	}
	return out
}

// matched returns the top-level resources that an element's rsc-pattern matches.
func (d *divider) matched(e *cib.Element) (out []int) {
	if e.Get("rsc-pattern") == "" {
		return nil
	}
	match := model.Pattern(e.Get("rsc-pattern"))
	for i, r := range d.s.Listing {
		if _, matches := match(d.s.Resources[r].ID); matches {
			out = append(out, i)
		}
	}
	return out
}

// testedByRules returns the resources whose node attributes, such as fail-count-web, the rules in an element test. It sets
// d.indivisible if it cannot tell the resources: for an attribute name with a %-placeholder, or a resource set given by id-ref.
func (d *divider) testedByRules(in *cib.Element) (out []int) {
	for _, root := range append(d.appendReferenced(nil, in), in) {
		for e := range cib.All(root) {
			tested := attributeOwner(cmp.Or(e.Get("attribute"), e.Get("score-attribute")))
			out = append(out, d.roots[tested]...)
			d.indivisible = d.indivisible || strings.Contains(tested, "%") || e.Name() == "resource_set" && e.Get("id-ref") != ""
		}
	}
	return out
}

// appendReferenced appends the elements that by refers to with id-ref, directly or indirectly.
func (d *divider) appendReferenced(to []*cib.Element, by ...*cib.Element) []*cib.Element {
	for _, e := range by {
		if target := d.sets.Resolve(e); target != e && !slices.Contains(to, target) {
			to = d.appendReferenced(append(to, target), target)
		}
		to = d.appendReferenced(to, e.Children()...)
	}
	return to
}

// attributeOwner returns the resource that a node attribute is about, such as web for fail-count-web; otherwise "".
func attributeOwner(attribute string) string {
	return status.BaseName(model.AttrResource(attribute))
}
