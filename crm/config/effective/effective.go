// Package effective says what a configuration means: the parameters of a resource on a node, its meta attributes, the
// settings of an operation, the attributes of a node, and where a resource is banned.
//
// The CIB can spell one fact in many ways: in a template, behind an id-ref, in one of several sets with scores and rules, in
// rsc_defaults or op_defaults, in the group or clone around a resource. This package reads these spellings.
// The scheduler, fencing and the daemon all ask it, so they cannot disagree.
//
// It is pure, and it reads no history of operations: that is left to crm/planning/status. Cluster properties are read by crm/config/options.
package effective

import (
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/options"
	"systole/crm/config/rules"
	"systole/resources"
)

// View answers questions about a configuration at the time Now. Rules can depend on the time, so it records in RecheckBy when an
// answer that it gave may change. It builds its indexes on first use, so it is not safe for concurrent use.
type View struct {
	*rules.Sets
	Config *model.Config
	Now    time.Time

	root  *cib.Element // has the transient attributes of the nodes
	all   []Resource
	byID  map[string]Resource
	named map[string][]*model.Resource
}

// Read makes the view of a cib element.
func Read(root *cib.Element, now time.Time) *View { return Of(model.Decode(root), now) }

// Of makes the view of a configuration that is decoded already.
func Of(c *model.Config, now time.Time) *View {
	return &View{Sets: rules.NewSets(c.Source.Child("configuration")), Config: c, Now: now, root: c.Source}
}

// OnlySets makes a view that knows no resources and no nodes. It serves [View.Values] and [View.Possible], and costs nothing
// however large the configuration section is. That may be nil; then no id-ref is followed.
func OnlySets(configuration *cib.Element, now time.Time) *View {
	return &View{Sets: rules.NewSets(configuration), Config: &model.Config{}, Now: now}
}

// Follow returns a view of a newer CIB at the time now. If the configuration section is unchanged, it updates v and returns it;
// otherwise, or if v is nil, it makes a new view. same is true if all earlier answers still hold, except those about nodes.
func (v *View) Follow(root *cib.Element, now time.Time) (next *View, same bool) {
	if v == nil || v.root.Child("configuration") != root.Child("configuration") {
		next = Read(root, now)
		next.root = root // not the upgraded copy of an outdated document
		return next, false
	}
	clockWentBack := now.Unix() < v.Now.Unix()
	same = !clockWentBack && (v.RecheckBy.IsZero() || now.Before(v.RecheckBy))
	if !same {
		v.RecheckBy = time.Time{}
	}
	v.root, v.Now = root, now
	return v, same
}

// Options returns the cluster properties.
func (v *View) Options() options.Options {
	return options.Read(v.Config.Source.Child("configuration"), v.Now)
}

// Resource is a configured resource together with the resources that contain it.
type Resource struct {
	*model.Resource
	// Within are the group, clone or bundle around it, the innermost first.
	Within []*model.Resource
}

// Agent returns the resource agent of a primitive.
func (r Resource) Agent() resources.AgentID {
	return resources.AgentID{Class: resources.Class(r.Class), Provider: r.Provider, Type: r.Type}
}

// Outermost returns the top-level resource that r is or is in.
func (r Resource) Outermost() *model.Resource {
	if len(r.Within) == 0 {
		return r.Resource
	}
	return r.Within[len(r.Within)-1]
}

// Resources returns all configured resources in document order, each before its members.
func (v *View) Resources() []Resource {
	if v.all == nil {
		v.list(v.Config.Resources, nil)
	}
	return v.all
}

func (v *View) list(members, within []*model.Resource) {
	for _, m := range members {
		v.all = append(v.all, Resource{m, within})
		if len(m.Members) > 0 {
			v.list(m.Members, append([]*model.Resource{m}, within...))
		}
	}
}

// Resource finds a resource by its id, or by the name of one of its instances ("web:1").
func (v *View) Resource(id string) (Resource, bool) {
	if v.byID == nil {
		v.byID = make(map[string]Resource, len(v.Resources()))
		for _, r := range v.Resources() {
			v.byID[r.ID] = r
		}
	}
	r, ok := v.byID[id]
	if i := strings.LastIndexByte(id, ':'); !ok && i > 0 {
		r, ok = v.byID[id[:i]]
	}
	return r, ok
}

// Values returns what the attribute sets of an element with this tag say, without a node and without inheritance. It is for
// elements that are not resources, such as an alert.
func (v *View) Values(e *cib.Element, tag string) map[string]string {
	return v.values(model.Sets(e, tag), nil)
}

func (v *View) values(sets []*cib.Element, on Attributes) map[string]string {
	values := map[string]string{}
	v.Collect(values, sets, v.Facts(on))
	return values
}

// Facts returns the facts for evaluating rules on the node that has the attributes on; nil means no particular node.
func (v *View) Facts(on Attributes) rules.Facts {
	facts := rules.Facts{Now: v.Now, Sets: v.Sets}
	if on != nil {
		facts.Attr = Lookup(on)
	}
	return facts
}

// Lookup wraps a map in the kind of function that [rules.Facts] needs.
func Lookup(values map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		v, ok := values[name]
		return v, ok
	}
}

// WholeResource lists all primitives of the group or clone that a resource is or belongs to. People who clean up
// a resource mean all of these.
func (v *View) WholeResource(id string) (out []string) {
	named, ok := v.Resource(id)
	if !ok {
		base, _, _ := strings.Cut(id, ":")
		return []string{base}
	}
	for _, r := range v.Resources() {
		if r.Kind == model.Primitive && r.Outermost() == named.Outermost() {
			out = append(out, r.ID)
		}
	}
	return out
}
