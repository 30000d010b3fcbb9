package cib

import (
	"fmt"
	"slices"
	"strings"
)

// translate is the part of [Upgrade] that the operation [OpUpgrade] performs. Running clusters replay that operation from
// their logs, so its results must never change, here or in ancient.go. Upgrade's other steps are in heartbeat.go,
// settings.go and normalize.go.
func (u *upgrader) translate(next *Element, from schema) *Element {
	if from == schemaAncient || from == schemaNone {
		next = rewrite(next, u.ancient)
	}
	next = rewrite(next, u.master)
	if from != schemaCurrent {
		next = u.configuration(next, u.defaults)
		next = u.configuration(next, u.acls)
		next = rewrite(next, u.operation)
	}
	if schema := next.Get("validate-with"); schema != CurrentSchema && schema != "pacemaker-3.10" && schema != "pacemaker-next" {
		u.note("the schema is now %s instead of %q", CurrentSchema, schema)
		next = next.With("validate-with", CurrentSchema)
	}
	return next
}

// newID returns an unused id: base itself, or base with a number appended.
func (u *upgrader) newID(base string) string {
	base = CleanID(base)
	id, n := base, u.tried[base]
	for u.taken()[id] {
		n++
		id = fmt.Sprintf("%s-%d", base, n)
	}
	u.taken()[id], u.tried[base] = true, n
	return id
}

// configuration returns root with f applied to its configuration section.
func (u *upgrader) configuration(root *Element, f func(*Element) *Element) *Element {
	i := root.IndexFunc(func(e *Element) bool { return e.name == "configuration" })
	if i < 0 {
		return root
	}
	return root.ReplaceChild(i, f(root.children[i]))
}

// rewrite replaces every descendant of e, children first, with the elements that f returns for it: none, one or several. f is not
// called for e itself. Unchanged subtrees are shared.
func rewrite(e *Element, f func(*Element) []*Element) *Element {
	children := make([]*Element, 0, len(e.children))
	changed := false
	for _, c := range e.children {
		next := f(rewrite(c, f))
		children = append(children, next...)
		changed = changed || len(next) != 1 || next[0] != c
	}
	if !changed {
		return e
	}
	return e.WithChildren(children...)
}

// master makes a promotable clone of <master>.
func (u *upgrader) master(e *Element) []*Element {
	if e.name != "master" && e.name != "master_slave" {
		return []*Element{e}
	}
	u.note("<%s id=%q> is now a clone with promotable=true", e.name, e.ID())
	return []*Element{u.withMeta(e.renamed("clone"), "promotable", "true")}
}

func (e *Element) renamed(name string) *Element {
	c, k := *e, *e.layout
	k.name = name
	c.layout = &k
	return &c
}

// withMeta sets a meta-attribute unless it is there already.
func (u *upgrader) withMeta(e *Element, name, value string) *Element {
	for pair := range Pairs(e, "meta_attributes") {
		if pair.Get("name") == name {
			return e
		}
	}
	if i := e.IndexFunc(isPlainMeta); i >= 0 {
		set := e.children[i]
		return e.ReplaceChild(i, set.Append(u.pair(set.ID(), name, value)))
	}
	set := New("meta_attributes", "id", u.newID(e.ID()+"-meta_attributes"))
	return e.InsertChild(0, set.Append(u.pair(set.ID(), name, value)))
}

func (u *upgrader) pair(setID, name, value string) *Element {
	return New("nvpair", "id", u.newID(setID+"-"+name), "name", name, "value", value)
}

// movedOptions lists the old cluster options that are now defaults of resources or operations, with their new place.
var movedOptions = map[string]struct{ section, name string }{
	"default-resource-stickiness": {"rsc_defaults", "resource-stickiness"},
	"is-managed-default":          {"rsc_defaults", "is-managed"},
	"default-migration-threshold": {"rsc_defaults", "migration-threshold"},
	"default-action-timeout":      {"op_defaults", "timeout"},
}

// MovedOption returns where an option of old clusters belongs today: in rsc_defaults or
// op_defaults, and under which name; "" if it did not move.
func MovedOption(name string) (section, now string) {
	to := movedOptions[strings.ReplaceAll(name, "_", "-")]
	return to.section, to.name
}

