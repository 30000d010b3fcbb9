package cib

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/score"
)

// This file does the first step of [Upgrade] for a CIB of Heartbeat 2 or Pacemaker 0.6: it moves and renames options and
// history attributes. Sources: the crm.dtd of Heartbeat 2, its manual, and files of its clusters.

// fromHeartbeat prepares such a CIB for [upgrader.translate].
func (u *upgrader) fromHeartbeat(root *Element) *Element {
	isHeartbeat := IsHeartbeat(root)
	root = rewrite(root, func(e *Element) []*Element {
		switch e.name {
		case "attributes": // the wrapper around nvpairs
			u.note("the obsolete <attributes> elements were removed; their nvpairs were moved into the enclosing sets")
			return e.children
		case "lrm_rsc_op":
			return []*Element{u.historyEntry(e)}
		}
		return []*Element{e}
	})
	return u.configuration(root, func(conf *Element) *Element {
		conf = rewrite(conf, func(e *Element) []*Element {
			switch e.name {
			case "crm_config":
				return []*Element{rewrite(u.propertySet(e), u.property)}
			case "primitive", "group", "clone", "master_slave", "master":
				return []*Element{u.options(e)}
			}
			return []*Element{e}
		})
		if isHeartbeat {
			conf = u.defaultUnfenced(conf)
		}
		return u.failureStickiness(conf)
	})
}

// IsHeartbeat reports whether a document has the format of Heartbeat 2 or Pacemaker 0.6, even if it names no schema.
func IsHeartbeat(root *Element) bool {
	if schemaOf(root) == schemaAncient || root.Get("have_quorum") != "" || root.Get("cib_feature_revision") != "" {
		return true
	}
	for e := range All(root.Child("configuration")) {
		_, hasFrom := e.Lookup("from") // Heartbeat's constraints have "from" and "to"
		if e.name == "attributes" || e.name == "master_slave" || hasFrom {
			return true
		}
	}
	return false
}

// defaultUnfenced adds stonith-enabled=false unless the option is set, because that was Heartbeat's default.
func (u *upgrader) defaultUnfenced(conf *Element) *Element {
	isSet := func(e *Element) bool { return e.name == "cluster_property_set" }
	if _, isSetAlready := valueIn(conf.Child("crm_config"), isSet, "stonith-enabled"); isSetAlready {
		return conf
	}
	u.note("stonith-enabled=false was added because that was the default in the old CIB version; set stonith-enabled=true once fence devices are configured")
	conf, _, _ = descend(conf, []string{"crm_config"}, true)
	i := conf.IndexFunc(func(c *Element) bool { return c.name == "crm_config" })
	section := conf.children[i]
	at := section.IndexFunc(func(e *Element) bool { return isSet(e) && e.Child("rule") == nil })
	if at < 0 {
		section, at = section.Append(New("cluster_property_set", "id", u.newID("cib-bootstrap-options"))), len(section.children)
	}
	set := section.children[at]
	return conf.ReplaceChild(i, section.ReplaceChild(at, set.Append(u.pair(set.ID(), "stonith-enabled", "false"))))
}

// formerNames maps the old option names that changed by more than their underscores.
var formerNames = map[string]string{
	"transition-idle-timeout": "cluster-delay", "start-prereq": "requires", "prereq": "requires",
	"max-masters": "master-max", "max-node-masters": "master-node-max",
}

// formerOptions lists the resource options by their current names. The value is false if an agent's parameter can have the
// same name; among instance attributes, such a name is an option only for groups and clones.
var formerOptions = map[string]bool{
	"target-role": true, "is-managed": true, "allow-migrate": true, "resource-stickiness": true, "resource-failure-stickiness": true,
	"multiple-active": true, "restart-type": true, "requires": true, "migration-threshold": true, "failure-timeout": true,
	"priority": false, "ordered": false, "collocated": false, "notify": false, "interleave": false, "globally-unique": false,
	"clone-max": false, "clone-node-max": false, "master-max": false, "master-node-max": false,
}

// currentName returns the current name of an option: is_managed becomes is-managed, and prereq becomes requires.
func currentName(name string) string {
	name = strings.ReplaceAll(name, "_", "-")
	if now := formerNames[name]; now != "" {
		return now
	}
	return name
}

