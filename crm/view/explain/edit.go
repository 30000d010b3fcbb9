package explain

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
)

// edit is a change to a copy of the CIB that has the same effect as one crm command. The functions in this file build
// the apply functions; none of them touches the cluster.
type edit struct {
	// cost orders the edits, from undoing a temporary measure to changing the design.
	cost    int
	command string // what the user would type
	text    string // what it does, in words
	apply   func(root *cib.Element) *cib.Element
}

// These are the costs of edits, the lowest first.
const (
	costUndo      = iota // take back a stop, a standby, a ban, a failure
	costScore            // change a score
	costResize           // allow more instances
	costDelete           // delete a constraint
	costDangerous        // give up a protection
)

// rewrite applies f to an XML tree from the top down. For each element, f returns the same element to have its children visited,
// another element to replace it, or nil to delete it.
func rewrite(root *cib.Element, f func(*cib.Element) *cib.Element) *cib.Element {
	out := f(root)
	if out == nil || out != root {
		return out
	}
	children, changed := []*cib.Element(nil), false
	for i, c := range root.Children() {
		d := rewrite(c, f)
		if d != c && !changed {
			children, changed = append(children, root.Children()[:i]...), true
		}
		if changed && d != nil {
			children = append(children, d)
		}
	}
	if !changed {
		return root
	}
	return root.WithChildren(children...)
}

// editAt applies f to the element at a path, and creates that element if it is missing.
func editAt(root *cib.Element, path []string, f func(*cib.Element) *cib.Element) *cib.Element {
	if len(path) == 0 {
		return f(root)
	}
	for i, c := range root.Children() {
		if c.Name() == path[0] {
			return root.ReplaceChild(i, editAt(c, path[1:], f))
		}
	}
	return root.Append(editAt(cib.New(path[0]), path[1:], f))
}

var (
	resources   = []string{"configuration", "resources"}
	constraints = []string{"configuration", "constraints"}
	crmConfig   = []string{"configuration", "crm_config"}
	nodes       = []string{"configuration", "nodes"}
)

func withoutConstraint(id string) func(*cib.Element) *cib.Element {
	return withoutConstraints(func(c *cib.Element) bool { return c.ID() == id })
}

func withoutConstraints(matches func(*cib.Element) bool) func(*cib.Element) *cib.Element {
	return func(root *cib.Element) *cib.Element {
		return editAt(root, constraints, func(e *cib.Element) *cib.Element {
			return e.WithChildren(slices.DeleteFunc(slices.Clone(e.Children()), matches)...)
		})
	}
}

// withConstraint adds a constraint, or replaces the one with the same ID.
func withConstraint(c *cib.Element) func(*cib.Element) *cib.Element {
	return func(root *cib.Element) *cib.Element {
		return editAt(root, constraints, func(e *cib.Element) *cib.Element {
			if i := e.IndexFunc(func(old *cib.Element) bool { return old.ID() == c.ID() }); i >= 0 {
				return e.ReplaceChild(i, c)
			}
			return e.Append(c)
		})
	}
}

// cleared deletes the constraints that move and ban have made for a resource on a node, or on all nodes for "".
func cleared(resource, node string) func(*cib.Element) *cib.Element {
	return withoutConstraints(func(c *cib.Element) bool {
		return model.ByHand(c) && c.Get("rsc") == resource && (node == "" || model.NodeOf(c) == node)
	})
}

// withMeta sets a resource's meta attribute, after removing that attribute and the conflicting ones from the resource and its
// members.
func withMeta(id, name, value string, conflicting ...string) func(*cib.Element) *cib.Element {
	return func(root *cib.Element) *cib.Element {
		return editAt(root, resources, func(section *cib.Element) *cib.Element {
			return rewrite(section, func(e *cib.Element) *cib.Element {
				if e.ID() != id || !cib.IsResource(e.Name()) {
					return e
				}
				e = withoutMeta(e, append(conflicting, name))
				return withPair(e, "meta_attributes", id+"-meta_attributes", name, value)
			})
		})
	}
}

