package cib

// This file has the steps of [Upgrade] that move cluster options, rename fence parameters, and correct values and ids
// which older releases accepted and the current schema does not.

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/score"
)

// optionSets moves the cluster options that now belong in rsc_defaults or op_defaults, keeping the rule and score of their set.
// The set cib-bootstrap-options overrides all others, so its options get the score INFINITY to keep that precedence.
func (u *upgrader) optionSets(conf *Element) *Element {
	moved := map[string][]*Element{} // by section
	bootstrapAt := map[string]int{}  // by section: 1 + the index in moved of the set from cib-bootstrap-options
	conf = rewrite(conf, func(set *Element) []*Element {
		if set.name != "cluster_property_set" {
			return []*Element{set}
		}
		set = u.renameOptions(set)
		var remaining []*Element
		options := map[string][]*Element{}
		for _, pair := range set.children {
			to, moves := movedOptions[currentName(pair.Get("name"))]
			if pair.name != "nvpair" || !moves {
				remaining = append(remaining, pair)
				continue
			}
			u.note("option %s is now called %s and is set in %s", pair.Get("name"), to.name, to.section)
			options[to.section] = append(options[to.section], pair.With("name", to.name))
		}
		if len(options) == 0 {
			return []*Element{set}
		}
		for _, section := range defaultSections {
			pairs := options[section]
			if pairs == nil {
				continue
			}
			defaults := u.conditions(set)
			if defaults == nil {
				defaults = New("meta_attributes", "id", u.newID(section+"-options"))
			}
			if set.ID() == "cib-bootstrap-options" {
				bootstrapAt[section] = len(moved[section]) + 1
			}
			moved[section] = append(moved[section], defaults.WithChildren(append(defaults.children, pairs...)...))
		}
		if !slices.ContainsFunc(remaining, func(c *Element) bool { return c.name == "nvpair" }) && set.Child("rule") != nil {
			return nil // only the rule would be left
		}
		return []*Element{set.WithChildren(remaining...)}
	})
	for _, section := range defaultSections {
		sets := moved[section]
		if len(sets) == 0 {
			continue
		}
		if i := bootstrapAt[section]; i > 0 && len(sets) > 1 {
			sets[i-1] = sets[i-1].With("score", score.Infinity.String())
		}
		conf, _, _ = descend(conf, []string{section}, true)
		i := conf.IndexFunc(func(c *Element) bool { return c.name == section })
		conf = conf.ReplaceChild(i, conf.children[i].Append(sets...))
	}
	return conf
}

var defaultSections = []string{"rsc_defaults", "op_defaults"}

// pacemaker1Options maps the option names of Pacemaker 1 to the current ones.
var pacemaker1Options = map[string]string{
	"crmd-integration-timeout": "join-integration-timeout", "crmd-finalization-timeout": "join-finalization-timeout",
	"crmd-transition-delay": "transition-delay", "transition-idle-timeout": "cluster-delay",
}

// renameOptions renames the cluster options of Pacemaker 1 to their current names, and drops notification-agent.
func (u *upgrader) renameOptions(set *Element) *Element {
	return rewrite(set, func(pair *Element) []*Element {
		name := pair.Get("name")
		newName := pacemaker1Options[name]
		switch {
		case pair.name != "nvpair":
		case name == "notification-agent":
			u.lose("notification-agent=%q has no equivalent: configure an alert (crm configure alert)", pair.Get("value"))
			return nil
		case currentName(name) == "default-resource-failure-stickiness" && score.ParseOr(pair.Get("value"), 0) == score.MinusInfinity:
			u.note("option %s is now migration-threshold=1", name)
			return []*Element{pair.With("name", "default-migration-threshold").With("value", "1")}
		case newName != "":
			u.note("option %s is now called %s", name, newName)
			return []*Element{pair.With("name", newName)}
		}
		return []*Element{pair}
	})
}

// device gives the parameters of fence devices their current names.
func (u *upgrader) device(e *Element) []*Element {
	if e.name != "primitive" && e.name != "template" || e.Get("class") != "stonith" {
		return []*Element{e}
	}
	if strings.Contains(e.Get("type"), "/") || !strings.HasPrefix(e.Get("type"), "fence_") {
		u.loseProgram("fence device %q uses the plugin %s, which does not run here: crm import cib translates the common plugins", e.ID(), e.Get("type"))
	}
	return []*Element{rewrite(e, func(pair *Element) []*Element {
		name := pair.Get("name")
		if pair.name != "nvpair" || !strings.HasPrefix(name, "pcmk_") {
			return []*Element{pair}
		}
		if name == "pcmk_arg_map" {
			for _, entry := range strings.FieldsFunc(pair.Get("value"), func(r rune) bool { return r == ',' || r == ';' || r == ' ' }) {
				if argument, ok := strings.CutPrefix(entry, "port:"); ok {
					u.note("the pcmk_arg_map parameter of %q is now called pcmk_host_argument", e.ID())
					return []*Element{pair.With("name", "pcmk_host_argument").With("value", argument)}
				}
			}
			u.lose("pcmk_arg_map=%q of %q has no equivalent", pair.Get("value"), e.ID())
			return nil
		}
		if action, ok := strings.CutSuffix(name, "_cmd"); ok {
			u.note("%s of %q is now called %s_action", name, e.ID(), action)
			return []*Element{pair.With("name", action+"_action")}
		}
		return []*Element{pair}
	})}
}