// goneOptions have no meaning any more.
var goneOptions = []string{"default-resource-failure-stickiness", "short-resource-names", "ignore-missing-agents", "notification-agent", "notification-recipient", "transition-idle-timeout"}

// defaults moves or drops obsolete cluster options, and replaces underscores with hyphens in the names of the other known ones.
func (u *upgrader) defaults(configuration *Element) *Element {
	moved := make(map[string][]*Element)
	next := rewrite(configuration, func(e *Element) []*Element {
		if e.name != "crm_config" {
			return []*Element{e}
		}
		return []*Element{rewrite(e, func(pair *Element) []*Element {
			if pair.name != "nvpair" {
				return []*Element{pair}
			}
			name := strings.ReplaceAll(pair.Get("name"), "_", "-")
			if to, ok := movedOptions[name]; ok {
				u.note("option %s is now %s in %s", pair.Get("name"), to.name, to.section)
				moved[to.section] = append(moved[to.section], pair.With("name", to.name))
				return nil
			}
			if slices.Contains(goneOptions, name) {
				u.note("option %s was dropped: it is obsolete", pair.Get("name"))
				return nil
			}
			if name != pair.Get("name") && optionCheck(name) != nil {
				u.note("option %s is now called %s", pair.Get("name"), name)
				return []*Element{pair.With("name", name)}
			}
			return []*Element{pair}
		})}
	})
	for _, section := range []string{"rsc_defaults", "op_defaults"} {
		if pairs := moved[section]; len(pairs) > 0 {
			next, _, _ = descend(next, []string{section}, true)
			i := next.IndexFunc(func(c *Element) bool { return c.name == section })
			set := New("meta_attributes", "id", u.newID(section+"-options")).WithChildren(pairs...)
			next = next.ReplaceChild(i, next.children[i].Append(set))
		}
	}
	return next
}

// operation moves "requires" from a start operation to its resource. It also changes the node type "normal" to "member".
func (u *upgrader) operation(e *Element) []*Element {
	if e.name == "node" && e.Get("type") == "normal" {
		return []*Element{e.With("type", "member")}
	}
	if e.name != "primitive" && e.name != "template" || e.Child("operations") == nil {
		return []*Element{e}
	}
	requires := ""
	next := rewrite(e, func(op *Element) []*Element {
		if op.name != "op" {
			return []*Element{op}
		}
		value, has := op.Lookup("requires")
		if !has {
			return []*Element{op}
		}
		if op.Get("name") == "start" {
			requires = value
		}
		u.note("the \"requires\" setting on operations of %q is now a meta-attribute of the resource", e.ID())
		return []*Element{op.Without("requires")}
	})
	if requires != "" {
		next = u.withMeta(next, "requires", requires)
	}
	return []*Element{next}
}

// acls converts the old ACL syntax. An acl_user becomes an acl_target, and the permissions given directly to that user move into
// a new role.
func (u *upgrader) acls(configuration *Element) *Element {
	return rewrite(configuration, func(e *Element) []*Element {
		switch e.name {
		case "read", "write", "deny":
			p := New("acl_permission", "id", e.ID(), "kind", e.name)
			for _, a := range []Attr{{"tag", "object-type"}, {"ref", "reference"}, {"xpath", "xpath"}, {"attribute", "attribute"}} { // old name, new name
				if v, ok := e.Lookup(a.Name); ok {
					p = p.With(a.Value, v)
				}
			}
			return []*Element{p}
		case "role_ref":
			return []*Element{e.renamed("role")}
		case "acl_user":
			u.note("acl_user %q is now an acl_target", e.ID())
			return u.target(e)
		}
		return []*Element{e}
	})
}

// target converts an acl_user. It returns the acl_target, preceded by a new role if the user had permissions of its own.
func (u *upgrader) target(user *Element) []*Element {
	target := user.renamed("acl_target")
	target.children = nil
	role := New("acl_role")
	for _, c := range user.children {
		if c.name == "acl_permission" {
			role = role.Append(c)
			continue
		}
		target = target.Append(c)
	}
	if len(role.children) == 0 {
		return []*Element{target}
	}
	role = role.With("id", u.newID("acl_role-"+user.ID()))
	return []*Element{role, target.Append(New("role", "id", role.ID()))}
}
