package change

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/restart"
)

// Attr selects an attribute of an owner, which is a resource, a node or a section of options. In the CIB, the owner
// contains sets such as <meta_attributes>, and each set contains <nvpair name="…" value="…"> elements.
type Attr struct {
	Tag     string // of the sets: instance_attributes, meta_attributes, utilization or cluster_property_set
	Set     string // the ID of the set; "" matches any
	ID      string // the ID of the nvpair; "" matches any
	Name    string
	Default string // the ID of the set for a new attribute, if Set is ""
	Private bool   // if true, a set that other objects share by id-ref is never edited

	score  string       // the score for a new set
	config *cib.Element // the configuration, whose IDs a new nvpair must not reuse; nil if it is not known
}

// Found is an existing attribute: its set, its nvpair, and the nvpair's name and value.
type Found struct {
	Set, Pair   *cib.Element
	Name, Value string
}

// Find lists the attributes of an owner that match; an empty name matches all. The mark of a restart is no attribute.
func Find(owner *cib.Element, a Attr) []Found {
	var out []Found
	for set := range owner.Each(a.Tag) {
		if a.Set != "" && set.ID() != a.Set {
			continue
		}
		for nv := range set.Each("nvpair") {
			if (a.Name == "" || nv.Get("name") == a.Name) && (a.ID == "" || nv.ID() == a.ID) && !restart.IsMark(nv) {
				out = append(out, Found{set, nv, nv.Get("name"), nv.Get("value")})
			}
		}
	}
	return out
}

// Set updates the first matching attribute, or adds one to the named or default set. It returns the new owner and the
// IDs of the set and the nvpair. To be sure that the value takes effect, call [Attr.Target] first.
func Set(owner *cib.Element, a Attr, value string) (changed *cib.Element, setID, pairID string) {
	if found := Find(owner, a); len(found) > 0 {
		f := found[0]
		set := replaceChild(f.Set, f.Pair, f.Pair.With("value", value))
		return replaceChild(owner, f.Set, set), f.Set.ID(), f.Pair.ID()
	}
	setID = cmp.Or(a.Set, a.Default)
	pairID = a.ID
	if pairID == "" {
		pairID = freeID(SanitizeID(setID+"-"+a.Name), owner, a.config)
	}
	pair := cib.New("nvpair", "id", pairID, "name", a.Name, "value", value)
	for set := range owner.Each(a.Tag) {
		if set.ID() == setID {
			return replaceChild(owner, set, set.Append(pair)), setID, pairID
		}
	}
	set := cib.New(a.Tag, "id", setID)
	if a.score != "" {
		set = set.With("score", a.score)
	}
	return owner.Append(set.Append(pair)), setID, pairID
}

// Delete removes the first matching attribute. Its set stays, even if empty.
func Delete(owner *cib.Element, a Attr) (changed *cib.Element, f Found, ok bool) {
	found := Find(owner, a)
	if len(found) == 0 {
		return owner, Found{}, false
	}
	f = found[0]
	set := f.Set.RemoveChild(slices.Index(f.Set.Children(), f.Pair))
	return replaceChild(owner, f.Set, set), f, true
}

// DeleteAll removes every matching attribute.
func DeleteAll(owner *cib.Element, a Attr) *cib.Element {
	for more := true; more; {
		owner, _, more = Delete(owner, a)
	}
	return owner
}

func replaceChild(e, old, by *cib.Element) *cib.Element {
	return e.ReplaceChild(slices.Index(e.Children(), old), by)
}

// With returns root with its descendant owner replaced by changed.
func With(root, owner, changed *cib.Element) *cib.Element {
	if owner == changed {
		return root
	}
	return replace(root, owner, changed)
}

// ResourceAttr selects an attribute of the resource rsc. tag is that of its sets, such as meta_attributes.
func ResourceAttr(tag, rsc, name string) Attr {
	return Attr{Tag: tag, Name: name, Default: rsc + "-" + tag}
}

// Put returns root with an attribute of owner set to value. It writes to the set in which the value takes effect on node (see
// [Attr.Target]); node may be nil.
func Put(root, owner *cib.Element, a Attr, value string, node effective.Attributes, now time.Time) *cib.Element {
	changed, _, _ := Set(owner, a.Target(effective.Read(root, now), owner, node), value)
	return With(root, owner, changed)
}

// SetResource is [Put] for an attribute of the resource rsc.
func SetResource(root, rsc *cib.Element, tag, name, value string, now time.Time) *cib.Element {
	return Put(root, rsc, ResourceAttr(tag, rsc.ID(), name), value, nil, now)
}

// NodeAttr selects a permanent attribute of a node, or a utilization attribute.
func NodeAttr(nodeID, name string, utilization bool) Attr {
	if utilization {
		return Attr{Tag: "utilization", Name: name, Default: "nodes-" + nodeID + "-utilization"}
	}
	return Attr{Tag: "instance_attributes", Name: name, Default: "nodes-" + nodeID}
}

// OptionSection names a section of cluster-wide options, the tag of its sets, and the ID of its default set.
type OptionSection struct {
	Section, Tag, Default string
}

// OptionSections maps each --type of crm_attribute that holds options to its section.
var OptionSections = map[string]OptionSection{
	"crm_config":   {"crm_config", "cluster_property_set", "cib-bootstrap-options"},
	"rsc_defaults": {"rsc_defaults", "meta_attributes", "rsc-options"},
	"op_defaults":  {"op_defaults", "meta_attributes", "op-options"},
}

// Options returns root with the section s added if it was missing, that section, and the selector for an option in it.
func Options(root *cib.Element, s OptionSection, name string) (withSection, section *cib.Element, a Attr) {
	withSection, section = ensure(root, "configuration", s.Section)
	return withSection, section, Attr{Tag: s.Tag, Name: name, Default: s.Default}
}

// Tickets returns root with <tickets> added to the status if it was missing, and that element.
func Tickets(root *cib.Element) (withTickets, tickets *cib.Element) {
	return ensure(root, "status", "tickets")
}

// SetProperty is [Put] for a cluster property.
func SetProperty(root *cib.Element, name, value string, now time.Time) *cib.Element {
	root, section, a := Options(root, OptionSections["crm_config"], name)
	return Put(root, section, a, value, nil, now)
}

// SetNodeAttribute gives an attribute of a node one value in all sets that have it, and makes sure that this value is in force.
func SetNodeAttribute(root, node *cib.Element, name, value string, now time.Time) *cib.Element {
	a, changed := NodeAttr(node.ID(), name, false), node
	for _, f := range Find(node, a) {
		changed, _, _ = Set(changed, Attr{Tag: a.Tag, Set: f.Set.ID(), ID: f.Pair.ID(), Name: name}, value)
	}
	return Put(With(root, node, changed), changed, a, value, nil, now)
}
