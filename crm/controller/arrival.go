package controller

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/resources"
)

// What this file is for: a live migration may have reached its target although the target is recorded as not running the
// resource. Such a target is probed again before the resource may start elsewhere.

// reprobeTargets is called when the operation history of a node is about to be deleted. Only that history names the targets of
// live migrations from the node. A resource may have arrived there even after the target was probed or was told to stop it.
func (c *Controller) reprobeTargets(source string) {
	for h := range c.record(source).Histories() {
		if sent := h.Migration(resources.ActionMigrateTo); sent.Exists() {
			c.reprobeTarget(h.Resource(), sent.MigrationTarget())
		}
	}
}

// reprobeTarget forgets what a migration's target has recorded as "not running", so that the next plan probes it again.
func (c *Controller) reprobeTarget(resource, target string) {
	if r := c.record(target); saysNotRunning(r, resource) {
		c.propose(ForgetHistory{Node: target, NodeID: r.ID, Resource: resource}, nil)
	}
}

// saysNotRunning says whether the target of a migration is recorded as not running the resource.
func saysNotRunning(target command.NodeRecord, resource string) bool {
	h := target.History(resource)
	return h.Last().Stopped() && h.Migration(resources.ActionMigrateFrom).Code() != resources.OK
}

// Doubtful is for whoever deletes a resource's history on a node on a person's behalf ("" is every resource). It returns what has to be
// deleted first: a live migration, even a failed one, may have brought the resource to another node after that one was asked.
func Doubtful(c *cib.CIB, source, resource string) (first []command.Cleanup) {
	for h := range command.RecordOf(c, source).Histories() {
		for op := range h.Operations() {
			target := op.MigrationTarget()
			if (resource == "" || h.Resource() == resource) && op.Action() == resources.ActionMigrateTo && saysNotRunning(command.RecordOf(c, target), h.Resource()) {
				if again := (command.Cleanup{Node: target, Resource: h.Resource()}); !slices.Contains(first, again) { // a failure is recorded twice
					first = append(first, again)
				}
			}
		}
	}
	return first
}