// normalize rewrites values in the spelling that the schema requires, and drops attributes that it does not allow.
func (u *upgrader) normalize(conf *Element) *Element {
	return rewrite(conf, func(e *Element) []*Element { return []*Element{u.normalized(e)} })
}

// normalized does the work of normalize for one element, without its descendants.
func (u *upgrader) normalized(e *Element) *Element {
	rule := u.ruleOf(e.name)
	if rule.attrs == nil {
		return e
	}
	for _, a := range e.Attrs() {
		attr, inSchema := rule.attrs[a.Name]
		switch {
		case e.name == "rsc_colocation" && a.Name == "symmetrical" && slices.Contains([]string{"false", "no", "off", "0"}, a.Value):
			e = e.Without(a.Name)
		case (!inSchema || attr.old) && !strings.HasPrefix(a.Name, "xml"): // not in the current schema
			u.lose("%s=%q in <%s id=%q> has no equivalent", a.Name, a.Value, e.name, e.ID())
			e = e.Without(a.Name)
		case inSchema:
			if v := attr.canonical(a.Value); v != a.Value {
				u.note("%s=%q is now written as %q", a.Name, a.Value, v)
				e = e.With(a.Name, v)
			}
		}
	}
	switch e.name {
	case "primitive", "template":
		provider, hasProvider := e.Lookup("provider")
		switch class := e.Get("class"); {
		case class == "ocf" && provider == "":
			u.note("%q now uses the OCF provider \"heartbeat\"", e.ID())
			e = e.With("provider", "heartbeat")
		case class == "heartbeat": // scripts of /etc/ha.d/resource.d, or else of /etc/init.d
			if e.Child("instance_attributes") != nil {
				u.loseProgram("%q passes arguments to the script %s in /etc/ha.d/resource.d, which does not run here: crm import cib translates the common scripts", e.ID(), e.Get("type"))
				break
			}
			u.note("%q now runs as lsb:%s", e.ID(), e.Get("type"))
			e = e.With("class", "lsb")
		case class != "" && class != "ocf" && hasProvider:
			u.note("%q no longer has a provider: only ocf agents have one", e.ID())
			e = e.Without("provider")
		}
	case "nvpair":
		if e.Get("name") == "target-role" {
			if role := (attrRule{kind: "role"}).canonical(e.Get("value")); role != e.Get("value") {
				u.note("target-role=%q is now written as %q", e.Get("value"), role)
				e = e.With("value", role)
			}
		}
	case "instance_attributes", "meta_attributes", "cluster_property_set", "utilization":
		e = u.oneRule(e)
		if i := e.IndexFunc(func(c *Element) bool { return c.Get("name") == "restart-type" }); i >= 0 && e.name == "meta_attributes" {
			u.lose("restart-type=%q has no equivalent: order constraints determine which resources restart together", e.children[i].Get("value"))
			e = e.RemoveChild(i)
		}
	}
	return e
}

// canonical returns the schema's spelling of a value, or the value itself if there is none.
func (r attrRule) canonical(value string) string {
	words := r.words
	switch r.kind {
	case "bool":
		if truth, ok := ParseBool(value); ok && !slices.Contains([]string{"0", "1"}, value) {
			return boolText(truth)
		}
	case "score":
		if n, err := score.Parse(value); err == nil && valueKinds["score"](value) != "" {
			return n.String()
		}
	case "role":
		words = roles
	case "action":
		words = []string{"start", "promote", "demote", "stop"}
	}
	for _, w := range words {
		if strings.EqualFold(w, value) {
			return w
		}
	}
	return value
}