// unusedID returns id, with a suffix if root already has that ID.
func unusedID(root *cib.Element, id string) string {
	for cib.FindID(root, id) != nil {
		id += "-1"
	}
	return id
}

func withoutMeta(e *cib.Element, names []string) *cib.Element {
	return rewrite(e, func(x *cib.Element) *cib.Element {
		if x.Name() != "meta_attributes" {
			return x
		}
		return x.WithChildren(slices.DeleteFunc(slices.Clone(x.Children()), func(p *cib.Element) bool {
			return p.Name() == "nvpair" && slices.Contains(names, p.Get("name"))
		})...)
	})
}

// withPair sets a name in all attribute sets of an element that have it. It also appends a set with the highest score,
// which overrides any value from an id-ref or a template.
func withPair(e *cib.Element, tag, id, name, value string) *cib.Element {
	for i, set := range e.Children() {
		if j := set.IndexFunc(func(p *cib.Element) bool { return p.Get("name") == name }); set.Name() == tag && j >= 0 {
			e = e.ReplaceChild(i, set.ReplaceChild(j, set.Children()[j].With("value", value)))
		}
	}
	id = unusedID(e, id+"-"+name)
	return e.Append(cib.New(tag, "id", id, "score", "INFINITY").Append(cib.New("nvpair", "id", id+"-value", "name", name, "value", value)))
}

func withProperty(name, value string) func(*cib.Element) *cib.Element {
	return func(root *cib.Element) *cib.Element {
		return editAt(root, crmConfig, func(e *cib.Element) *cib.Element {
			return withPair(e, "cluster_property_set", "cib-bootstrap-options", name, value)
		})
	}
}

// withNodePair sets a value in a node's configuration. tag is instance_attributes or utilization.
func withNodePair(node, tag, name, value string) func(*cib.Element) *cib.Element {
	return func(root *cib.Element) *cib.Element {
		return editAt(root, nodes, func(section *cib.Element) *cib.Element {
			return rewrite(section, func(e *cib.Element) *cib.Element {
				if e.Name() != "node" || e.Get("uname") != node {
					return e
				}
				id := "nodes-" + e.ID()
				if tag != "instance_attributes" {
					id += "-" + tag
				}
				return withPair(e, tag, id, name, value)
			})
		})
	}
}

// withTransient sets an attribute of a node that lasts until it restarts.
func withTransient(node, name, value string) func(*cib.Element) *cib.Element {
	return func(root *cib.Element) *cib.Element {
		return editAt(root, []string{"status"}, func(section *cib.Element) *cib.Element {
			return rewrite(section, func(e *cib.Element) *cib.Element {
				if e.Name() != "node_state" || e.Get("uname") != node {
					return e
				}
				return editAt(e, []string{"transient_attributes"}, func(t *cib.Element) *cib.Element {
					return withPair(t, "instance_attributes", "status-"+e.ID(), name, value)
				})
			})
		})
	}
}

// withTicket grants a ticket and takes it out of standby.
func withTicket(id string) func(*cib.Element) *cib.Element {
	return func(root *cib.Element) *cib.Element {
		return editAt(root, []string{"status", "tickets"}, func(e *cib.Element) *cib.Element {
			for i, t := range e.Children() {
				if t.ID() == id {
					return e.ReplaceChild(i, t.With("granted", "true").With("standby", "false"))
				}
			}
			return e.Append(cib.New("ticket_state", "id", id, "granted", "true", "standby", "false"))
		})
	}
}

// cleanedUp removes the failures of a resource on a node, as "crm resource cleanup" does.
func cleanedUp(resource, node string, now time.Time) func(*cib.Element) *cib.Element {
	return func(root *cib.Element) *cib.Element {
		doc, err := cib.FromRoot(root)
		if err != nil {
			return root
		}
		next, _ := command.Apply(doc, command.Entry{Kind: command.KindCleanup, Time: now,
			Cleanup: &command.Cleanup{Node: node, Resource: resource, FailedOnly: true}})
		return next.Root()
	}
}
