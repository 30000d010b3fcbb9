package cib

// This file has the steps of [Upgrade] that move cluster options, rename fence parameters, and correct values and ids
// which older releases accepted and the current schema does not.

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/score"
)

// optionSets moves the cluster options that are now rsc_defaults or op_defaults, keeping the rule and score of their set.
// The options from cib-bootstrap-options keep their precedence.
func (u *upgrader) optionSets(conf *Element) *Element {
	moved := map[string][]*Element{} // by section
	first := map[string]int{}        // by section: 1 + the index in moved of the set from cib-bootstrap-options
	conf = rewrite(conf, func(set *Element) []*Element {
		if set.name != "cluster_property_set" {
			return []*Element{set}
		}
		set = u.laterNames(set)
		var stay []*Element
		options := map[string][]*Element{}
		for _, pair := range set.children {
			to, moves := movedOptions[presentName(pair.Get("name"))]
			if pair.name != "nvpair" || !moves {
				stay = append(stay, pair)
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
				first[section] = len(moved[section]) + 1
			}
			moved[section] = append(moved[section], defaults.WithChildren(append(defaults.children, pairs...)...))
		}
		if !slices.ContainsFunc(stay, func(c *Element) bool { return c.name == "nvpair" }) && set.Child("rule") != nil {
			return nil
		}
		return []*Element{set.WithChildren(stay...)}
	})
	for _, section := range defaultSections {
		sets := moved[section]
		if len(sets) == 0 {
			continue
		}
		if i := first[section]; i > 0 && len(sets) > 1 {
			sets[i-1] = sets[i-1].With("score", score.Infinity.String())
		}
		conf, _, _ = descend(conf, []string{section}, true)
		i := conf.IndexFunc(func(c *Element) bool { return c.name == section })
		conf = conf.ReplaceChild(i, conf.children[i].Append(sets...))
	}
	return conf
}

var defaultSections = []string{"rsc_defaults", "op_defaults"}

// laterNames gives options of Pacemaker 1 their present names.
func (u *upgrader) laterNames(set *Element) *Element {
	return rewrite(set, func(pair *Element) []*Element {
		name := pair.Get("name")
		now := map[string]string{"crmd-integration-timeout": "join-integration-timeout", "crmd-finalization-timeout": "join-finalization-timeout",
			"crmd-transition-delay": "transition-delay", "transition-idle-timeout": "cluster-delay"}[name]
		switch {
		case pair.name != "nvpair":
		case name == "notification-agent":
			u.lose("notification-agent=%q has no equivalent: configure an alert (crm configure alert)", pair.Get("value"))
			return nil
		case presentName(name) == "default-resource-failure-stickiness" && score.ParseOr(pair.Get("value"), 0) == score.MinusInfinity:
			u.note("option %s is now migration-threshold=1", name)
			return []*Element{pair.With("name", "default-migration-threshold").With("value", "1")}
		case now != "":
			u.note("option %s is now called %s", name, now)
			return []*Element{pair.With("name", now)}
		}
		return []*Element{pair}
	})
}

// device gives the parameters of fence devices their present names.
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

func (u *upgrader) normalized(e *Element) *Element {
	rule := u.ruleOf(e.name)
	if rule.attrs == nil {
		return e
	}
	for _, a := range e.Attrs() {
		r, has := rule.attrs[a.Name]
		switch {
		case e.name == "rsc_colocation" && a.Name == "symmetrical" && slices.Contains([]string{"false", "no", "off", "0"}, a.Value):
			e = e.Without(a.Name)
		case (!has || r.old) && !strings.HasPrefix(a.Name, "xml"):
			u.lose("%s=%q in <%s id=%q> has no equivalent", a.Name, a.Value, e.name, e.ID())
			e = e.Without(a.Name)
		case has:
			if v := r.canonical(a.Value); v != a.Value {
				u.note("%s=%q is now written as %q", a.Name, a.Value, v)
				e = e.With(a.Name, v)
			}
		}
	}
	switch e.name {
	case "primitive", "template":
		provider, has := e.Lookup("provider")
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
		case class != "" && class != "ocf" && has:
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
	any := New("rule", "id", u.newID(set.ID()+"-rule"), "boolean-op", "or", "score", cmp.Or(rules[0].Get("score"), "0")).WithChildren(rules...)
	return set.WithChildren(append([]*Element{any}, rest...)...)
}

// rootElement adds missing sections to <cib>, renames its attributes, and drops those that only Heartbeat's daemons used.
func (u *upgrader) rootElement(root *Element) *Element {
	for _, must := range Empty().root.children {
		root, _, _ = descend(root, []string{must.name}, true)
		for _, section := range must.children {
			root, _, _ = descend(root, []string{must.name, section.name}, true)
		}
	}
	for _, a := range root.Attrs() {
		if _, known := u.ruleOf("cib").attrs[a.Name]; known || strings.HasPrefix(a.Name, "xml") {
			continue
		}
		root = root.Without(a.Name)
		now := strings.ReplaceAll(a.Name, "_", "-")
		if r, ok := u.ruleOf("cib").attrs[now]; ok {
			u.note("%s is now called %s", a.Name, now)
			root = root.With(now, r.canonical(a.Value))
		}
	}
	return root.With("crm_feature_set", CurrentFeatureSet)
}

// fixIDs gives every element that needs one a valid, unique id, and updates the references to renamed resources.
func (u *upgrader) fixIDs(root *Element) *Element {
	names, seen := map[string]string{}, map[string]bool{}
	for _, resources := range []bool{true, false} { // elements that others refer to get to keep their ids first
		root = u.configuration(root, func(conf *Element) *Element { return u.fixIDsIn(conf, "", resources, names, seen) })
	}
	if len(names) == 0 {
		return root
	}
	return rewrite(root, func(e *Element) []*Element { return []*Element{u.redirected(e, names)} })
}

// fixIDsIn does one pass of fixIDs over e, for referable elements or for the others. in is the id of the parent, names
// collects the renamed ids, and seen holds the ids that are assigned.
func (u *upgrader) fixIDsIn(e *Element, in string, resources bool, names map[string]string, seen map[string]bool) *Element {
	referable := IsResource(e.name) || e.name == "template" || e.name == "tag" || e.name == "acl_role"
	id, has := e.Lookup("id")
	switch {
	case referable != resources || !has && !u.needsID(e) || has && !u.declares(e):
	case has && valueKinds["id"](id) == "" && !seen[id]:
		seen[id] = true
	default:
		now := CleanID(cmp.Or(id, in+"-"+e.name))
		if !IsName(now) {
			now = "_" + now
		}
		if u.taken()[now] {
			now = u.newID(now)
		}
		u.taken()[now], seen[now] = true, true
		if has && resources {
			names[id] = now
		}
		if has {
			u.note("the id %q was changed to %q, because the original was invalid or not unique", id, now)
		}
		e, id = e.With("id", now), now
	}
	children, changed := make([]*Element, len(e.children)), false
	for i, c := range e.children {
		children[i] = u.fixIDsIn(c, cmp.Or(id, in), resources, names, seen)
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
func (v vocabulary) redirected(e *Element, names map[string]string) *Element {
	follow := func(attr string) {
		id, instance := e.Get(attr), ""
		if i := strings.LastIndexByte(id, ':'); i >= 0 && names[id] == "" {
			id, instance = id[:i], id[i:]
		}
		if now := names[id]; now != "" {
			e = e.With(attr, now+instance)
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
