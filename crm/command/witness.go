package command

import (
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/resources"
)

// This file says which nodes need no fencing.

// IsIdleWitness says whether a node of a cib element is a witness that runs nothing, and that nobody has asked to fence.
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

// onlyVotes says whether a node is a witness that is never probed. On any other node, a missing history means "unknown".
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

// migratesTo says whether a live migration from the node may have reached a target.
func (r NodeRecord) migratesTo(target string) bool {
	for h := range r.Histories() {
		if h.Migration(resources.ActionMigrateTo).MigrationTarget() == target {
			return true
		}
	}
	return false
}