// oneRule merges the rules of a set into one "or" rule, since a set may now have only one.
func (u *upgrader) oneRule(set *Element) *Element {
	var rules, rest []*Element
	for _, c := range set.children {
		if c.name == "rule" {
			rules = append(rules, c)
		} else {
			rest = append(rest, c)
		}
	}
	if len(rules) < 2 {
		return set
	}
	u.note("the rules of %q were merged into one", set.ID())
	merged := New("rule", "id", u.newID(set.ID()+"-rule"), "boolean-op", "or", "score", cmp.Or(rules[0].Get("score"), "0")).WithChildren(rules...)
	return set.WithChildren(append([]*Element{merged}, rest...)...)
}

// rootElement adds missing sections to <cib>, renames its attributes, and drops those that only Heartbeat's daemons used.
func (u *upgrader) rootElement(root *Element) *Element {
	for _, required := range Empty().root.children {
		root, _, _ = descend(root, []string{required.name}, true)
		for _, section := range required.children {
			root, _, _ = descend(root, []string{required.name, section.name}, true)
		}
	}
	for _, a := range root.Attrs() {
		if _, known := u.ruleOf("cib").attrs[a.Name]; known || strings.HasPrefix(a.Name, "xml") {
			continue
		}
		root = root.Without(a.Name)
		newName := strings.ReplaceAll(a.Name, "_", "-")
		if r, ok := u.ruleOf("cib").attrs[newName]; ok {
			u.note("%s is now called %s", a.Name, newName)
			root = root.With(newName, r.canonical(a.Value))
		}
	}
	return root.With("crm_feature_set", CurrentFeatureSet)
}

// fixIDs gives every element that needs one a valid, unique id, and updates the references to renamed resources.
func (u *upgrader) fixIDs(root *Element) *Element {
	renamed, seen := map[string]string{}, map[string]bool{}
	for _, referablePass := range []bool{true, false} { // elements that others refer to get to keep their ids first
		root = u.configuration(root, func(conf *Element) *Element { return u.fixIDsIn(conf, "", referablePass, renamed, seen) })
	}
	if len(renamed) == 0 {
		return root
	}
	return rewrite(root, func(e *Element) []*Element { return []*Element{u.redirected(e, renamed)} })
}

// fixIDsIn does one pass of fixIDs over e and its descendants. The first pass (referablePass) handles the elements that others
// can refer to, the second all the rest. renamed maps old ids to new ones, and seen holds the ids assigned so far.
func (u *upgrader) fixIDsIn(e *Element, parentID string, referablePass bool, renamed map[string]string, seen map[string]bool) *Element {
	referable := IsResource(e.name) || e.name == "template" || e.name == "tag" || e.name == "acl_role"
	id, has := e.Lookup("id")
	switch {
	case referable != referablePass: // left to the other pass
	case !has && !u.needsID(e), has && !u.declares(e): // needs no id, or its id is a reference
	case has && valueKinds["id"](id) == "" && !seen[id]: // valid and unique
		seen[id] = true
	default:
		newID := CleanID(cmp.Or(id, parentID+"-"+e.name))
		if !IsName(newID) {
			newID = "_" + newID
		}
		if u.taken()[newID] {
			newID = u.newID(newID)
		}
		u.taken()[newID], seen[newID] = true, true
		if has && referablePass {
			renamed[id] = newID
		}
		if has {
			u.note("the id %q was changed to %q, because the original was invalid or not unique", id, newID)
		}
		e, id = e.With("id", newID), newID
	}
	children, changed := make([]*Element, len(e.children)), false
	for i, c := range e.children {
		children[i] = u.fixIDsIn(c, cmp.Or(id, parentID), referablePass, renamed, seen)
		changed = changed || children[i] != c
	}
	if changed {
		e = e.WithChildren(children...)
	}
	return e
}

func (v vocabulary) needsID(e *Element) bool {
	if _, refers := e.Lookup("id-ref"); refers || !v.declares(e) {
		return false
	}
	return slices.Contains(v.ruleOf(e.name).required, "id") || e.name == "nvpair" || e.name == "rule" || e.name == "op" || e.name == "resource_set" || isAttributeSet(e)
}

// redirected updates the references to renamed resources in a constraint, tag or history entry.
func (v vocabulary) redirected(e *Element, renamed map[string]string) *Element {
	follow := func(attr string) {
		id, instance := e.Get(attr), ""
		if i := strings.LastIndexByte(id, ':'); i >= 0 && renamed[id] == "" {
			id, instance = id[:i], id[i:]
		}
		if newID := renamed[id]; newID != "" {
			e = e.With(attr, newID+instance)
		}
	}
	for _, a := range e.Attrs() {
		if kind := v.ruleOf(e.name).attrs[a.Name].kind; kind == "resource" || kind == "ref" || kind == "aclrole" {
			follow(a.Name)
		}
	}
	if e.name == "lrm_resource" || e.name == "obj_ref" {
		follow("id")
	}
	return e
}