// isDefault reports whether an option has its default value, and can be dropped.
func isDefault(name, value string) bool {
	on, isBool := ParseBool(value)
	saysDefault := value == "default" || value == "#default"
	equalsDefault := name == "collocated" && isBool && on || name == "restart-type" && value == "ignore"
	return saysDefault || equalsDefault
}

// property gives a cluster option its current name. It leaves names with capital letters alone, because agents define those.
func (u *upgrader) property(pair *Element) []*Element {
	name := pair.Get("name")
	now := currentName(name)
	switch {
	case pair.name != "nvpair" || name == now || name != strings.ToLower(name):
		return []*Element{pair}
	case isDefault(now, pair.Get("value")):
		return nil
	}
	u.note("option %s is now called %s", name, now)
	return []*Element{pair.With("name", now)}
}

// options moves the options of a resource (see formerOptions) from its parameters and XML attributes into meta_attributes.
// Options from a set with a rule or score go into a new set with the same rule and score.
func (u *upgrader) options(e *Element) *Element {
	for _, a := range e.Attrs() {
		name := currentName(a.Name)
		if _, known := formerOptions[name]; !known {
			continue
		}
		e = e.Without(a.Name)
		if !isDefault(name, a.Value) {
			u.note("%s of %q is now a meta-attribute", a.Name, e.ID())
			e = u.withMeta(e, name, a.Value)
		}
	}
	children := make([]*Element, 0, len(e.children))
	var unconditional []*Element
	for _, set := range e.children {
		if set.name != "instance_attributes" && set.name != "meta_attributes" {
			children = append(children, set)
			continue
		}
		var stay, options []*Element
		for _, pair := range set.children {
			name := currentName(pair.Get("name"))
			alwaysOption, known := formerOptions[name]
			isParameter := set.name == "instance_attributes" && !alwaysOption && (!known || e.name == "primitive")
			switch {
			case pair.name != "nvpair" || isParameter:
				stay = append(stay, pair)
			case isDefault(name, pair.Get("value")):
				u.note("%s of %q was dropped: it had the default value", pair.Get("name"), e.ID())
			case set.name == "meta_attributes":
				if name != pair.Get("name") {
					u.note("%s of %q is now called %s", pair.Get("name"), e.ID(), name)
				}
				stay = append(stay, pair.With("name", name))
			default:
				u.note("%s of %q is now a meta-attribute", pair.Get("name"), e.ID())
				options = append(options, pair.With("name", name))
			}
		}
		if len(stay) != len(set.children) || set.name == "meta_attributes" { // pairs were moved out, or may have been renamed
			conditions := u.conditions(set)
			if conditions == nil {
				unconditional = append(unconditional, options...)
			} else if options != nil {
				children = append(children, conditions.WithChildren(append(conditions.children, options...)...))
			}
			if !slices.ContainsFunc(stay, func(c *Element) bool { return c.name == "nvpair" }) {
				continue // drop the set, which has no pairs left
			}
			set = set.WithChildren(stay...)
		}
		children = append(children, set)
	}
	e = e.WithChildren(children...)
	for _, pair := range unconditional {
		e = u.withMeta(e, pair.Get("name"), pair.Get("value"))
	}
	return e
}

// conditions returns an empty meta_attributes set with copies of the rules and score of set, or nil if set has neither.
func (u *upgrader) conditions(set *Element) *Element {
	points, scored := set.Lookup("score")
	if set.Child("rule") == nil && !scored {
		return nil
	}
	meta := New("meta_attributes", "id", u.newID(set.ID()+"-meta"))
	if scored {
		meta = meta.With("score", points)
	}
	for rule := range set.Each("rule") {
		meta = meta.Append(u.withNewIDs(rule))
	}
	return meta
}

func (u *upgrader) withNewIDs(e *Element) *Element {
	if id, ok := e.Lookup("id"); ok {
		e = e.With("id", u.newID(id))
	}
	for i, c := range e.children {
		e = e.ReplaceChild(i, u.withNewIDs(c))
	}
	return e
}

