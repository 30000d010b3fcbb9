package command

import (
	"iter"
	"slices"
	"strconv"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/resources"
)

// This file reads and edits the nodes section of the configuration, including witnesses: nodes that only vote.

// ClusterNodes yields the elements of the configured nodes that run a daemon: all except for remote and ping nodes.
func ClusterNodes(c *cib.CIB) iter.Seq[*cib.Element] {
	return func(yield func(*cib.Element) bool) {
		for node := range c.Section("nodes").Each("node") {
			if t := node.Get("type"); t != "remote" && t != "ping" && !yield(node) {
				return
			}
		}
	}
}

// NodeNames returns the names of the [ClusterNodes], in document order.
func NodeNames(c *cib.CIB) (names []string) {
	for node := range ClusterNodes(c) {
		names = append(names, node.Get("uname"))
	}
	return names
}

// NodeID returns the id that the configuration gives a node. Any other node, such as a remote one, has its name for an id.
func NodeID(c *cib.CIB, name string) string {
	for node := range c.Section("nodes").Each("node") {
		if node.Get("uname") == name {
			return node.ID()
		}
	}
	return name
}

// IsWitness reports whether one of the [ClusterNodes] only votes. A witness starts nothing and is never probed. The node
// attribute "witness" must be true in every attribute set of the node that may apply, whatever the sets' rules evaluate to.
func IsWitness(node *cib.Element) bool {
	possible := effective.OnlySets(nil, time.Time{}).Possible(model.Sets(node, "instance_attributes"))
	values := possible["witness"]
	return len(values) > 0 && !slices.ContainsFunc(values, func(value string) bool { return !cib.True(value) })
}

// AddNode returns the operation that adds a node to the configuration, or changes whether it is a witness. It returns
// false if there is nothing to change. The operation is valid only for this version of the CIB.
func AddNode(c *cib.CIB, name string, witness bool) (_ Op, needed bool) {
	kind, node := cib.OpCreate, cib.New("node", "id", nextNodeID(c), "uname", name)
	for known := range c.Section("nodes").Each("node") {
		if known.Get("uname") == name {
			kind, node = cib.OpReplace, known
		}
	}
	needed = kind == cib.OpCreate || IsWitness(node) != witness
	return Op{Kind: kind, Section: "nodes", Data: AsWitness(node, witness).String()}, needed
}

// MadeWitness reports whether a node has the attributes that [AsWitness] adds.
func MadeWitness(node *cib.Element) bool { return node.Find(witnessSet(node)) != nil }

// witnessAttrs are the attributes that keep resources and probes away from a witness.
var witnessAttrs = []struct{ name, value string }{{"standby", "true"}, {"witness", "true"}, {"resource-discovery-enabled", "false"}}

// AsWitness returns a node's element of the CIB with the attributes of a witness, or without them.
func AsWitness(node *cib.Element, witness bool) *cib.Element {
	kept := node.WithChildren()
	for _, set := range node.Children() {
		var pairs []*cib.Element
		for _, nv := range set.Children() {
			if set.Name() != "instance_attributes" || !slices.ContainsFunc(witnessAttrs, func(a struct{ name, value string }) bool { return a.name == nv.Get("name") }) {
				pairs = append(pairs, nv)
			}
		}
		if len(pairs) > 0 {
			kept = kept.Append(set.WithChildren(pairs...))
		}
	}
	if !witness {
		return kept
	}
	id := witnessSet(node)
	set := cib.New("instance_attributes", "id", id)
	for _, a := range witnessAttrs {
		set = set.Append(cib.New("nvpair", "id", id+"-"+a.name, "name", a.name, "value", a.value))
	}
	return kept.Append(set)
}

// witnessSet is the id of the set that holds a node's witnessAttrs.
func witnessSet(node *cib.Element) string { return "witness-" + node.ID() }

// nextNodeID returns a free id for a node: the largest number in use, plus one.
func nextNodeID(c *cib.CIB) string {
	most := 0
	for e := range c.Section("nodes").Each("node") {
		if n, err := strconv.Atoi(e.ID()); err == nil {
			most = max(most, n)
		}
	}
	return strconv.Itoa(most + 1)
}

// IsIdleWitness reports whether a node of a cib element is a witness that runs nothing, and that nobody has asked to fence.
// A witness starts nothing, but may still have resources from before it became one. Each must be recorded as stopped.
func IsIdleWitness(root *cib.Element, name string) bool {
	if !onlyVotes(root, name) {
		return false
	}
	for r := range RecordsIn(root) {
		busy := r.Name == name && (r.FenceRequest() != "" || len(r.MayRun()) > 0)
		if busy || r.migratesTo(name) {
			return false
		}
	}
	return true
}

// onlyVotes reports whether a node is a witness that is never probed. On any other node, a missing history means "unknown".
func onlyVotes(root *cib.Element, name string) bool {
	for node := range root.Path("configuration", "nodes").Each("node") {
		if node.Get("uname") == name && IsWitness(node) {
			possible := effective.OnlySets(nil, time.Time{}).Possible(model.Sets(node, "instance_attributes"))
			discovery := possible["resource-discovery-enabled"]
			return len(discovery) > 0 && !slices.ContainsFunc(discovery, cib.True)
		}
	}
	return false
}

// migratesTo reports whether a live migration from the node may have reached a target.
func (r NodeRecord) migratesTo(target string) bool {
	for h := range r.Histories() {
		if h.Migration(resources.ActionMigrateTo).MigrationTarget() == target {
			return true
		}
	}
	return false
}
