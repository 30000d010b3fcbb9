package cib

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/score"
)

// This file is the step of [Upgrade] for settings of resources and operations that Pacemaker 1 read in more places than
// today. It follows what cibadmin --upgrade of Pacemaker 2.1.5 makes of such documents.

// opSettings are the meta attributes of an operation that could also be written among its parameters.
var opSettings = []string{"enabled", "interval-origin", "on-fail", "record-pending", "role", "start-delay", "timeout"}

// settings moves obsolete settings of operations, resources and defaults to where they are read now, or drops them.
func (u *upgrader) settings(conf *Element) *Element {
	return rewrite(conf, func(e *Element) []*Element {
		switch {
		case e.name == "op":
			e = u.opMeta(e)
		case e.name == "op_defaults":
			var sets []*Element
			e, sets = takePairs(e, named("requires"))
			if sets != nil {
				u.lose("the attribute \"requires\" is no longer supported in op_defaults; set it in rsc_defaults instead")
			}
		case e.name == "rsc_defaults":
			e = u.isolation(u.infiniteFailureStickiness(e))
		case IsResource(e.name) || e.name == "template" || e.name == "master_slave":
			e = u.isolation(u.infiniteFailureStickiness(u.moveRequires(e)))
		}
		return []*Element{e}
	})
}

// named returns a filter for takePairs that selects the nvpairs with these names, in any set.
func named(names ...string) func(set, pair *Element) bool {
	return func(_, pair *Element) bool { return slices.Contains(names, pair.Get("name")) }
}

// namedMeta is like named, but selects only in meta_attributes sets.
func namedMeta(names ...string) func(set, pair *Element) bool {
	return func(set, pair *Element) bool { return set.name == "meta_attributes" && named(names...)(set, pair) }
}

// takePairs removes the chosen nvpairs from the sets of e, and drops sets that have no pairs left. It also returns copies
// of the affected sets, with their rules and only the chosen pairs.
func takePairs(e *Element, chosen func(set, pair *Element) bool) (rest *Element, sets []*Element) {
	var children []*Element
	for _, set := range e.children {
		isChosen := func(c *Element) bool { return c.name == "nvpair" && chosen(set, c) }
		isOther := func(c *Element) bool { return c.name == "nvpair" && !chosen(set, c) }
		if !isAttributeSet(set) || !slices.ContainsFunc(set.children, isChosen) {
			children = append(children, set)
			continue
		}
		sets = append(sets, set.WithChildren(slices.DeleteFunc(slices.Clone(set.children), isOther)...))
		if slices.ContainsFunc(set.children, isOther) {
			children = append(children, set.WithChildren(slices.DeleteFunc(slices.Clone(set.children), isChosen)...))
		}
	}
	if sets == nil {
		return e, nil
	}
	return e.WithChildren(children...), sets
}

// asMeta adds the pairs of sets to e as meta attributes, with their rules. Existing meta attributes take precedence.
func (u *upgrader) asMeta(e *Element, sets []*Element) *Element {
	for _, set := range sets {
		var pairs []*Element
		for pair := range set.Each("nvpair") {
			if !hasMeta(e, pair.Get("name")) {
				pairs = append(pairs, pair)
			}
		}
		if set.Child("rule") != nil && pairs != nil {
			e = e.Append(u.conditions(set).Append(pairs...))
			continue
		}
		for _, pair := range pairs {
			e = u.withPlainMeta(e, pair)
		}
	}
	return e
}

// hasMeta reports whether an element has a meta attribute that depends on no rule.
func hasMeta(e *Element, name string) bool {
	_, has := valueIn(e, isPlainMeta, name)
	return has
}

func isPlainMeta(set *Element) bool {
	return set.name == "meta_attributes" && set.Get("id-ref") == "" && set.Child("rule") == nil
}

