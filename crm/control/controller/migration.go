package controller

import (
	"slices"

	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file lets a live migration finish even if its transition is aborted. Its steps are migrate_to, migrate_from and
// a stop on the source. If the guest is wanted elsewhere before all three are recorded, the scheduler would restart it.

// migrationEnded is a cause for a plan: the guest may be wanted elsewhere by now, or have arrived with old parameters.
const migrationEnded = "a live migration has ended"

// finishMigrations lets migrate_from, and the stop on the source, follow migrate_to even after an abort. The graph must not be shared yet.
func finishMigrations(g *transition.Graph) {
	leaving := map[string]bool{}
	for _, s := range g.Synapses {
		if s.Action.Is(resources.ActionMigrateTo) {
			leaving[s.Action.Resource.Name()] = true
		}
	}
	for i, s := range g.Synapses {
		if s.Action.Is(resources.ActionMigrateFrom, resources.ActionStop) && leaving[s.Action.Resource.Name()] {
			g.Synapses[i].Priority = transition.Infinity
		}
	}
}

// sentMigration is a successful migrate_to that no stop has followed.
type sentMigration struct {
	command.Operation
	source  command.NodeRecord
	history command.History
}

func (c *Controller) sentMigrations() (sent []sentMigration) {
	for r := range command.Records(c.cib) {
		if !r.Online || !c.stateOf(r.Name).isOnline() {
			continue
		}
		for h := range r.Histories() {
			if op := h.Migration(resources.ActionMigrateTo); op.Exists() && op.Status() == resources.StatusDone && op.Code() == resources.OK {
				sent = append(sent, sentMigration{op, r, h})
			}
		}
	}
	return sent
}

// migrationPins returns bans that keep each half-migrated guest on its target node, so that the next plan finishes the move.
func (c *Controller) migrationPins(sent []sentMigration) (bans []command.Ban) {
	for _, s := range sent {
		id, target := s.history.Resource(), s.MigrationTarget()
		view := effective.Read(c.cib.Root(), c.now)
		guest, configured := view.Resource(id)
		if _, cloned := view.Cloned(guest); !configured || cloned || !c.stateOf(target).isOnline() {
			continue
		}
		for _, node := range command.NodeNames(c.cib) {
			if node != target {
				bans = append(bans, command.Ban{Resource: id, Node: node})
			}
		}
	}
	return bans
}

// forgetStaleMigrations has source and target probed again if a probe has found the guest stopped on the source. No
// stop would ever clear that record, so the guest would count as failed in every plan. It returns true if it found any.
func (c *Controller) forgetStaleMigrations(sent []sentMigration) (found bool) {
	for _, s := range sent {
		if last := s.history.Last(); last.Stopped() && last.Call() > s.Call() {
			c.reprobeTarget(s.history.Resource(), s.MigrationTarget())
			c.propose(ForgetHistory{Node: s.source.Name, NodeID: s.source.ID, Resource: s.history.Resource()}, nil)
			found = true
		}
	}
	return found
}

// reprobeAbandoned has the target probed if a plan gives up a half-finished migration, and reports whether there was one. The
// guest may have arrived there, and the planned stop on the source would delete the last record that it was sent.
func (c *Controller) reprobeAbandoned(sent []sentMigration, g *transition.Graph) (found bool) {
	if len(sent) == 0 {
		clear(c.reprobed)
	}
	for _, s := range sent {
		id, target := s.history.Resource(), s.MigrationTarget()
		planned := func(task resources.Action, node string) bool {
			return slices.ContainsFunc(g.Synapses, func(x transition.Synapse) bool {
				return x.Action.Is(task) && x.Action.Resource.ID == id && x.Action.Node == node
			})
		}
		abandoned := planned(resources.ActionStop, s.source.Name) && !planned(resources.ActionMigrateFrom, target)
		if abandoned && c.record(target).NotArrived(id) && !c.reprobed[s.Key()] {
			c.reprobed[s.Key()] = true
			c.reprobeTarget(id, target)
			found = true
		}
	}
	return found
}

// reprobeTargets has the targets of a node's live migrations probed again, before that node's history is deleted. Only
// that history names them, and a resource may have arrived even after the target was probed or ordered to stop it.
func (c *Controller) reprobeTargets(source string) {
	for h := range c.record(source).Histories() {
		if sent := h.Migration(resources.ActionMigrateTo); sent.Exists() {
			c.reprobeTarget(h.Resource(), sent.MigrationTarget())
		}
	}
}

// reprobeTarget forgets what a migration's target has recorded as "not running", so that the next plan probes it again.
func (c *Controller) reprobeTarget(resource, target string) {
	if r := c.record(target); r.NotArrived(resource) {
		c.propose(ForgetHistory{Node: target, NodeID: r.ID, Resource: resource}, nil)
	}
}