// failureStickiness converts resource-failure-stickiness to migration-threshold. Heartbeat added it to the score for each
// failure, so stickiness 100 and failure stickiness -40 moved a resource at the third failure: migration-threshold=3.
func (u *upgrader) failureStickiness(conf *Element) *Element {
	const stickiness, perFailure, threshold = "resource-stickiness", "resource-failure-stickiness", "migration-threshold"
	isPropertySet := func(e *Element) bool { return e.name == "cluster_property_set" }
	defaultStickiness, _ := valueIn(conf.Child("crm_config"), isPropertySet, "default-"+stickiness)
	defaultPenalty, _ := valueIn(conf.Child("crm_config"), isPropertySet, "default-"+perFailure)
	defaultThreshold := failuresUntilMove(defaultStickiness, defaultPenalty)
	if defaultThreshold != "" {
		u.note("default-%s=%s is now %s=%s: a resource moves after that many failures", perFailure, defaultPenalty, threshold, defaultThreshold)
	}
	return rewrite(conf, func(e *Element) []*Element {
		switch {
		case e.name == "nvpair" && e.Get("name") == "default-"+perFailure && defaultThreshold != "":
			return []*Element{e.With("name", "default-"+threshold).With("value", defaultThreshold)}
		case !IsResource(e.name) && e.name != "master_slave":
			return []*Element{e}
		}
		isMetaSet := func(e *Element) bool { return e.name == "meta_attributes" }
		ownStickiness, hasStickiness := valueIn(e, isMetaSet, stickiness)
		if !hasStickiness {
			ownStickiness = defaultStickiness
		}
		ownPenalty, hasPenalty := valueIn(e, isMetaSet, perFailure)
		if !hasPenalty {
			ownPenalty = defaultPenalty
		}
		n := failuresUntilMove(ownStickiness, ownPenalty)
		if (hasStickiness || hasPenalty) && n != defaultThreshold {
			u.note("%s on %q was converted to %s=%s: the resource moves after that many failures", perFailure, e.ID(), threshold, cmp.Or(n, "INFINITY"))
			e = u.withMeta(e, threshold, cmp.Or(n, "INFINITY"))
		}
		return []*Element{rewrite(e, func(pair *Element) []*Element {
			if pair.name == "nvpair" && pair.Get("name") == perFailure {
				return nil
			}
			return []*Element{pair}
		})}
	})
}

// valueIn returns the value of the first pair with the name in the sets of e.
func valueIn(e *Element, isSet func(*Element) bool, name string) (value string, ok bool) {
	if e == nil {
		return "", false
	}
	for _, set := range e.children {
		for pair := range set.Each("nvpair") {
			if isSet(set) && pair.Get("name") == name {
				return pair.Get("value"), true
			}
		}
	}
	return "", false
}

// failuresUntilMove returns the migration-threshold that is equivalent to the two scores, or "" if the resource never moves.
func failuresUntilMove(stickiness, perFailure string) string {
	s, f := score.ParseOr(stickiness, 0), score.ParseOr(perFailure, 0)
	switch {
	case f >= 0 || s == score.Infinity && f != score.MinusInfinity:
		return ""
	case f == score.MinusInfinity || s < 0:
		return "1"
	}
	return strconv.Itoa(int(s/-f) + 1)
}

// historyEntry renames the attributes of an lrm_rsc_op, and adds the expected exit code to its transition key. Heartbeat
// did not record that code; without it, a probe that found nothing would read as a failure.
func (u *upgrader) historyEntry(e *Element) *Element {
	for _, a := range e.Attrs() {
		switch a.Name {
		case "call_id", "rc_code", "op_status", "transition_key", "transition_magic", "op_digest", "op_restart_digest", "op_force_restart":
			e = e.Without(a.Name).With(strings.ReplaceAll(a.Name, "_", "-"), a.Value)
		}
	}
	key := strings.Split(e.Get("transition-key"), ":")
	if len(key) != 2 { // Heartbeat's key has two parts, the current one four
		return e
	}
	expected := "0"
	if e.Get("operation") == "monitor" && cmp.Or(e.Get("interval"), "0") == "0" {
		expected = "7" // a probe expects "not running"
	}
	full := key[0] + ":0:" + expected + ":" + key[1]
	return e.With("transition-key", full).With("transition-magic", cmp.Or(e.Get("op-status"), "0")+":"+e.Get("rc-code")+";"+full)
}