// withPlainMeta adds a pair to the last meta_attributes set, or to a new one if that has a rule, so that rules keep precedence.
func (u *upgrader) withPlainMeta(e, pair *Element) *Element {
	for i, set := range slices.Backward(e.children) {
		if isPlainMeta(set) {
			return e.ReplaceChild(i, set.Append(pair))
		}
		if set.name == "meta_attributes" {
			break
		}
	}
	return e.Append(New("meta_attributes", "id", u.newID(cmp.Or(e.ID(), e.name)+"-meta_attributes")).Append(pair))
}

// opMeta moves the settings of an operation out of its parameters.
func (u *upgrader) opMeta(op *Element) *Element {
	op, sets := takePairs(op, func(set, pair *Element) bool {
		return set.name == "instance_attributes" && named(opSettings...)(set, pair)
	})
	for _, set := range sets {
		for pair := range set.Each("nvpair") {
			u.note("the %s setting of operation %q is now a meta-attribute", pair.Get("name"), op.ID())
		}
	}
	return u.asMeta(op, sets)
}

// moveRequires moves "requires" from a resource's start operation, or else its promote, to the resource's meta attributes. On
// other operations the setting had no effect, and is dropped.
func (u *upgrader) moveRequires(e *Element) *Element {
	found := map[string][]*Element{} // by operation
	i := e.IndexFunc(func(c *Element) bool { return c.name == "operations" })
	if i < 0 {
		return e
	}
	e = e.ReplaceChild(i, rewrite(e.children[i], func(op *Element) []*Element {
		if op.name != "op" {
			return []*Element{op}
		}
		op, sets := takePairs(op, named("requires"))
		if value, has := op.Lookup("requires"); has {
			pair := u.pair(e.ID()+"-meta_attributes", "requires", value)
			sets = slices.Insert(sets, 0, New("meta_attributes").Append(pair))
			op = op.Without("requires")
		}
		if sets != nil {
			u.note("the \"requires\" setting on operations of %q is now a meta-attribute of the resource", e.ID())
		}
		found[op.Get("name")] = append(found[op.Get("name")], sets...)
		return []*Element{op}
	}))
	return u.asMeta(e, slices.Concat(found["start"], found["promote"]))
}

// infiniteFailureStickiness converts a failure stickiness of -INFINITY, the only value that Pacemaker 1 still obeyed, to
// migration-threshold=1. Other values are dropped.
func (u *upgrader) infiniteFailureStickiness(e *Element) *Element {
	e, sets := takePairs(e, namedMeta("resource-failure-stickiness", "resource_failure_stickiness"))
	for i, set := range sets {
		sets[i] = rewrite(set, func(pair *Element) []*Element {
			switch {
			case pair.name != "nvpair":
				return []*Element{pair}
			case score.ParseOr(pair.Get("value"), 0) != score.MinusInfinity:
				u.lose("%s=%q in %s has no equivalent: set migration-threshold instead", pair.Get("name"), pair.Get("value"), describe(e))
				return nil
			}
			u.note("%s of %s is now migration-threshold=1", pair.Get("name"), describe(e))
			return []*Element{pair.With("name", "migration-threshold").With("value", "1")}
		})
	}
	return u.asMeta(e, sets)
}

// isolation gives a resource with the obsolete isolation settings target-role=Stopped, or it would run outside its container.
func (u *upgrader) isolation(e *Element) *Element {
	e, sets := takePairs(e, namedMeta("isolation", "isolation-wrapper", "isolation-host", "isolation-instance"))
	value, _ := valueIn(e.WithChildren(sets...), isAttributeSet, "isolation")
	disabled := slices.Contains([]string{"false", "no", "off", "0"}, strings.ToLower(value))
	if sets == nil || disabled {
		return e
	}
	u.lose("Systole does not support the isolation setting of %s, so the resource was given target-role=Stopped. Run the container with an agent such as ocf:heartbeat:docker", describe(e))
	e = rewrite(e, func(pair *Element) []*Element {
		if pair.name == "nvpair" && pair.Get("name") == "target-role" {
			pair = pair.With("value", "Stopped")
		}
		return []*Element{pair}
	})
	return u.asMeta(e, []*Element{New("meta_attributes").Append(u.pair(cmp.Or(e.ID(), e.name)+"-meta_attributes", "target-role", "Stopped"))})
}
