package command

import (
	"iter"
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/model"
)

// This file says which nodes a configuration has.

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

// IsWitness says whether one of the [ClusterNodes] only votes. A witness starts nothing and is never probed.
// The daemon writes the mark into the node's own sets. It does not count if another of these sets can override it.
func IsWitness(node *cib.Element) bool {
	possible := effective.OnlySets(nil, time.Time{}).Possible(model.Sets(node, "instance_attributes"))
	marks := possible["witness"]
	return len(marks) > 0 && !slices.ContainsFunc(marks, func(value string) bool { return !cib.True(value) })
}
